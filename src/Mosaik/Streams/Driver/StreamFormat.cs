using Mosaik.Primitives;

namespace Mosaik.Streams.Driver;

/// <summary>
/// The serialization format of one stream. Every format except postcard (the default binary format) changes the stream id, so a consumer never
/// receives bytes in another format. This also protects Rust nodes, which do not negotiate formats.
/// </summary>
/// <param name="Id">The id on the wire.</param>
/// <param name="Codec">The format's codec; null for postcard, and for a type that encodes itself.</param>
/// <param name="Mismatch">
/// The stream's id under another format. A consumer watches that id to report producers that use the wrong format.
/// </param>
internal readonly record struct StreamFormat<T>(StreamId Id, IDatumCodec<T>? Codec, FormatMismatch Mismatch)
{
    private const int FormatHashBytes = FormatMismatch.FormatHashBytes;

    /// <summary>
    /// Creates the codec for the <see cref="Mismatch"/> format when a producer first needs it. Its value is null if the type does not support
    /// that format. The property is null if the consumer has chosen its format, or the type encodes itself.
    /// </summary>
    public Lazy<IDatumCodec<T>?>? OtherCodec { get; private init; }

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
        return new(DeriveWireId(stream, format), format.IsPostcard ? null : format.GetMessageCodec<T>(), mismatch)
        {
            OtherCodec = explicitFormat is null && !encodesItself ? new(() => TryGetCodec(format.IsPostcard ? JsonFormat.Adopted : otherFormat)) : null,
        };
    }

    private static IDatumCodec<T>? TryGetCodec(DatumFormat format)
    {
        try
        {
            return format.IsPostcard ? StreamContext.GetCodecOrDefault<T>(null) : format.GetMessageCodec<T>();
        }
        catch (NotSupportedException)
        {
            return null; // the consumer reports the producer as a mismatch
        }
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
internal sealed record FormatMismatch(StreamId Id, string ProducerFormat, string ConsumerFormat, bool UsesNodeFormat)
{
    /// <summary>How many bytes at the end of a stream id the format replaces.</summary>
    public const int FormatHashBytes = 8;

    public static bool DifferOnlyInFormat(StreamId first, StreamId second) =>
        first != second && first.AsSpan()[..^FormatHashBytes].SequenceEqual(second.AsSpan()[..^FormatHashBytes]);
}
