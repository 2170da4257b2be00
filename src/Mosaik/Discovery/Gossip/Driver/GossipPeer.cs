using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>The gossip connections to one peer, with any pending connection attempt (dial) and the messages that wait for it.</summary>
internal sealed class GossipPeer(PeerId id)
{
    public PeerId Id { get; } = id;

    public Queue<OutboundGossip> PendingMessages { get; } = new();

    /// <summary>The running or queued dial, if any.</summary>
    public GossipDial? Dial { get; set; }

    public GossipConnection? SendingConnection { get; set; }

    /// <summary>The connections that are no longer used for sending, oldest first.</summary>
    public List<GossipConnection> ReceiveOnlyConnections { get; } = [];

    /// <summary>
    /// Whether gossip stopped needing this peer while a dial was in progress. If so, the new connection sends the waiting messages and is
    /// then closed when idle.
    /// </summary>
    public bool WasReleasedWhileDialing { get; set; }

    public bool IsEmpty => Dial is null && SendingConnection is null && ReceiveOnlyConnections.Count == 0;

    /// <summary>All connections, with the sending connection last.</summary>
    public IEnumerable<GossipConnection> Connections => SendingConnection is null ? ReceiveOnlyConnections : ReceiveOnlyConnections.Append(SendingConnection);
}
