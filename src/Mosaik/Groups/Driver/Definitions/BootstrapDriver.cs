using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Protocol.Bootstrap;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Records the facts from which <see cref="BootstrapCore"/> decides whether one member may bootstrap its group, and performs the I/O that
/// a decision asks for. It never changes a decision. Used only on the group's event loop.
/// </summary>
internal sealed class BootstrapDriver(GroupContext context, DefinitionDriver definitions, IGroupBackup? backup, MemberOrigin origin)
{
    // A decision depends on another group's status and on timeouts. Neither wakes this group's loop, so the driver polls.
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100), PollIntervalPerGroup = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan SyncRetryDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan WarningDelay = TimeSpan.FromSeconds(30);

    private Attempt? _attempt;
    private TimeSpan _nextPollAt = TimeSpan.MaxValue;

    public BootstrapDecision Decision { get; private set; }

    /// <summary>Staggers the first elections when a node creates many groups.</summary>
    public required BootstrapPacer Pacer { get; init; }

    public TimeSpan NextDeadline => Pacer.IsWaiting ? Pacer.NextDeadline : TimeMath.Min(_nextPollAt, Pacer.NextDeadline);

    // All groups of a node together poll at most a thousand times per second.
    private TimeSpan PollDelay => TimeMath.Max(context.NodeContext.Definitions.Count * PollIntervalPerGroup, PollInterval);

    /// <summary>Updates the decision. It runs before the Raft timers, so that no election starts on stale information.</summary>
    public void Advance(RaftCore core, BondManager bonds, HistoryGate? gate)
    {
        var progress = DefinitionDriver.GetProgress(core, context);
        var isVoterOfNewGroup = context.RequiresQuorum && core.CanVote && core.CurrentVoters.Count == 0;
        var isNew = isVoterOfNewGroup || progress == LocalProgress.None; // a running group must not take the cluster's lock in every step
        var cluster = context.NodeContext.Cluster;
        var facts = new BootstrapFacts
        {
            RequiresQuorum = context.RequiresQuorum,
            IsVoterOfNewGroup = isVoterOfNewGroup,
            Progress = progress,
            Origin = origin,
            HasLeader = core.Leader is not null,
            IsSuspended = context.IsSuspended,
            HoldsDirectory = context.DirectoryLock is { IsHeld: true },
            ClusterIdSource = isNew && !cluster.AllowsBootstrap(context.RequiresQuorum, context.IsPersisted) ? cluster.IdSource : null,
            IsAwaitingTurn = Pacer.IsWaiting,
            CanMerge = context.Options.RunConversionSource is not null,
            IsRunningSource = definitions.IsRunningSource,
        };
        if (facts.IsNewWithoutQuorum)
        {
            _attempt ??= new Attempt(context.Now);
            Decision = BootstrapCore.Decide(facts with { Discovery = ObserveDiscovery(_attempt, bonds) });
            Execute(_attempt, Decision);
            return;
        }

        if (!facts.NeedsClusterView)
        {
            Decision = BootstrapCore.Decide(facts);
            _attempt = null;
            _nextPollAt = TimeSpan.MaxValue;
            Pacer.Release();
            return;
        }

        _attempt ??= new Attempt(context.Now);
        facts = facts with { Cluster = ObserveCluster(_attempt, bonds, gate) };
        Decision = BootstrapCore.Decide(facts);

        // The decision determines whether the group queues for a turn, and the result of that is a new fact.
        Pacer.Update(Decision, bonds, core.ElectionDeadline);
        if (Pacer.IsWaiting != facts.IsAwaitingTurn)
            Decision = BootstrapCore.Decide(facts with { IsAwaitingTurn = Pacer.IsWaiting });
        Execute(_attempt, Decision);
    }

    // Each stage reports its results before it finishes, so the stages are read in their order: searches, found peers, members.
    private DiscoveryProgress ObserveDiscovery(Attempt attempt, BondManager bonds)
    {
        var discovery = context.Discovery.Driver;
        return new DiscoveryProgress
        {
            Uptime = discovery.Seeds.Uptime,
            Elapsed = context.Now - attempt.StartedAt,
            RunningSearch = discovery.FirstRound.RunningSearch,
            SilentSeeds = discovery.InitialSync.TimeSinceFirstSync is null ? discovery.Seeds.TakeCensus(static _ => false).SilentNames : null,
            UnheardPeers = discovery.FirstRound.GetAwaitedPeers().FindAll(peer => !discovery.State.SignedEntries.ContainsKey(peer)),
            ConnectingMembers = bonds.GetConnectingMembers(),
        };
    }

    private ClusterView ObserveCluster(Attempt attempt, BondManager bonds, HistoryGate? gate)
    {
        var members = bonds.All.ToArray();
        var voters = members.Where(bond => bond.Extension?.Role == GroupRole.Voter && context.Safety.AllowsVoter(bond.PeerId));
        var extensions = voters.ToDictionary(static bond => bond.PeerId, static bond => bond.Extension);
        List<PeerId> votersWithSource = [.. extensions.Keys.Where(peer => extensions[peer]?.RestoreSource is not null).Order()];
        if (votersWithSource is [var restorer, ..])
            backup?.RestoreSource = extensions[restorer]?.RestoreSource;
        return new ClusterView
        {
            HasRestoreSource = context.NodeContext.RestoreSource is not null,
            VotersWithRestoreSource = votersWithSource,
            UnsupportedPeer = context.Discovery.Driver.Node.Faults.UnsupportedPeer?.Target,
            LocalId = context.LocalId,
            Definition = context.Definition,
            Group = definitions.Resolution,
            Announcements = ObserveAnnouncements(attempt),
            ConnectedMembers = Array.ConvertAll(members, static bond => bond.PeerId),
            ConnectedVoters = [.. voters.Select(static bond => bond.PeerId)],
            AreAllMembersConnected = (definitions.Resolution.ConversionSource is not null || context.DirectoryLock is not null) && bonds.AreAllMembersBonded(),
            ConnectedVoterWithData = Array.Find(members, bond => bond.Extension?.Role == GroupRole.Voter && gate?.BelongsToHistory(bond.PeerId) == true)?.PeerId,
            FormerMembers = definitions.Scan?.ConversionSourceMembers ?? [],
            HasClusterId = context.NodeContext.Cluster.HasStartedWithId(context.IsPersisted),
            WaitsForPeers = context.NodeContext.WaitForPeers && !context.NodeContext.Cluster.HasData,
            Backup = backup?.LookUpRestorePoint() ?? context.Migrator?.LookUp(bonds.PublicView) ?? ObserveContainers(),
            Anchor = ObserveAnchor(attempt),
            ObservePeers = ObservePeers,
            Elapsed = context.Now - attempt.StartedAt,
            RejoinTimeout = context.Options.RejoinTimeout,
            BootstrapDelay = context.Options.Consensus.BootstrapDelay,
        };
    }

    // Data in another group keeps this group from starting empty, as a backup that cannot be restored does.
    private BackupLookupResult? ObserveContainers()
    {
        if (context.Options.DataOwner?.EmptyStartGuard is not { } guard)
            return null;
        var containers = definitions.Scan?.Containers ?? [];
        if (Decide().Obstacle is { } obstacle)
            return new(ShouldRestore: false, obstacle.Reason);
        context.UnopenedData.Track(DataPlace.Database, Decide);
        return null;

        NameVerdict Decide() => NameCore.Decide(
            context.Definition.AllowsEmptyStart, guard.FindRecords().Concat(containers.Select(family => guard.DescribeContainer(DataPlace.Disk, family))));
    }

    // Silence is measured on this node's monotonic clock, so that a peer with a wrong clock is not mistaken for a dead one.
    private List<AnnouncedGroup> ObserveAnnouncements(Attempt attempt)
    {
        var previousRenewals = attempt.Renewals;
        attempt.Renewals = [];
        return definitions.PeerGroups.ConvertAll(group =>
        {
            if (group.Peer is not { } peer || !context.Discovery.Driver.State.SignedEntries.TryGetValue(peer, out var entry))
                return new AnnouncedGroup(group, PeerEntryAge.Removed);
            var renewedAt = previousRenewals.TryGetValue(peer, out var previous) && previous.Version == entry.Version ? previous.At : context.Now;
            attempt.Renewals[peer] = (entry.Version, renewedAt);

            // Version.Update is the time of the last update of the peer entry, in Unix milliseconds.
            var age = entry.Version.Update < context.Discovery.Driver.Local.ProcessStartMs ? PeerEntryAge.OlderThanProcess : PeerEntryAge.Current;
            return new AnnouncedGroup(group, age) { Silence = context.Now - renewedAt };
        });
    }

    // Only groups that are sized by the Replicas setting are known to run on the same nodes as the anchor.
    private AnchorGroup? ObserveAnchor(Attempt attempt)
    {
        if (!context.UsesReplicasSetting || context.NodeContext.Definitions.Anchor is not { } anchor)
            return null;
        var status = anchor.Status.Current;
        var voters = status.Voters.Select(static voter => voter.PeerId).ToList();

        // A restored anchor serves only after the other groups have been restored, so its quorum must suffice.
        var hasQuorum = status.IsOnline || status.Core is { Leader: not null, History.ActiveHold.State: HoldState.Uncommitted };
        return new AnchorGroup(anchor.Statistics.Name ?? $"{anchor.GroupId:S}", hasQuorum, voters, attempt.SyncedVoters);
    }

    private ConfiguredPeers ObservePeers(Func<PeerId, bool> isUnconfirmed)
    {
        var seeds = context.Discovery.Driver.Seeds;
        var census = seeds.TakeCensus(isUnconfirmed);
        return new(census, HasTimedOut: seeds.Uptime >= ReadinessContext.IsolationTimeout, IsMisconfigured: seeds.GetReadinessContext().IsAwaitingFirstSync);
    }

    private void Execute(Attempt attempt, BootstrapDecision decision)
    {
        foreach (var peer in decision.PeersToContact ?? [])
        {
            if (attempt.NextSyncTimes.GetValueOrDefault(peer) > context.Now)
                continue;
            attempt.NextSyncTimes[peer] = TimeSpan.MaxValue;
            context.Discovery.Driver.StartBackgroundTask(() => SyncAsync(attempt, peer)); // a later poll sees the result
        }

        if (decision.PostponesTimeouts)
            context.TimeoutsStartAt = context.Now;
        if (decision.IgnoredPeers is { } peers && !attempt.HasWarnedOfIgnoredPeers)
        {
            attempt.HasWarnedOfIgnoredPeers = true;
            if (context.RequiresQuorum)
                DefinitionsLog.BootstrapsWithoutPeers(context.Logger, context.GroupId, peers);
            else
                DefinitionsLog.DiscoveryTimedOut(context.Logger, context.GroupId, peers, BootstrapCore.DiscoveryTimeout);
        }

        // The pacer wakes a group that waits for its turn, and such a wait is no reason for a warning. Without a quorum, only the wait for
        // discovery needs polling, and its timeout has its own warning.
        var isPolled = context.RequiresQuorum ? decision.Cause != BootstrapCause.AwaitsTurn : decision.Cause == BootstrapCause.AwaitsDiscovery;
        var waitReason = isPolled ? decision.Reason : null;
        _nextPollAt = waitReason is null ? TimeSpan.MaxValue : context.Now + PollDelay;
        WarnIfStuck(attempt, context.RequiresQuorum ? waitReason : null);
    }

    private async Task SyncAsync(Attempt attempt, PeerId peer)
    {
        Action recordResult = () => attempt.SyncedVoters.Add(peer);
        try
        {
            await context.Discovery.SyncIgnoringClockSkewAsync(peer, CancellationToken.None).ConfigureAwait(false);
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException)
        {
            var retryAt = context.Now + SyncRetryDelay; // discovery has logged the cause
            recordResult = () => attempt.NextSyncTimes[peer] = retryAt;
        }

        await context.Loop.PostAsync(recordResult).ConfigureAwait(false);
    }

    private void WarnIfStuck(Attempt attempt, string? reason)
    {
        if (reason is null)
        {
            attempt.WaitingSince = null;
            return;
        }

        attempt.WaitingSince ??= context.Now;
        if (context.Now - attempt.WaitingSince.Value >= WarningDelay)
        {
            attempt.WaitingSince = context.Now;
            DefinitionsLog.BootstrapWaits(context.Logger, context.NodeContext.WaitingLogLevel, context.GroupId, reason);
        }
    }

    /// <summary>The state of one uninterrupted period as a voter without a voter set or, without a quorum, as a member without a term.</summary>
    private sealed class Attempt(TimeSpan startedAt)
    {
        public TimeSpan StartedAt => startedAt;

        /// <summary>The anchor's voters with which a catalog exchange has succeeded.</summary>
        public HashSet<PeerId> SyncedVoters { get; } = [];

        /// <summary>When the exchange with a voter may be repeated. <see cref="TimeSpan.MaxValue"/> while it runs, and after it has succeeded.</summary>
        public Dictionary<PeerId, TimeSpan> NextSyncTimes { get; } = [];

        /// <summary>The entry version of each peer that announces the group, and when this member first saw that version.</summary>
        public Dictionary<PeerId, (PeerVersion Version, TimeSpan At)> Renewals { get; set; } = [];

        public TimeSpan? WaitingSince { get; set; }

        public bool HasWarnedOfIgnoredPeers { get; set; }
    }
}
