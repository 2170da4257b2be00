namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>The message types. The high byte is the layer tag (0 = membership, 1 = broadcast), and the low byte is the message tag.</summary>
internal enum GossipMessageKind : ushort
{
    Join = 0x0000,
    ForwardJoin = 0x0001,
    Shuffle = 0x0002,
    ShuffleReply = 0x0003,
    Neighbor = 0x0004,
    Disconnect = 0x0005,
    Gossip = 0x0100,
    Prune = 0x0101,
    Graft = 0x0102,
    IHave = 0x0103,
}
