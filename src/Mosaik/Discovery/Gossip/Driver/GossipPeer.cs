using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>
/// The driver's state for one peer. The peer is dialing if it has only a dial, active if it has a sending connection, and lingering if it
/// has only other connections.
/// </summary>
internal sealed class GossipPeer(PeerId id)
{
    public PeerId Id { get; } = id;

    /// <summary>Messages that wait for a connection.</summary>
    public Queue<Outgoing> Waiting { get; } = new();

    /// <summary>The running or queued dial, if any.</summary>
    public GossipDial? Dial { get; set; }

    /// <summary>The connection used for sending, if any.</summary>
    public GossipConnection? Sending { get; set; }

    /// <summary>The superseded and lingering connections, oldest first.</summary>
    public List<GossipConnection> Others { get; } = [];

    /// <summary>Whether the peer was released during a dial, in which case the new connection will not be kept.</summary>
    public bool IsReleased { get; set; }

    public bool IsEmpty => Dial is null && Sending is null && Others.Count == 0;

    /// <summary>All connections, with the sending connection last.</summary>
    public IEnumerable<GossipConnection> Connections => Sending is null ? Others : Others.Append(Sending);
}
