namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>The priority of a neighbor request.</summary>
internal enum NeighborPriority
{
    /// <summary>Always accepted. If the active view is full, another neighbor is evicted.</summary>
    High = 0,

    /// <summary>Refused if the active view is full.</summary>
    Low = 1,
}
