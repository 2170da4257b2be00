using Microsoft.Extensions.Logging;
using Mosaik.Discovery;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Driver.Layouts;
using Mosaik.Groups.Driver.Telling;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Groups.Driver;

/// <summary>What all parts of one group on one node share.</summary>
internal sealed partial class GroupContext(GroupsContext node, GroupKey key, GroupDefinition definition, GroupOptions options, GroupMetrics metrics)
{
    private Resolution _joined = new(definition.Id, definition.Safety);

    public GroupsContext Node { get; } = node;

    public GroupKey Key { get; } = key;

    /// <summary>What the application has opened.</summary>
    public GroupDefinition Definition { get; } = definition;

    /// <summary>The id of the group that the node has joined. It differs from the definition's if the group exists with other voter counts.</summary>
    public GroupId GroupId => Volatile.Read(ref _joined).Id;

    /// <summary>The safety mode that the group was bootstrapped with. <see cref="Options"/> has the configured one.</summary>
    public Safety Safety => Volatile.Read(ref _joined).Safety;

    /// <summary>Whether the group has a quorum because <c>Replicas</c> is set, so that it runs on the same nodes as others of its kind.</summary>
    public bool FollowsReplicas => CountsVoters && Options.Safety == Node.DefaultSafety;

    /// <summary>Whether the node makes no bonds. The group's loop owns it.</summary>
    public bool IsSuspended { get; set; }

    /// <summary>For a hosted group: derived from its name and signature.</summary>
    public UniqueId? Identity { get; init; }

    /// <summary>The content of the file <c>group</c> in its directory.</summary>
    public GroupFile About => new(Label, Safety.Text, $"{Key.Secret.Hashed().Derive("folder")}")
    {
        Name = Options.Collection is { } collection ? collection.Name : Options.Name,
        Definition = $"{Definition.Family}",
        Identity = Identity?.ToString(null, null),
    };

    /// <summary>Compares the group's types with those of its directory and its peers; null if they are not checked. Set before the loop starts.</summary>
    public LayoutGuard? Layouts { get; set; }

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
    public GroupStatistics Account { get; } = new(node, definition.Id, options.Collection is { IsTold: false } ? null : definition.Id.Name);

    /// <summary>Runs on the loop before the machine is used.</summary>
    public Action? Prepare { get; set; }

    /// <summary>Exists from the first conditional write of a collection with a quorum on this node. Belongs to the loop.</summary>
    public RecentReplies? RecentReplies { get; set; }

    /// <summary>Looks after the machine.</summary>
    public ApplyWatch ApplyWatch { get; } = new(node.TimeProvider, node.Logger, definition.Id);

    /// <summary>Whether the machine refuses peers without extensions.</summary>
    public bool RequiresExtendedPeers { get; init; }

    /// <summary>Whether messages of state sync are kept after they were looked at.</summary>
    public bool KeepsStateSync { get; set; } = true;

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

    /// <summary>The node joins the group under another id. It has no bond then.</summary>
    public void MoveTo(GroupId id, Safety safety)
    {
        if (Definition.Id.Name is { } name)
            RecentNames.Note(id, name);
        Volatile.Write(ref _joined, new Resolution(id, safety));
        Account.Group = id;
        Metrics.MoveTo(id);
    }

    /// <summary>Another member starts, which has not made the promises of the one before it.</summary>
    public void Forget() => (Start, Incarnation) = (null, Incarnation.Random(Random));

    /// <summary>This member is the one that its folder remembers. Before there is a bond.</summary>
    public void Remember(Incarnation incarnation) => (Start, Incarnation) = (Incarnation, incarnation);
}
