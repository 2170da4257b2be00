using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Bootstrap;

/// <summary>What a voter without a voter set has learned about other nodes and about the group's backup.</summary>
/// <remarks>
/// <para>A <i>conversion source</i> is a log that a node stored before the <c>Replicas</c> setting made the group require a quorum.</para>
/// <para>A group's id depends on its settings, so peers may announce a <i>variant</i>: a group with the same name but another id.</para>
/// </remarks>
internal sealed record ClusterView
{
    public required PeerId LocalId { get; init; }

    /// <summary>The group as this node's settings define it.</summary>
    public required GroupDefinition Definition { get; init; }

    /// <summary>The group to join, which may be an existing one with other settings.</summary>
    public required ResolvedGroup Group { get; init; }

    /// <summary>The groups with the same name that peers have announced.</summary>
    public IReadOnlyList<AnnouncedGroup> Announcements { get; init; } = [];

    /// <summary>The members with which the group has a bond, including <see cref="ConnectedVoters"/>.</summary>
    public IReadOnlyCollection<PeerId> ConnectedMembers { get; init; } = [];

    public IReadOnlyCollection<PeerId> ConnectedVoters { get; init; } = [];

    /// <summary>Whether every peer that lists the group is connected.</summary>
    public bool AreAllMembersConnected { get; init; }

    /// <summary>A connected voter whose handshake says that it has the group's data. Its announcement may arrive later than its handshake.</summary>
    public PeerId? ConnectedVoterWithData { get; init; }

    /// <summary>The last known members of the conversion source. They may have a more recent one.</summary>
    public IReadOnlyCollection<PeerId> FormerMembers { get; init; } = [];

    /// <summary>Whether the cluster is known to exist, because the node has started with its id in <c>ClusterId</c> or in its directory.</summary>
    public bool HasClusterId { get; init; }

    /// <summary>Whether <c>WaitForPeers</c> is true and the node has no data of a cluster, so that silent peers are awaited without a time limit.</summary>
    public bool WaitsForPeers { get; init; }

    /// <summary>Whether to wait for or restore a backup, or null if the group may start empty.</summary>
    public BackupLookupResult? Backup { get; init; }

    /// <summary>Whether this node has the setting <c>RestoreFrom</c>.</summary>
    public bool HasRestoreSource { get; init; }

    /// <summary>The connected voters whose handshake says that they have <c>RestoreFrom</c>.</summary>
    public IReadOnlyCollection<PeerId> VotersWithRestoreSource { get; init; } = [];

    /// <summary>The address of a peer that the node refuses for its release, or null.</summary>
    public string? UnsupportedPeer { get; init; }

    /// <summary>Another group that already runs on the same replicas, or null if the node knows none.</summary>
    public AnchorGroup? Anchor { get; init; }

    /// <summary>
    /// Reports which configured peers have answered. The argument tells which catalog entries do not count as an answer. The question
    /// makes the node probe those peers, so the core asks it only when no other rule applies.
    /// </summary>
    public Func<Func<PeerId, bool>, ConfiguredPeers> ObservePeers { get; init; } = static _ => default;

    /// <summary>For how long the member has been a voter without a voter set.</summary>
    public TimeSpan Elapsed { get; init; }

    /// <summary>How long to wait for <see cref="FormerMembers"/>. It may be infinite (negative).</summary>
    public TimeSpan RejoinTimeout { get; init; }

    /// <summary>How long a conversion waits for further members to connect.</summary>
    public TimeSpan BootstrapDelay { get; init; }
}

/// <summary>A peer's announcement of a group, with the age of the peer entry that carried it.</summary>
internal readonly record struct AnnouncedGroup(DiscoveredGroup Group, PeerEntryAge Age = PeerEntryAge.Current)
{
    /// <summary>For how long this member has seen no renewal of the peer entry.</summary>
    public TimeSpan Silence { get; init; }
}

internal enum PeerEntryAge
{
    /// <summary>The peer has signed its entry since this process started.</summary>
    Current,

    OlderThanProcess,

    /// <summary>The catalog has no entry of the peer.</summary>
    Removed,
}

/// <summary>The state of the anchor: a bootstrapped group whose voters also decide about new groups.</summary>
/// <param name="Name">The anchor's name for operators.</param>
/// <param name="IsOnline">Whether this node is online in the anchor.</param>
/// <param name="Voters">The anchor's voters, which may include this node.</param>
/// <param name="SyncedVoters">The voters with which this node has exchanged catalogs since the new group was opened.</param>
internal sealed record AnchorGroup(string Name, bool IsOnline, IReadOnlyList<PeerId> Voters, IReadOnlyCollection<PeerId> SyncedVoters);

/// <summary>The answers of the configured peers.</summary>
/// <param name="Census">Which of their addresses have answered.</param>
/// <param name="HasTimedOut">Whether the node has run for longer than it postpones the timeouts of calls for them.</param>
/// <param name="IsMisconfigured">Whether the node has met no peer, and one has another network key or name.</param>
internal readonly record struct ConfiguredPeers(SeedCensus Census, bool HasTimedOut = false, bool IsMisconfigured = false);
