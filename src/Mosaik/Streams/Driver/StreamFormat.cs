using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <summary>
/// The format of one stream or broadcast. Every format except postcard has its own stream id, so that no consumer reads bytes of
/// another format: not even a Rust node or an older node, which negotiate nothing.
/// </summary>
/// <param name="Id">The id on the wire.</param>
/// <param name="Codec">The format's codec; null for postcard, and for a type that encodes itself.</param>
/// <param name="Mismatch">The alternative stream that a consumer watches, to report producers that use another format.</param>
internal readonly record struct StreamFormat<T>(StreamId Id, IDatumCodec<T>? Codec, FormatMismatch Mismatch)
{
    private const int FormatBytes = 8;

    /// <summary>Resolves the format of a stream.</summary>
    /// <param name="stream">The id that the application gave.</param>
    /// <param name="given">The format in its options.</param>
    /// <param name="nodeFormat">The node's format, which does not apply to a type that encodes itself.</param>
    public static StreamFormat<T> Of(StreamId stream, DatumFormat? given, DatumFormat nodeFormat)
    {
        var format = given ?? (typeof(T).IsAssignableTo(typeof(IDatum<T>)) ? DatumFormat.Postcard : nodeFormat);
        var other = format.IsPostcard ? DatumFormat.Json() : DatumFormat.Postcard;
        return new(IdOf(stream, format), format.IsPostcard ? null : format.GetCodec<T>(), new FormatMismatch(IdOf(stream, other), other.Name, format.Name));
    }

    /// <summary>The format replaces the last bytes of the id. That is idempotent, so a handle's <c>StreamId</c> can be used to open another handle.</summary>
    private static StreamId IdOf(StreamId stream, DatumFormat format)
    {
        if (format.WireName is not { } name)
            return stream;
        var id = StreamId.FromRaw([.. stream.AsSpan()[..^FormatBytes], .. UniqueId.From(name).AsSpan()[..FormatBytes]]);
        if (stream.Name is { } text)
            RecentNames.Add(id, text);
        return id;
    }
}

/// <summary>The same stream in the format that a misconfigured or not yet upgraded producer most likely uses.</summary>
/// <param name="Id">Its id.</param>
/// <param name="Theirs">The name of that format.</param>
/// <param name="Ours">The name of the consumer's format.</param>
internal sealed record FormatMismatch(StreamId Id, string Theirs, string Ours);
