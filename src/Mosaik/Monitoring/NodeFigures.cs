using System.Collections.ObjectModel;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Monitoring;

/// <summary>
/// A node's status report at one point in time. It contains names and counters, never application data.
/// </summary>
public sealed record NodeFigures
{
    /// <summary>Gets the id of the reporting node.</summary>
    public required PeerId Peer { get; init; }

    /// <summary>
    /// Gets the node's display name (<see cref="NetworkOptions.Name"/>), or an empty string if it reports none.
    /// </summary>
    public string Name { get; init; } = "";

    /// <summary>
    /// Gets how long the node had been running when it created the report. To compute a rate, divide the change in a
    /// counter between two reports by the change in uptime.
    /// </summary>
    public required TimeSpan Uptime { get; init; }

    /// <summary>Gets the version of Mosaik that the node runs.</summary>
    public string Version { get; init; } = "";

    /// <summary>Gets the streams that the node produces or consumes, sorted by id.</summary>
    public IReadOnlyList<StreamFigures> Streams { get; init; } = [];

    /// <summary>Gets the groups and collections that the node is a member of, sorted by id.</summary>
    public IReadOnlyList<GroupFigures> Groups { get; init; } = [];

    /// <summary>
    /// Gets, for each of the node's groups, the members that the node is connected to, sorted by id. The dictionary is
    /// empty if the node does not report its connections.
    /// </summary>
    public IReadOnlyDictionary<GroupId, IReadOnlyList<PeerId>> Bonds { get; init; } =
        ReadOnlyDictionary<GroupId, IReadOnlyList<PeerId>>.Empty;

    /// <summary>Gets the number of streams and groups that were omitted because of the report's size limit.</summary>
    public int Omitted { get; init; }

    /// <summary>Additional details for health analysis. Null if details were not requested, or the node does not report them.</summary>
    internal NodeDetails? Details { get; init; }
}
