using Mosaik.Discovery;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>The watcher's direct observations of a peer.</summary>
/// <param name="Entry">The peer entry.</param>
/// <param name="Reachability">Whether the peer responds, or null if it is not polled.</param>
/// <param name="Path">The network path to the peer.</param>
/// <param name="Rtt">The round-trip time.</param>
internal sealed record PeerObservation(PeerEntry Entry, PollReachability? Reachability, TransportAddress? Path, TimeSpan? Rtt);

/// <summary>The data on one node from which an overview is built.</summary>
/// <param name="PeerObservation">The watcher's direct observations.</param>
/// <param name="Samples">The node's last reports, regardless of their age.</param>
/// <param name="View">The view that is being built.</param>
internal sealed record ObservedNode(PeerObservation PeerObservation, NodeSamples Samples, NodeView View)
{
    public PeerId Id => View.Id;

    public PeerEntry Entry => PeerObservation.Entry;

    /// <summary>The latest report, or null unless the node is up.</summary>
    public Sample? Current => View.State == NodeState.Up ? Samples.Newest : null;
}
