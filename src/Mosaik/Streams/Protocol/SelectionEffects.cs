using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol;

/// <summary>The decisions of a <see cref="BestProducersCore"/>. Apply them in the order of the properties.</summary>
internal sealed class SelectionEffects
{
    /// <summary>The producers to unsubscribe from immediately.</summary>
    public List<PeerId> Released { get; } = [];

    /// <summary>The working producers that better producers have replaced. Their messages in flight are still wanted.</summary>
    public List<PeerId> Replaced { get; } = [];

    /// <summary>The producers to subscribe to.</summary>
    public List<PeerId> Selected { get; } = [];

    /// <summary>The producers whose round-trip time to measure.</summary>
    public List<PeerId> Probes { get; } = [];
}
