namespace Mosaik.Quic.Streams;

/// <summary>
/// A stream id (RFC 9000 §2.1). Bit 0 is the initiator (0 client, 1 server), bit 1 is the direction (0 bidirectional, 1 unidirectional),
/// and the remaining bits are the index within that type.
/// </summary>
internal readonly record struct StreamId(ulong Value)
{
    public static StreamId Create(ulong index, bool serverInitiated, bool bidirectional) =>
        new((index << 2) | (bidirectional ? 0UL : 2UL) | (serverInitiated ? 1UL : 0UL));

    public bool IsBidirectional => (Value & 2) == 0;

    public bool IsServerInitiated => (Value & 1) != 0;

    /// <summary>The stream's index among the streams of its type.</summary>
    public ulong Index => Value >> 2;

    public static implicit operator ulong(StreamId id) => id.Value;

    public override string ToString() =>
        $"{(IsServerInitiated ? "server" : "client")} {(IsBidirectional ? "bidi" : "uni")} {Index}";
}
