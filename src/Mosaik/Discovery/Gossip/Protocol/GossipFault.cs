namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>The reason why a well-formed input was rejected.</summary>
internal enum GossipFault
{
    /// <summary>The id of a payload is not the hash of its content.</summary>
    BadId,

    /// <summary>The peer data exceeds the size limit.</summary>
    BadPeerData,
}
