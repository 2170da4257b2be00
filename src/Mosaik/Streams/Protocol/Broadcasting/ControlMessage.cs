using System.Buffers.Binary;

namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>The kind of a <see cref="ControlMessage"/>.</summary>
/// <remarks>
/// A subscriber sends each publisher a bitmap of its topics, so that the publisher can omit messages for other topics. The publisher may do
/// so only while it holds a lease. A new subscription therefore waits for an unresponsive publisher only until that lease expires.
/// </remarks>
internal enum ControlKind : byte
{
    /// <summary>A liveness probe for custom transports. It only makes the peer's transport send an acknowledgement.</summary>
    Probe = 0,

    /// <summary>
    /// Sent by a subscriber: the changed 64-bit words of its bitmap. The value is the bitmap's version, or 0 if more words follow in another
    /// message.
    /// </summary>
    Update = 1,

    /// <summary>
    /// Sent by a subscriber: grants a lease, during which the publisher may rely on its copy of the bitmap. The value is echoed from the
    /// lease request.
    /// </summary>
    LeaseGrant = 2,

    /// <summary>Sent by a publisher: acknowledges an update. The value is the bitmap version that the publisher has applied.</summary>
    Acknowledge = 3,

    /// <summary>Sent by a publisher: requests a lease. The value is the publisher's current time in ticks.</summary>
    LeaseRequest = 4,
}

/// <summary>
/// A control message between two nodes of a broadcast (docs/protocol/streams.md#topics). A node sends it on the connection on which it
/// receives the peer's data, so it never queues behind a large message.
/// </summary>
/// <param name="Kind">The kind.</param>
/// <param name="Epoch">
/// Identifies the subscriber's connection, so that a delayed message about an old connection does not affect a newer connection.
/// </param>
/// <param name="Value">Depends on the kind.</param>
/// <param name="Words">The changed 64-bit words of the subscription bitmap, in an update.</param>
internal sealed record ControlMessage(ControlKind Kind, ulong Epoch, ulong Value, params (ushort Index, ulong Bits)[] Words)
{
    /// <summary>
    /// The maximum number of bitmap words per message. It keeps a control message within the 4,096 bytes that the peer accepts.
    /// </summary>
    public const int MaxWords = 400;

    private const int EpochOffset = 1, ValueOffset = EpochOffset + sizeof(ulong), HeaderLength = ValueOffset + sizeof(ulong);
    private const int WordLength = sizeof(ushort) + sizeof(ulong);

    /// <summary>Returns null for a message that is malformed or of an unknown kind.</summary>
    public static ControlMessage? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < HeaderLength || bytes[0] > (byte)ControlKind.LeaseRequest || (bytes.Length - HeaderLength) % WordLength != 0)
            return null;
        var words = new (ushort, ulong)[(bytes.Length - HeaderLength) / WordLength];
        for (var i = 0; i < words.Length; i++)
        {
            var word = bytes[(HeaderLength + (i * WordLength))..];
            words[i] = (BinaryPrimitives.ReadUInt16LittleEndian(word), BinaryPrimitives.ReadUInt64LittleEndian(word[sizeof(ushort)..]));
        }

        var epoch = BinaryPrimitives.ReadUInt64LittleEndian(bytes[EpochOffset..]);
        return new((ControlKind)bytes[0], epoch, BinaryPrimitives.ReadUInt64LittleEndian(bytes[ValueOffset..]), words);
    }

    public byte[] Encode()
    {
        var bytes = new byte[HeaderLength + (Words.Length * WordLength)];
        bytes[0] = (byte)Kind;
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(EpochOffset), Epoch);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(ValueOffset), Value);
        for (var i = 0; i < Words.Length; i++)
        {
            var word = bytes.AsSpan(HeaderLength + (i * WordLength));
            BinaryPrimitives.WriteUInt16LittleEndian(word, Words[i].Index);
            BinaryPrimitives.WriteUInt64LittleEndian(word[sizeof(ushort)..], Words[i].Bits);
        }

        return bytes;
    }
}
