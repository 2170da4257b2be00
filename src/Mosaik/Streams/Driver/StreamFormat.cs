using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <summary>
/// The serialization format of one stream. Every format except postcard (the default binary format) changes the stream id, so a consumer never
/// receives bytes in another format. This also protects Rust nodes and older nodes, which do not negotiate formats.
/// </summary>
/// <param name="Id">The id on the wire.</param>
/// <param name="Codec">The format's codec; null for postcard, and for a type that encodes itself.</param>
/// <param name="Mismatch">
/// The stream's id under another format. A consumer watches that id to report producers that use the wrong format.
/// </param>
internal readonly record struct StreamFormat<T>(StreamId Id, IDatumCodec<T>? Codec, FormatMismatch Mismatch)
{
    private const int FormatHashBytes = 8;

    /// <summary>Resolves the format of a stream.</summary>
    /// <param name="stream">The stream id that the application specified.</param>
    /// <param name="explicitFormat">The format specified in the stream's options, if any.</param>
    /// <param name="nodeFormat">The node's default format, which does not apply to a type that encodes itself.</param>
    public static StreamFormat<T> Resolve(StreamId stream, DatumFormat? explicitFormat, DatumFormat nodeFormat)
    {
        var encodesItself = typeof(T).IsAssignableTo(typeof(IDatum<T>));
        var format = explicitFormat ?? (encodesItself ? DatumFormat.Postcard : nodeFormat);
        var otherFormat = format.IsPostcard ? DatumFormat.Json() : DatumFormat.Postcard;
        var usesNodeFormat = explicitFormat is null && format == nodeFormat;
        var mismatch = new FormatMismatch(DeriveWireId(stream, otherFormat), otherFormat.Name, format.Name, usesNodeFormat);
        return new(DeriveWireId(stream, format), format.IsPostcard ? null : format.GetCodec<T>(), mismatch);
    }

    /// <summary>
    /// Derives the wire id by replacing the last bytes of the stream id with a hash of the format name. The operation is idempotent, so the
    /// <c>StreamId</c> of a producer or consumer can be used to open the same stream again.
    /// </summary>
    private static StreamId DeriveWireId(StreamId stream, DatumFormat format)
    {
        if (format.WireName is not { } name)
            return stream;
        var id = StreamId.FromRaw([.. stream.AsSpan()[..^FormatHashBytes], .. UniqueId.From(name).AsSpan()[..FormatHashBytes]]);
        if (stream.Name is { } text)
            RecentNames.Add(id, text); // lets logs show the stream's name for the derived id
        return id;
    }
}

/// <summary>Identifies a stream under the format that a misconfigured or not yet upgraded producer most likely uses.</summary>
/// <param name="Id">The stream's id under the producer's format.</param>
/// <param name="ProducerFormat">The name of the producer's format.</param>
/// <param name="ConsumerFormat">The name of the consumer's format.</param>
/// <param name="UsesNodeFormat">Whether the consumer's format is the node's default.</param>
internal sealed record FormatMismatch(StreamId Id, string ProducerFormat, string ConsumerFormat, bool UsesNodeFormat);
