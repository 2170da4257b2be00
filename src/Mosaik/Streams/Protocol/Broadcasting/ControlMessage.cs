using System.Buffers.Binary;

namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>The kind of a <see cref="ControlMessage"/>.</summary>
internal enum ControlKind : byte
{
    /// <summary>Only elicits a transport acknowledgement.</summary>
    Probe = 0,

    /// <summary>From a subscriber: changed words of its bitmap. The value is the bitmap's version, or 0 if more words follow.</summary>
    Update = 1,

    /// <summary>From a subscriber: grants a lease. The value repeats that of the request.</summary>
    Grant = 2,

    /// <summary>From a sender: the value is the version that it has applied.</summary>
    Acknowledge = 3,

    /// <summary>From a sender: requests a lease. The value is the sender's time in ticks.</summary>
    Request = 4,
}

/// <summary>
/// A control message from a broadcast listener to a sender (docs/protocol/streams.md#topics). It is sent in the opposite direction to the
/// data, so it never queues behind a large message.
/// </summary>
/// <param name="Kind">The kind.</param>
/// <param name="Epoch">Identifies the subscriber's connection, so that a late message does not affect its successor.</param>
/// <param name="Value">Depends on the kind.</param>
/// <param name="Words">The changed 64-bit words of the subscription bitmap, in an update.</param>
internal sealed record ControlMessage(ControlKind Kind, ulong Epoch, ulong Value, params (ushort Index, ulong Bits)[] Words)
{
    /// <summary>This many words fit into the 4,096 bytes that a producer accepts from a consumer.</summary>
    public const int MaxWords = 400;

    private const int HeaderLength = 1 + (2 * sizeof(ulong)), WordLength = sizeof(ushort) + sizeof(ulong);

    /// <summary>Returns null for a message that is malformed or of an unknown kind.</summary>
    public static ControlMessage? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < HeaderLength || bytes[0] > (byte)ControlKind.Request || (bytes.Length - HeaderLength) % WordLength != 0)
            return null;
        var words = new (ushort, ulong)[(bytes.Length - HeaderLength) / WordLength];
        for (var i = 0; i < words.Length; i++)
        {
            var word = bytes[(HeaderLength + (i * WordLength))..];
            words[i] = (BinaryPrimitives.ReadUInt16LittleEndian(word), BinaryPrimitives.ReadUInt64LittleEndian(word[sizeof(ushort)..]));
        }

        return new((ControlKind)bytes[0], BinaryPrimitives.ReadUInt64LittleEndian(bytes[1..]), BinaryPrimitives.ReadUInt64LittleEndian(bytes[9..]), words);
    }

    public byte[] Encode()
    {
        var bytes = new byte[HeaderLength + (Words.Length * WordLength)];
        bytes[0] = (byte)Kind;
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(1), Epoch);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(9), Value);
        for (var i = 0; i < Words.Length; i++)
        {
            var word = bytes.AsSpan(HeaderLength + (i * WordLength));
            BinaryPrimitives.WriteUInt16LittleEndian(word, Words[i].Index);
            BinaryPrimitives.WriteUInt64LittleEndian(word[sizeof(ushort)..], Words[i].Bits);
        }

        return bytes;
    }
}
