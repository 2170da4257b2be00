using System.Collections.ObjectModel;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Monitoring;

/// <summary>What a node tells about its work at one moment: figures and names, never content.</summary>
public sealed record NodeFigures
{
    /// <summary>The node.</summary>
    public required PeerId Peer { get; init; }

    /// <summary>What people call it (<see cref="NetworkOptions.Name"/>); empty where it does not tell.</summary>
    public string Name { get; init; } = "";

    /// <summary>
    /// How long it has been running. It dates the figures by the node's own clock: the difference of a counter in two of them, divided
    /// by the difference of their uptimes, is a rate.
    /// </summary>
    public required TimeSpan Uptime { get; init; }

    /// <summary>The version of its library.</summary>
    public string Version { get; init; } = "";

    /// <summary>The streams that it produces or consumes, ascending by id.</summary>
    public IReadOnlyList<StreamFigures> Streams { get; init; } = [];

    /// <summary>The groups that it is a member of, collections among them, ascending by id.</summary>
    public IReadOnlyList<GroupFigures> Groups { get; init; } = [];

    /// <summary>For each of its groups the members that it is bonded with, ascending. Empty where the node does not tell them.</summary>
    public IReadOnlyDictionary<GroupId, IReadOnlyList<PeerId>> Bonds { get; init; } =
        ReadOnlyDictionary<GroupId, IReadOnlyList<PeerId>>.Empty;

    /// <summary>How many streams and groups found no place in the lists.</summary>
    public int Omitted { get; init; }

    /// <summary>Null where they were not asked for, or the node does not tell them.</summary>
    internal NodeDetails? Details { get; init; }
}
