using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol.Sync;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Keeps what a collection needs to merge its writes after a network partition (docs/protocol/collections.md#merging). Under
/// <c>Safety.Available</c>, both sides accept writes, and afterwards one side's log replaces the other. Suppose that both logs share entries
/// 1 to 10, and the local log, which ends at 14, loses. Entry 10 is then the <i>fork point</i>, entries 11 to 14 are rolled back, and this
/// class creates a <see cref="Merge"/> that proposes their changes again.
/// </summary>
/// <remarks>
/// <para>The winning log arrives as a snapshot, optionally with a <i>suffix</i>: that log's entries after the fork point. The caller then runs
/// <see cref="PrepareInstallation"/>, <see cref="OnSnapshotInstalling"/> and <see cref="OnSnapshotInstalled"/>, in this order.</para>
/// <para>At all other times, this class records what a merge would need. It also holds back new writes that could overtake the
/// rolled-back changes.</para>
/// </remarks>
internal sealed class MergeHistory(Func<CollectionCore> createCore, PeerId localPeer, SnapshotSyncOptions options, Action<Merge> startMerge)
{
    /// <summary>Limits the hashes in <see cref="_lastValueMerge"/> to about 3 MiB.</summary>
    private const int MaxSupersededValues = 65_536;

    private CollectionState _state = CollectionState.Empty; // its Revision is the index of the last applied entry
    private long _appliedBytes;
    private Merge? _merge;
    private Term _lastSubmitTerm;

    // If entries cannot be identified (see Estimator), a ValueMerge compares values instead. These are the hashes of the overwritten values
    // that the last such merge found. A member that diverged even earlier may still hold those values. If its log wins a later merge, they
    // must be recognized as outdated.
    private (HashSet<UInt128> Superseded, LogIndex SnapshotIndex) _lastValueMerge = ([], default);

    /// <summary>A summary of the applied entries. Comparing two members' summaries gives the fork point.</summary>
    public CausalHistory CausalHistory { get; private set; } = CausalHistory.FromFirstEntry(LogCursor.Zero);

    /// <summary>Past states and log entries, from which a merge rebuilds the state at the fork point.</summary>
    public Checkpoints Checkpoints { get; } = new(options);

    /// <summary>
    /// Estimates the fork point when the summaries cannot. A member that runs the Rust implementation (<c>HasHadRustPeer</c>) can lead in
    /// the same term as another leader, so term and index no longer identify an entry.
    /// </summary>
    public ForkEstimator Estimator { get; } = new();

    public IHistoryObserver? Observer { get; init; }

    /// <summary>The merge that still has changes to propose, if there is one.</summary>
    public Merge? ActiveMerge => _merge is { IsFinished: false } ? _merge : null;

    /// <summary>Whether the merge for the last installed snapshot has found all local changes, and can repeat them.</summary>
    public bool IsLastMergeComplete { get; private set; }

    /// <summary>
    /// Whether this member has applied a write that a merge would discard: any write of a single value, which conflicts with every write of
    /// the other side, or a change of a list other than an append.
    /// </summary>
    public bool HasUnmergeableWrite { get; private set; }

    /// <summary>
    /// Records an applied command. Members coordinate a merge through log entries called markers. A marker is disguised as a snapshot
    /// request, so that members that cannot merge ignore it.
    /// </summary>
    public void OnCommandApplied(ReadOnlyMemory<byte> command, LogCursor entry, SnapshotRequest? request, CollectionCore core)
    {
        _appliedBytes += command.Length;
        HasUnmergeableWrite |= request is null && !core.IsMergeable(command.Span);
        var marker = request is null ? null : MergeMarker.FromSnapshotRequest(request.Value, command.ToArray());
        Observer?.OnApplied(entry, command.ToArray(), marker, core);
        if (marker is not null)
        {
            CausalHistory.OnMarker(marker, entry.Index.Value);
            ActiveMerge?.OnMarker(marker, CausalHistory.MergedEntries);
        }
        else if (request is null && ActiveMerge is { } merge)
        {
            var isLedByRust = merge.Scope.HasRustMembers && !Estimator.IsUniqueTerm(entry.Term);
            merge.OnCommand(command.ToArray(), entry, core.FreezeItems(), isLedByRust);
        }
    }

    /// <summary>
    /// Records the state after a batch, and returns the state that readers see. Every collection except a list uses a
    /// <see cref="KeyedMerge"/>, whose pending changes are already visible to readers.
    /// </summary>
    public CollectionState OnBatchApplied(CollectionState state, Term term)
    {
        Invariant.Always(state.Revision > _state.Revision, "only a snapshot rolls a collection back");
        CausalHistory.Terms.Advance(new LogCursor(term, new LogIndex(state.Revision)));
        return SetState(state);
    }

    /// <summary>Called when the commit index advances, before the log is compacted up to <paramref name="compactionIndex"/>.</summary>
    public void OnCommitted(ISyncHost host, LogIndex compactionIndex)
    {
        Checkpoints.OnCommitted(_state, _appliedBytes, host.Log, compactionIndex, host.Now);
        Estimator.OnCommitted(host);
    }

    public void OnAdvance(ISyncHost host)
    {
        Estimator.OnAdvance(host);
        Checkpoints.RemoveExpired(host.Now);
    }

    // A bond is the connection to another member.
    public void OnBondUp(ISyncHost host, BondView bond)
    {
        Checkpoints.OnReconnected(bond.Peer, host.Now);
        Estimator.OnBondUp(host, bond);
    }

    public void OnBondDown(ISyncHost host, BondView bond)
    {
        if (!bond.HasDeparted)
            Checkpoints.OnUnreachable(bond.Peer, host.Now);
        Estimator.OnBondDown(host, bond);

        // The peer may have been the leader, so the changes that TryPrepareCommand has proposed may have to be proposed again.
        (_merge as KeyedMerge)?.OnLeaderLost();
    }

    /// <summary>
    /// Prepares for a local command by first proposing the pending merge changes for the keys that it affects. Returns false if the command
    /// must wait.
    /// </summary>
    public bool TryPrepareCommand(ISyncHost host, ReadOnlyMemory<byte> command)
    {
        // Wait until this node has caught up. The leader's log may lack this node's earlier writes, and a merge would then apply them after
        // the new command.
        if (!host.IsOnline && !host.Committed.Index.IsZero)
            return false;
        if (ActiveMerge is not KeyedMerge merge)
            return true;
        if (merge.IsOutdatedBatch(command.Span))
            return false; // a queued merge batch would undo a newer application write
        if (_lastSubmitTerm != host.Term)
            merge.OnLeaderLost();
        _lastSubmitTerm = host.Term;
        if (merge.BuildPrerequisites(command.ToArray(), _state) is { Count: > 0 } commands)
            host.ProposeBeforeCurrentWrite([.. commands]);
        return true;
    }

    /// <summary>
    /// Returns the last entry that the local log shares with another member's log, or null if their term histories do not determine it.
    /// Logs with different lineage ids were bootstrapped separately, and share no entry.
    /// </summary>
    public LogCursor? FindForkPoint(ISyncHost host, CausalHistory? remoteHistory, UniqueId? remoteLineage)
    {
        if (host.LineageToSend is { } localLineage && remoteLineage is not null && localLineage != remoteLineage)
            return LogCursor.Zero;
        return remoteHistory is null ? null
            : CausalHistory.Terms.FindLastCommonEntry(remoteHistory.Terms);
    }

    /// <summary>
    /// Returns the log entries to send with a snapshot offer: those after the requester's fork point. A joining member has no fork point,
    /// but may later have to merge with a member that is unreachable now. It receives the entries since the checkpoint kept for that member.
    /// </summary>
    public LogSuffix? GetSuffixToSend(ISyncHost host, PeerId requester, LogIndex? fork, LogIndex lastIncluded, Tree<StoredItem> items)
    {
        if (fork is { } index)
            return Checkpoints.GetSuffix(index.Value, lastIncluded.Value, host.Log);
        if (!host.IsLeader || host.HasHadRustPeer)
            return null;
        foreach (var checkpoint in Checkpoints.GetStatesPinnedForOthers(requester, host.Now))
        {
            // Undo commands let the joining member compute the checkpoint from the snapshot.
            var suffix = Checkpoints.GetSuffix(checkpoint.Revision, lastIncluded.Value, host.Log);
            if (suffix?.WithUndo(createCore(), items, checkpoint.Items) is { } suffixWithUndo)
                return suffixWithUndo;
        }

        return null;
    }

    /// <summary>
    /// Plans the installation of a fetched snapshot, including any merge. <paramref name="forkUpperBound"/> is the leader's upper bound on the fork
    /// point.
    /// </summary>
    public PendingSnapshotInstall PrepareInstallation(
        ISyncHost host, Tree<StoredItem> items, SnapshotOffer offer, UniqueId? remoteLineage, LogCursor? forkUpperBound)
    {
        // Find the last shared entry: exactly from the two logs' terms if possible, and otherwise by estimate.
        if (host.HasHadRustPeer)
            Estimator.OnSnapshotFetched(offer, CausalHistory, createCore());
        var remoteHistory = offer.CausalHistory;
        var forkFromTerms = FindForkPoint(host, remoteHistory, remoteLineage);
        var (lastSharedEntry, isExact) = forkFromTerms is null || host.HasHadRustPeer
            ? Estimator.Estimate(host, CausalHistory, remoteHistory, forkFromTerms, forkUpperBound)
            : (forkFromTerms, true);

        // rollbackIndex is null if the snapshot is not known to roll back any local entry. The whole committed log then counts as shared.
        var rollbackIndex = host.FindLastSurvivingEntry(offer.LastIncluded, remoteLineage, lastSharedEntry)?.Index;
        var fork = rollbackIndex ?? host.Committed.Index;

        // A joining member keeps the whole suffix, whose undo commands roll the snapshot back to this member's first checkpoint.
        var inheritsCheckpoint = host.Committed.Index.IsZero && offer.Suffix?.UndoCommands is not null;
        var suffix = inheritsCheckpoint ? offer.Suffix : offer.Suffix?.SliceAfter(fork.Value);

        // Create a merge for the rolled-back entries, and for the changes that an unfinished merge still holds.
        Merge? merge = null;
        if (rollbackIndex is not null || ActiveMerge is not null)
        {
            // The remote history can tell which local entries the winning log has merged, but only if term and index identify each entry.
            var comparableHistory = Estimator.AreEntriesUnique(host, CausalHistory, fork.Next) ? remoteHistory : null;
            var scope = new MergeScope(CausalHistory, host.LineageToSend, comparableHistory, remoteLineage, fork, ActiveMerge?.Scope)
            {
                HasRustMembers = host.HasHadRustPeer,
            };
            var localRanges = Checkpoints.GetRetainedRanges(fork.Value, host.Log, _state);
            var replay = new MergeReplay(createCore(), scope, localRanges, remoteSuffix: suffix ?? offer.Suffix);
            merge = Merge.Create(createCore(), localPeer, scope, replay);
            merge.Report.HasAllChanges = isExact || rollbackIndex is null;
            if (merge is KeyedMerge keyedMerge && fork < _lastValueMerge.SnapshotIndex)
                keyedMerge.SupersededValues.UnionWith(_lastValueMerge.Superseded);
        }

        var mergeSteps = merge?.ComputeChanges(_state, items, ActiveMerge);
        return new PendingSnapshotInstall(items, mergeSteps ?? [])
        {
            CausalHistory = remoteHistory ?? ForkEstimator.InferRustLeaderHistory(host, CausalHistory, forkUpperBound, offer.LastIncluded),
            ForkUpperBound = lastSharedEntry,

            // Without a suffix from the leader, an empty one records the fork point, unless that point is only an estimate.
            ConfirmedSuffix = suffix ?? (isExact ? new LogSuffix(fork.Value, []) : null),
            Merge = merge,
        };
    }

    /// <summary>Drops the checkpoints after the fork point or, on a joining member, stores the checkpoint that the leader has sent.</summary>
    public void OnSnapshotInstalling(ISyncHost host, LogCursor lastIncluded, PendingSnapshotInstall installation)
    {
        Invariant.Always(installation.Merge is not null || ActiveMerge is null, "a snapshot does not discard a merge in progress");
        Estimator.OnLogReplaced(lastIncluded, isSameHistory: installation.Merge is null && !host.Committed.Index.IsZero);
        if (installation.ConfirmedSuffix is { UndoCommands: not null } suffix)
            Checkpoints.OnJoined(suffix.RebuildStateAtFork(createCore(), installation.Items), suffix, localPeer, host.Now);
        else
            Checkpoints.OnLogReplaced(installation.ConfirmedSuffix, host.Log, host.Now);
    }

    /// <summary>Records an installed snapshot, and starts its merge. Returns the state that readers see.</summary>
    public CollectionState OnSnapshotInstalled(CollectionState state, LogCursor lastIncluded, PendingSnapshotInstall installation)
    {
        CausalHistory = installation.CausalHistory?.ExtendTo(lastIncluded) ?? CausalHistory.FromFirstEntry(lastIncluded);
        Observer?.OnInstalled(lastIncluded, state.Items, installation.Merge);
        IsLastMergeComplete = installation.Merge?.Report is { IsComplete: true, UnmergeableVecState: null };
        if (installation.Merge is ValueMerge { SupersededValues: var values })
            _lastValueMerge = (values.Count <= MaxSupersededValues ? values : [], lastIncluded.Index);
        if (installation.Merge is { } merge)
        {
            Invariant.Always(merge.Scope.LastIndex == _state.Revision, "a merge has compared every entry that is rolled back");
            ActiveMerge?.SupersedeBy(merge);
            _merge = merge;
            startMerge(merge);
        }

        return SetState(state);
    }

    private CollectionState SetState(CollectionState state)
    {
        _state = state;
        _merge = ActiveMerge; // releases a finished merge
        return _merge is KeyedMerge merge ? merge.GetPreview(state.Revision) : state;
    }
}

/// <summary>
/// Observes the commands and snapshots that a replica applies, so that the simulation can check them against its reference model.
/// </summary>
internal interface IHistoryObserver
{
    void OnApplied(LogCursor entry, byte[] command, MergeMarker? marker, CollectionCore core);

    void OnInstalled(LogCursor lastIncluded, Tree<StoredItem> items, Merge? merge);
}
