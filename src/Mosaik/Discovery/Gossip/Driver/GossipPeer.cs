using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>The gossip connections to one peer, with any pending connection attempt (dial) and the messages that wait for it.</summary>
internal sealed class GossipPeer(PeerId id)
{
    public PeerId Id { get; } = id;

    public Queue<Outgoing> Waiting { get; } = new();

    /// <summary>The running or queued dial, if any.</summary>
    public GossipDial? Dial { get; set; }

    public GossipConnection? Sending { get; set; }

    /// <summary>The connections that are no longer used for sending, oldest first.</summary>
    public List<GossipConnection> Others { get; } = [];

    /// <summary>
    /// Whether gossip stopped needing this peer while a dial was in progress. If so, the new connection sends the waiting messages and is
    /// then closed when idle.
    /// </summary>
    public bool IsReleased { get; set; }

    public bool IsEmpty => Dial is null && Sending is null && Others.Count == 0;

    /// <summary>All connections, with the sending connection last.</summary>
    public IEnumerable<GossipConnection> Connections => Sending is null ? Others : Others.Append(Sending);
}
