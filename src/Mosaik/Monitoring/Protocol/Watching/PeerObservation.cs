using Mosaik.Discovery;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>The information that the monitoring node has observed directly about a peer.</summary>
/// <param name="Entry">The peer's entry in the discovery catalog.</param>
/// <param name="Reachability">Whether the peer responds, or null if it is not polled.</param>
/// <param name="Path">The network path to the peer.</param>
/// <param name="Rtt">The round-trip time.</param>
internal sealed record PeerObservation(PeerEntry Entry, PollReachability? Reachability, TransportAddress? Path, TimeSpan? Rtt);

/// <summary>All information about one node that is used to build a network overview.</summary>
/// <param name="PeerObservation">The monitoring node's direct observations.</param>
/// <param name="Samples">The node's last reports, regardless of their age.</param>
/// <param name="View">The view that is being built.</param>
internal sealed record ObservedNode(PeerObservation PeerObservation, NodeSamples Samples, NodeView View)
{
    public PeerId Id => View.Id;

    public PeerEntry Entry => PeerObservation.Entry;

    /// <summary>The latest report if the node is up; otherwise null.</summary>
    public StatusSample? CurrentSample => View.State == NodeState.Up ? Samples.Newest : null;
}
