using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Keeps a voter with an empty log from bootstrapping (creating) a Raft group that already exists elsewhere, which would cause a split brain.
/// Used only on the group's event loop.
/// </summary>
/// <remarks>
/// <para>Each node announces its groups through discovery.
/// <see cref="Evaluate"/> discards the announcements of dead nodes, and lets <see cref="BootstrapCheck"/> decide from the rest.</para>
/// <para>Gossip may be incomplete, so a positive decision is delayed until this node has synced its catalog (its list of peers) with a quorum
/// of the <i>anchor</i>: another group that already runs on the same replicas. Without an anchor, it waits for the configured peers.</para>
/// <para>A new group starts empty, from a backup, or from a <i>conversion source</i>: the data that the group stored while it still ran
/// without a quorum (<c>Safety.Available</c>). One node converts that data into the new group's initial state.</para>
/// </remarks>
internal sealed class BootstrapGuard(GroupContext context)
{
    // The decision depends on another group's status and on timeouts. Neither wakes this group's loop, so the guard polls.
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100), PollIntervalPerGroup = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan SyncRetryDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan WarningDelay = TimeSpan.FromSeconds(30);

    // Before a restore, a peer is ignored if it has not renewed its peer entry for this long; a running node renews it twice in that time.
    // After a disaster, the surviving nodes of other services still gossip the entries of the destroyed replicas for minutes.
    private static readonly TimeSpan PeerEntryRenewalTimeout = TimeSpan.FromSeconds(30);

    private readonly TimeSpan _startedAt = context.Now;

    // The state of the catalog sync with each voter of the anchor:
    // no entry = not started, MaxValue = running, null = succeeded, any other time = failed and to be retried then.
    private readonly Dictionary<PeerId, TimeSpan?> _syncRetryTimes = [];
    private TimeSpan? _waitingSince;
    private bool _hasWarnedOfUnresponsivePeers;

    public TimeSpan NextDeadline { get; private set; } = TimeSpan.MaxValue;

    // All groups of a node together poll at most a thousand times per second.
    private TimeSpan PollDelay => TimeMath.Max(context.NodeContext.Definitions.Count * PollIntervalPerGroup, PollInterval);

    /// <summary>Decides whether this voter may bootstrap the group now.</summary>
    /// <param name="group">The group that the node has joined.</param>
    /// <param name="peerGroups">The groups of the same name that peers announce.</param>
    /// <param name="formerMembers">The last known members of the group that wrote the conversion source.</param>
    /// <param name="bonds">The group's connections to other members.</param>
    /// <param name="backup">Whether to wait for or restore a backup, or null if the group may start empty.</param>
    public BootstrapDecision Evaluate(
        ResolvedGroup group, List<DiscoveredGroup> peerGroups, IReadOnlyList<PeerId> formerMembers, BondManager bonds, BackupLookupResult? backup)
    {
        var options = context.Options;
        var elapsed = context.Now - _startedAt;

        var connectedVoters = bonds.All.ToArray()
            .Where(bond => bond.Extension?.Role == GroupRole.Voter && context.Safety.AllowsVoter(bond.PeerId))
            .Select(static bond => bond.PeerId).ToList();

        // Discard the announcements of dead nodes. Before a restore, the rule is stricter (see PeerEntryRenewalTimeout).
        var liveGroups = peerGroups.FindAll(MayBeAlive);
        if (backup is not null && elapsed >= PeerEntryRenewalTimeout)
            liveGroups.RemoveAll(g => g.Peer is { } peer && !connectedVoters.Contains(peer) && IsPeerEntryOlderThanProcess(peer));
        var awaitsFormerMembers = options.RejoinTimeout == Timeout.InfiniteTimeSpan || elapsed < options.RejoinTimeout;
        var decision = new BootstrapCheck
        {
            LocalId = context.LocalId,
            Definition = context.Definition,
            Group = group,
            PeerGroups = liveGroups,
            ConnectedVoters = connectedVoters,
            Backup = backup,
            ConnectedVoterWithData = backup is null ? null : FindVoterWithData(bonds),
            IsClusterIdConfigured = context.NodeContext.ClusterId is not null,
            IsOutsideCluster = !context.NodeContext.Cluster.AllowsBootstrap(requiresQuorum: true),
            AwaitedPeers = awaitsFormerMembers ? formerMembers : [],
        }.Evaluate();

        // The group can start from a backup, empty, or from a conversion source. In each case, it may have to wait for more peers.
        if (decision.ShouldRestore && FindReasonToWait(peerGroups, bonds) is { } restoreWaitReason)
            decision = decision with { ShouldRestore = false, Reason = restoreWaitReason };
        var mayStartEmpty = options.AllowBootstrap && decision.Permit is not (BootstrapPermit.Wait or BootstrapPermit.Refuse);
        if (mayStartEmpty && FindReasonToWait(peerGroups, bonds) is { } waitReason)
            decision = new BootstrapDecision(BootstrapPermit.Wait, waitReason);
        if (decision.ShouldConvert && !MayStartConversion(elapsed, bonds))
            decision = decision with { ShouldConvert = false };

        NextDeadline = decision.Reason is null ? TimeSpan.MaxValue : context.Now + PollDelay;
        WarnIfStuck(decision);
        return decision;
    }

    private static PeerId? FindVoterWithData(BondManager bonds) =>
        Array.Find(bonds.All.ToArray(), static bond => bond.Extension is { Role: GroupRole.Voter, History.BelongsToHistory: true })?.PeerId;

    // Before a conversion, give the other members up to BootstrapDelay to connect.
    private bool MayStartConversion(TimeSpan elapsed, BondManager bonds) =>
        context.Options.AllowBootstrap && (elapsed >= context.Options.Consensus.BootstrapDelay || bonds.AreAllMembersBonded());

    // Version.Update is the time of the last update of the peer entry, in Unix milliseconds.
    private bool IsPeerEntryOlderThanProcess(PeerId peer) => context.Discovery.Driver.State.SignedEntries.TryGetValue(peer, out var entry)
        && entry.Version.Update < context.Discovery.Driver.Local.ProcessStartMs;

    // A killed node remains in the catalog for minutes. Unless a cluster id is configured, a bootstrapped group is therefore ignored if its
    // node kept the group only in memory and was last seen before this process started.
    private bool MayBeAlive(DiscoveredGroup group)
    {
        if (group.HasFlags(GroupStateFlags.Stored) || context.NodeContext.ClusterId is not null)
            return true;
        if (group.Peer is not { } peer || !context.Discovery.Driver.State.SignedEntries.TryGetValue(peer, out var entry))
            return false;
        return entry.Version.Update >= context.Discovery.Driver.Local.ProcessStartMs || !group.HasFlags(GroupStateFlags.Bootstrapped);
    }

    /// <summary>
    /// Returns a reason to wait, or null if there is none. This node waits for responses from the nodes that would know whether the group
    /// already exists: a quorum of the anchor group, or the configured peers if this node knows no anchor group with other voters.
    /// </summary>
    private string? FindReasonToWait(List<DiscoveredGroup> peerGroups, BondManager bonds)
    {
        // Only groups that are sized by the Replicas setting are known to run on the same nodes as the anchor.
        var anchor = context.UsesReplicasSetting ? context.NodeContext.Definitions.Anchor : null;
        if (anchor is not null && !HasContactedQuorum(anchor, bonds))
        {
            var anchorName = anchor.Statistics.Name ?? $"{anchor.GroupId:S}";
            return $"bootstrapping it needs a quorum of \"{anchorName}\", which rules out a second group in a network partition";
        }

        // A fixed voter list (Strict), or the quorum of an anchor with other voters, already rules out a second group.
        if (context.Safety is Safety.StrictProfile || anchor?.Status.Current.Voters.Any(voter => voter.PeerId != context.LocalId) == true)
            return null;
        return FindReasonToAwaitConfiguredPeers(peerGroups, bonds);
    }

    /// <summary>Returns a reason to wait until each configured peer has responded, or <c>IsolationTimeout</c> has passed since startup.</summary>
    private string? FindReasonToAwaitConfiguredPeers(List<DiscoveredGroup> peerGroups, BondManager bonds)
    {
        // A peer whose announcement was discarded as dead also counts as unresponsive, unless it is connected.
        var configuredPeers = context.Discovery.Driver.Seeds;
        var unresponsivePeers = configuredPeers.DescribeUnresponsivePeers(
            isUnconfirmed: peer => !bonds.TryGet(peer, out _) && peerGroups.Exists(g => g.Peer == peer && !MayBeAlive(g)));
        if (unresponsivePeers is null)
            return null;
        var readiness = configuredPeers.GetReadinessContext();
        if (readiness.Uptime < ReadinessContext.IsolationTimeout)
        {
            context.Loop.TimeoutsStartAt = context.Now; // calls must not time out during this wait
        }
        else if (!readiness.IsAwaitingFirstSync) // a node that has never synced keeps waiting if a peer has another network key or name
        {
            // The wait has timed out, so bootstrap without the unresponsive peers.
            if (!_hasWarnedOfUnresponsivePeers)
                DefinitionsLog.BootstrapsWithoutPeers(context.Logger, context.GroupId, unresponsivePeers);
            _hasWarnedOfUnresponsivePeers = true;
            return null;
        }

        return $"this node waits for an answer from {unresponsivePeers}, where it may exist already; "
            + "restore the connection, or remove that peer from Mosaik:Peers";
    }

    /// <summary>
    /// Returns whether this node has contacted a quorum of the anchor group. Any two quorums overlap. So if two replicas each open a group
    /// and then sync catalogs with a quorum, the second replica learns about the first. The minority side of a partition cannot
    /// bootstrap at all.
    /// </summary>
    private bool HasContactedQuorum(GroupDriver anchor, BondManager bonds)
    {
        var status = anchor.Status.Current;
        if (!status.IsOnline)
            return false;
        var uncontactedVoters = status.Voters.Select(static voter => voter.PeerId)
            .Where(peer => peer != context.LocalId && !bonds.TryGet(peer, out _) && !HasSyncedWith(peer))
            .ToList();
        var hasContactedMajority = 2 * uncontactedVoters.Count < status.Voters.Count;
        if (hasContactedMajority)
            return true;

        // Start the syncs that are due. A later poll sees their results.
        foreach (var peer in uncontactedVoters.Where(peer => _syncRetryTimes.GetValueOrDefault(peer, TimeSpan.Zero) <= context.Now))
        {
            _syncRetryTimes[peer] = TimeSpan.MaxValue;
            context.Discovery.Driver.StartBackgroundTask(() => SyncAsync(peer));
        }

        return false;
    }

    private bool HasSyncedWith(PeerId peer) => _syncRetryTimes.TryGetValue(peer, out var retryAt) && retryAt is null;

    private async Task SyncAsync(PeerId peer)
    {
        TimeSpan? retryAt = null;
        try
        {
            await context.Discovery.SyncIgnoringClockSkewAsync(peer, CancellationToken.None).ConfigureAwait(false);
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException)
        {
            retryAt = context.Now + SyncRetryDelay; // discovery has logged the cause
        }

        await context.Loop.PostAsync(() => _syncRetryTimes[peer] = retryAt).ConfigureAwait(false);
    }

    private void WarnIfStuck(BootstrapDecision decision)
    {
        if (decision is not { Permit: BootstrapPermit.Wait or BootstrapPermit.Refuse, Reason: { } reason })
        {
            _waitingSince = null;
            return;
        }

        _waitingSince ??= context.Now;
        if (context.Now - _waitingSince.Value >= WarningDelay)
        {
            _waitingSince = context.Now;
            DefinitionsLog.BootstrapWaits(context.Logger, context.NodeContext.WaitingLogLevel, context.GroupId, reason);
        }
    }
}
