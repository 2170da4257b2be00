using System.IO.Compression;
using System.IO.Hashing;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Streams.Protocol;

/// <summary>
/// Encodes the layout (schema) of a producer's message type, as a block at the end of the producer's handshake
/// (docs/protocol/layouts.md#streams-broadcasts-and-caches).
/// </summary>
internal static class StreamLayout
{
    // The space that remains within the 4,096-byte handshake limit.
    private const int MaxBytes = 3968;

    private static ReadOnlySpan<byte> UncompressedMarker => "type\x01"u8;

    private static ReadOnlySpan<byte> CompressedMarker => "type\x02"u8;

    /// <summary>Encodes a layout block. Returns null if the layout does not fit even when it is compressed.</summary>
    public static byte[]? Encode(Layout layout)
    {
        var bytes = layout.Encoded.Span;
        if (bytes.Length <= MaxBytes)
            return CreateBlock(UncompressedMarker, bytes);
        var compressed = new byte[MaxBytes];
        return bytes.Length <= LayoutCodec.MaxBytes && BrotliEncoder.TryCompress(bytes, compressed, out var length, quality: 9, window: 16)
            ? CreateBlock(CompressedMarker, compressed.AsSpan(0, length))
            : null;
    }

    /// <summary>
    /// Decodes the layout block at the start of <paramref name="extension"/>. Returns null if the block is missing or this release cannot
    /// read it.
    /// </summary>
    public static Layout? Decode(ReadOnlySpan<byte> extension)
    {
        var isCompressed = StreamHandshake.TryConsumeMarker(ref extension, CompressedMarker);
        if (!isCompressed && !StreamHandshake.TryConsumeMarker(ref extension, UncompressedMarker))
            return null;
        var reader = new PostcardReader(extension);
        if (!reader.TryReadBytes(out var bytes))
            return null;
        if (!isCompressed)
            return Layout.Decode(bytes);
        var decompressed = new byte[LayoutCodec.MaxBytes];
        return BrotliDecoder.TryDecompress(bytes, decompressed, out var length) ? Layout.Decode(decompressed.AsSpan(0, length)) : null;
    }

    /// <summary>Returns the hash with which a consumer announces its JSON schema, or 0 without a schema.</summary>
    public static ulong GetHash(Layout? layout) => layout is null ? 0 : XxHash64.HashToUInt64(layout.Encoded.Span);

    /// <summary>Whether a consumer may still refuse the producer's layout, so that the producer must not accept writes for it yet.</summary>
    public static bool NeedsConfirmation(ConsumerHints consumer, Layout producer) => consumer.SchemaHash != 0 && consumer.SchemaHash != GetHash(producer);

    private static byte[] CreateBlock(ReadOnlySpan<byte> marker, ReadOnlySpan<byte> bytes) =>
        [.. marker, .. PostcardSerializer.Default.Encode(bytes.ToArray())];
}
