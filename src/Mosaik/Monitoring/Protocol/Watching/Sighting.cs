using Mosaik.Discovery;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>What the watcher's own node knows of a peer.</summary>
/// <param name="Entry">What the peer says about itself.</param>
/// <param name="Reach">Whether it answers; null = it is not asked.</param>
/// <param name="Path">How it is reached.</param>
/// <param name="Rtt">The time there and back.</param>
internal sealed record Sighting(PeerEntry Entry, Reach? Reach, TransportAddress? Path, TimeSpan? Rtt);

/// <summary>A node of a picture that is being made.</summary>
/// <param name="Sighting">What is known without asking it.</param>
/// <param name="Samples">What it has told, however long ago.</param>
/// <param name="View">What is said of it.</param>
internal sealed record Seen(Sighting Sighting, NodeSamples Samples, NodeView View)
{
    public PeerId Id => View.Id;

    public PeerEntry Entry => Sighting.Entry;

    /// <summary>What it has told last, if that is how it is.</summary>
    public Sample? Current => View.State == NodeState.Up ? Samples.Newest : null;
}
