using Microsoft.Extensions.Logging;
using Mosaik.Discovery;
using Mosaik.Groups.Driver.Telling;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Groups.Driver;

/// <summary>What all parts of one group on one node share.</summary>
internal sealed partial class GroupContext(GroupsContext node, GroupKey key, GroupId id, GroupOptions options, GroupMetrics metrics)
{
    public GroupsContext Node { get; } = node;

    public GroupKey Key { get; } = key;

    public GroupId GroupId { get; } = id;

    public GroupOptions Options { get; } = options;

    public GroupMetrics Metrics { get; } = metrics;

    /// <summary>The loop that owns the group's state.</summary>
    public GroupLoop Loop { get; } = new(node.Scheduler, node.TimeProvider);

    /// <summary>The memory that this member has: drawn once per join, unless it is on a disk.</summary>
    public Incarnation Incarnation { get; private set; } = Incarnation.Random(node.Random);

    /// <summary>Where the member has a disk: what was drawn for this join.</summary>
    public Incarnation? Start { get; private set; }

    /// <summary>What the group is, for people who look at its folder.</summary>
    public string Label { get; init; } = "";

    /// <summary>What is told about the group to those who watch the network.</summary>
    public GroupAccount Account { get; } = new(node, id, options.Collection is { IsTold: false } ? null : id.Name);

    /// <summary>Runs on the loop before the machine is used.</summary>
    public Action? Prepare { get; set; }

    /// <summary>Looks after the machine.</summary>
    public ApplyWatch ApplyWatch { get; } = new(node.TimeProvider, node.Logger, id);

    /// <summary>Whether the machine refuses peers without extensions.</summary>
    public bool RequiresExtendedPeers { get; init; }

    /// <summary>Whether messages of state sync are kept after they were looked at.</summary>
    public bool KeepsStateSync { get; init; } = true;

    /// <summary>Whether voters are counted, so that peers must say what they are.</summary>
    public bool CountsVoters => Options.Safety.Digest is not null;

    public NetworkId NetworkId => Node.NetworkId;

    public PeerId LocalId => Node.LocalId;

    public NetworkDiscovery Discovery => Node.Discovery;

    public TimeProvider TimeProvider => Node.TimeProvider;

    public TaskScheduler Scheduler => Node.Scheduler;

    public RandomSource Random => Node.Random;

    public ILogger Logger => Node.Logger;

    public LogLimiter LogLimiter => Node.LogLimiter;

    public TimeSpan Now => Node.Now;

    /// <summary>This member is the one that its folder remembers. Before there is a bond.</summary>
    public void Remember(Incarnation incarnation) => (Start, Incarnation) = (Incarnation, incarnation);
}
