using Mosaik.Diagnostics;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Jobs;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>What a node tells a watcher beside its figures (docs/protocol/figures.md#details).</summary>
internal sealed record NodeDetails
{
    /// <summary>What its process has used so far, divided by the processors that it has; zero = not known.</summary>
    public TimeSpan ProcessorTime { get; init; }

    /// <summary>Bytes of its process; 0 = not known.</summary>
    public long Memory { get; init; }

    /// <summary>The texts of its tags, as far as it knows them.</summary>
    public IReadOnlyList<(Tag Id, string Name)> Tags { get; init; } = [];

    /// <summary>One for each stream of the figures, in their order; or none.</summary>
    public IReadOnlyList<StreamDetails> Streams { get; init; } = [];

    /// <summary>One for each group of the figures, in their order; or none.</summary>
    public IReadOnlyList<GroupDetails> Groups { get; init; } = [];

    /// <summary>Its groups that have conflicting histories.</summary>
    public IReadOnlyList<MemberReport> Conflicts { get; init; } = [];

    /// <summary>How it reaches those that it works with.</summary>
    public IReadOnlyList<Contact> Contacts { get; init; } = [];

    /// <summary>Its events behind the place that was asked for, the oldest first.</summary>
    public IReadOnlyList<Happening> Events { get; init; } = [];

    /// <summary>The voters that the node's groups are missing.</summary>
    public IReadOnlyList<(GroupId Group, VoterRecord Voter)> AbsentVoters { get; init; } = [];

    /// <summary>Null if the node runs a version that does not report it.</summary>
    public NodeConfiguration? Configuration { get; init; }

    /// <summary>The node's work queues, except those with a secret.</summary>
    public IReadOnlyList<(GroupId Id, WorkQueueStatistics Statistics)> Queues { get; init; } = [];
}

/// <summary>One end of a stream.</summary>
/// <param name="Name">Empty = the node knows only the id.</param>
/// <param name="Consumers">Of a producer; those in trouble first.</param>
internal sealed record StreamDetails(string Name, IReadOnlyList<ConsumerDetails> Consumers);

/// <summary>A consumer as its producer sees it.</summary>
/// <param name="Peer">Its node.</param>
/// <param name="Behind">Datums that wait for it.</param>
/// <param name="Missed">Datums that it has missed so far, in earlier subscriptions too.</param>
/// <param name="MissingFor">How long ago the first of the latest run of misses was.</param>
/// <param name="MissedAgo">How long ago the last one was.</param>
internal sealed record ConsumerDetails(PeerId Peer, long Behind, long Missed, TimeSpan MissingFor, TimeSpan MissedAgo);

/// <summary>A member of a group.</summary>
/// <param name="Name">Empty = the node knows only the id, or keeps the name to itself.</param>
/// <param name="Needed">Voters for a write; 0 where they are not counted.</param>
/// <param name="Present">Voters that it is bonded with, and itself.</param>
/// <param name="Forgetful">Voters that are there without their memory.</param>
/// <param name="LeaderAge">For how long it has known the same leader, or none.</param>
/// <param name="TimedWrites">Writes of this node that were timed so far.</param>
/// <param name="WriteTime">Their time in all.</param>
/// <param name="LogBytes">The log in memory.</param>
internal sealed record GroupDetails(
    string Name, int Needed, int Present, int Forgetful, TimeSpan LeaderAge, long TimedWrites, TimeSpan WriteTime, long LogBytes);

/// <summary>What has come of a node's attempts to reach another one.</summary>
/// <param name="Peer">The other one.</param>
/// <param name="State">What has come of them.</param>
/// <param name="Age">How long ago the last answer came, or else the first question without one was asked.</param>
internal sealed record Contact(PeerId Peer, ContactState State, TimeSpan Age)
{
    /// <summary>Of one that is reached; zero = not known.</summary>
    public TimeSpan Rtt { get; init; }

    /// <summary>Of one that is silent.</summary>
    public Silence Why { get; init; }

    /// <summary>Of one that is not reached, and so cannot tell it; empty = not known.</summary>
    public string Name { get; init; } = "";
}

internal enum ContactState : byte
{
    Direct,
    Relayed,
    Silent,

    /// <summary>It was asked a moment ago for the first time.</summary>
    Asked,
}

/// <summary>Why a node does not answer. Later ones say more than earlier ones.</summary>
internal enum Silence : byte
{
    NoAnswer,
    NoAddress,
    Refused,
    OtherNetwork,
    OtherKey,
    PortClosed,
}
