using Mosaik.Primitives;

namespace Mosaik.Cli.Watching;

/// <summary>A network as it is seen at one moment.</summary>
internal sealed record Picture(
    NetworkId Network, IReadOnlyList<NodeView> Nodes, IReadOnlyList<StreamView> Streams, IReadOnlyList<GroupView> Groups);

/// <summary>A node.</summary>
/// <param name="Id">Its id.</param>
/// <param name="Address">Where it is reached; null = nowhere.</param>
/// <param name="Path"><c>direct</c>, or <c>relayed</c>; null = not known yet.</param>
/// <param name="Rtt">From here; null = not measured yet.</param>
/// <param name="Uptime">Since it started.</param>
/// <param name="Version">Of its library; null = it tells no figures.</param>
/// <param name="Tags">Its roles.</param>
internal sealed record NodeView(
    PeerId Id, string? Address, string? Path, TimeSpan? Rtt, TimeSpan Uptime, string? Version, IReadOnlyList<string> Tags);

/// <summary>A stream, all nodes together.</summary>
/// <param name="Id">The stream.</param>
/// <param name="Name">What it is called, or the type of its datums; empty = not known.</param>
/// <param name="Producers">Nodes that produce it.</param>
/// <param name="Consumers">Subscriptions.</param>
/// <param name="Sent">Datums per second, once per consumer; null = not known yet.</param>
/// <param name="Taken">Datums per second that applications have taken.</param>
/// <param name="Bytes">Payload bytes sent per second.</param>
/// <param name="Missed">Datums that consumers have missed so far.</param>
internal sealed record StreamView(
    StreamId Id, string Name, int Producers, long Consumers, double? Sent, double? Taken, double? Bytes, long Missed);

/// <summary>A group, or a collection.</summary>
/// <param name="Id">The group.</param>
/// <param name="Name">What it is called, or the type of its machine; empty = not known.</param>
/// <param name="Leader">The member that leads.</param>
/// <param name="Committed">The furthest position.</param>
/// <param name="Rate">Commands per second.</param>
/// <param name="Items">Of a collection; null for other groups.</param>
/// <param name="Members">All that are known.</param>
internal sealed record GroupView(
    GroupId Id, string Name, PeerId? Leader, ulong? Committed, double? Rate, long? Items, IReadOnlyList<MemberView> Members)
{
    /// <summary>Why too few voters are there to elect a leader; null = there are enough, or nobody has said.</summary>
    public string? MissingVoters { get; init; }
}

/// <summary>A member of a group.</summary>
/// <param name="Node">Where.</param>
/// <param name="Role"><c>leader</c>, <c>follower</c>, <c>learner</c>, <c>offline</c>; <c>?</c> where it tells no figures.</param>
/// <param name="Committed">What it has applied.</param>
/// <param name="Lag">Commands that the leader had committed and this member had not; null = not known.</param>
internal sealed record MemberView(PeerId Node, string Role, ulong? Committed, ulong? Lag);
