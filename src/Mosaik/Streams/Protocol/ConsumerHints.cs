using System.Buffers.Binary;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Streams.Protocol;

/// <summary>
/// The optional block at the end of a consumer's or member's handshake (docs/protocol/streams.md#hints). Its length and marker come last, so a
/// producer finds it without parsing what precedes it.
/// </summary>
/// <param name="IsObserver">Whether the producer must never wait for the consumer.</param>
/// <param name="NormalizesKeys">Whether equal keys with different encodings must get one hash.</param>
/// <param name="SchemaHash">The hash of the consumer's JSON schema, or 0.</param>
/// <param name="KeyLayout">The type of the member's key, or null if it is unknown.</param>
internal readonly record struct ConsumerHints(bool IsObserver, bool NormalizesKeys, ulong SchemaHash, Layout? KeyLayout)
{
    private const ulong ObserverFlag = 1, NormalizesKeysFlag = 2, DropsOldestFlag = 4;

    /// <summary>Whether an observer that falls behind misses its oldest messages, instead of being disconnected.</summary>
    public bool DropsOldest { get; init; }

    /// <summary>Identifies the binary form that the consumer reads beside JSON, or is 0.</summary>
    public ulong BinaryHash { get; init; }

    private static ReadOnlySpan<byte> Marker => "hint\x01"u8;

    /// <summary>Removes the block from the end of <paramref name="extension"/>. A missing or malformed block has no hints.</summary>
    public static ConsumerHints TakeFrom(ref ReadOnlySpan<byte> extension)
    {
        var end = extension.Length - Marker.Length - sizeof(ushort);
        if (end < 0 || !extension.EndsWith(Marker))
            return default;
        var start = end - BinaryPrimitives.ReadUInt16LittleEndian(extension[end..]);
        if (start < 0)
            return default;
        var reader = new PostcardReader(extension[start..end]);
        if (!reader.TryReadUInt64(out var flags) || !reader.TryReadUInt64(out var schemaHash) || !reader.TryReadBytes(out var keyLayout)
            || !reader.TryReadUInt64(out var binaryHash))
            return default;
        extension = extension[..start];
        return new((flags & ObserverFlag) != 0, (flags & NormalizesKeysFlag) != 0, schemaHash, Layout.Decode(keyLayout))
        {
            DropsOldest = (flags & DropsOldestFlag) != 0,
            BinaryHash = binaryHash,
        };
    }

    /// <summary>Appends as much as fits, because a producer that does not know the block counts it as part of the criteria.</summary>
    public byte[] AppendTo(ReadOnlySpan<byte> extension)
    {
        if (this == default)
            return extension.ToArray();
        var writer = new PostcardWriter(stackalloc byte[256]);
        writer.WriteUInt64((IsObserver ? ObserverFlag : 0) | (NormalizesKeys ? NormalizesKeysFlag : 0) | (DropsOldest ? DropsOldestFlag : 0));
        writer.WriteUInt64(SchemaHash);
        writer.WriteBytes(KeyLayout is null ? [] : KeyLayout.Encoded.Span);
        writer.WriteUInt64(BinaryHash);
        var body = writer.ToArrayAndDispose();
        byte[] extended = [.. extension, .. body, (byte)body.Length, (byte)(body.Length >> 8), .. Marker];
        return extended.Length <= Criteria.MaxBytes ? extended : (KeyLayout is null ? default : this with { KeyLayout = null }).AppendTo(extension);
    }
}
