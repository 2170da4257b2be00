using Mosaik.Collections.Persistent;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Holds the local changes that were rolled back when the other side's log won after a network partition. It proposes those changes as
/// ordinary commands until the winning log contains them.
/// </summary>
/// <remarks>
/// <para>Every member of the losing side creates a merge, but only one member, the <i>proposer</i>, proposes the changes. The members
/// coordinate through <i>markers</i>, log entries that change no data:</para>
/// <list type="number">
/// <item>While there is no proposer, each member appends a Claim marker. The sender of the first one becomes the proposer.</item>
/// <item>The proposer proposes the changes in batches. Except in a list, a Versions marker precedes each batch.</item>
/// <item>The other members drop their changes as they see them committed. They replace a stalled proposer with a Takeover marker.</item>
/// <item>The proposer appends a Done marker.</item>
/// </list>
/// <para>Subclasses compute the changes. "Local" refers to the rolled-back log, and "remote" to the winning log.</para>
/// </remarks>
/// <param name="core">A private instance of the collection's state machine.</param>
/// <param name="localPeer">This member.</param>
/// <param name="scope">
/// The log entries to merge. <c>MissingEntries</c> are the local entries that the winning log lacks. <c>EntriesToClaim</c> also includes
/// entries that were only partly merged into the local log. Both are empty unless term and index identify an entry (<c>HasEntryIds</c>).
/// </param>
/// <param name="replay">Rebuilds past states of both logs.</param>
internal abstract class Merge(CollectionCore core, PeerId localPeer, MergeScope scope, MergeReplay replay)
{
    /// <summary>
    /// The maximum number of commands or elements in one proposal. The limit lets application writes interleave with a large merge.
    /// </summary>
    public const int MaxBatchCount = 1024;

    protected const int MaxBatchBytes = 256 * 1024;

    /// <summary>
    /// How long the proposer may stall before another member takes over. It exceeds the timeout of a proposal that is forwarded to the
    /// leader.
    /// </summary>
    private static readonly TimeSpan TakeoverTimeout = TimeSpan.FromSeconds(3);

    private bool _isClaimed = scope.IsClaimedByOtherMember; // whether there is a proposer, which may have started before this merge was created
    private PeerId? _proposer; // null if there is none, or if this member has not seen the proposer's marker
    private TimeSpan? _takeoverAt;
    private bool _isLastProposalInDoubt;
    private bool _hasProposedDone;

    public MergeScope Scope => scope;

    public MergeReport Report { get; private set; } = new();

    public bool IsFinished { get; private set; }

    public MergeReplay Replay => replay;

    public abstract bool HasPendingChanges { get; }

    protected CollectionCore Core => core;

    protected PeerId LocalPeer => localPeer;

    /// <summary>The current state of the winning log.</summary>
    protected Tree<StoredItem> CommittedItems { get; private set; }

    /// <summary>Whether another member may be proposing the same changes as this member, or earlier changes from the same log.</summary>
    protected bool MayOverlapOtherProposer { get; private set; } = scope.MayOverlapOtherMerge;

    protected bool IsProposer => _proposer == localPeer;

    /// <summary>
    /// Creates a merge with the algorithm that suits the collection and the logs. The merge takes ownership of <paramref name="core"/>.
    /// </summary>
    public static Merge Create(CollectionCore core, PeerId localPeer, MergeScope scope, MergeReplay replay) => core switch
    {
        VecCore => new SequenceMerge(core, localPeer, scope, replay), // a list
        _ when scope.HasEntryIds => new VersionedMerge(core, localPeer, scope, replay),
        _ => new ValueMerge(core, localPeer, scope, replay),
    };

    /// <summary>
    /// Determines the changes to propose, including any that an earlier, unfinished merge has left pending. Yields the cost of each step,
    /// so that the caller can run the work in slices.
    /// </summary>
    public IEnumerable<int> ComputeChanges(CollectionState local, Tree<StoredItem> remote, Merge? unfinishedMerge)
    {
        CommittedItems = remote;
        foreach (var cost in FindChanges(local, unfinishedMerge))
            yield return cost;
        Report.HasAllChanges &= replay.IsBaseExact; // false if the state from before the changes is no longer retained

        // The missing entries need a Done marker even if they cancel each other out. Otherwise, a member that has only the earlier entries
        // would merge them.
        IsFinished = !HasPendingChanges && scope.MissingEntries.IsEmpty;
    }

    /// <summary>
    /// Handles a committed command of the winning log. A tag byte normally identifies the commands of a merge. A leader that runs the Rust
    /// implementation strips that byte, so any of its commands may come from a merge.
    /// </summary>
    public void OnCommand(byte[] command, LogCursor cursor, Tree<StoredItem> items, bool isLedByRust)
    {
        var id = EntryId.Create(cursor.Term, cursor.Index.Value, scope.RemoteLineage); // the lineage tells separately bootstrapped logs apart
        var entry = new AppliedEntry(id, command, Before: CommittedItems, After: items, MergeMarker.HasMergeTag(core, command), Marker: null);
        CommittedItems = items;
        OnCommitted(entry, mayBeFromMerge: entry.IsMergeCommand || isLedByRust);
    }

    /// <summary>Handles a committed marker. <paramref name="mergedEntries"/> lists all entries that the winning log has merged so far.</summary>
    public virtual void OnMarker(MergeMarker marker, VersionVector mergedEntries)
    {
        switch (marker.Kind)
        {
            case MergeMarkerKind.Versions when marker.Sender == _proposer: // precedes a batch, so the proposer is making progress
                PostponeTakeover();
                break;
            case MergeMarkerKind.Done:
                OnDoneMarker(marker.Sender, mergedEntries);
                break;
            case MergeMarkerKind.Claim when !_isClaimed:
            case MergeMarkerKind.Takeover:
                _isClaimed = true;
                _proposer = marker.Sender;

                // Another proposer may be merging the same entries, unless both sets of entries are known and have no term in common.
                var areEntriesUnknown = scope.MissingEntries.IsEmpty || marker.Entries.IsEmpty;
                MayOverlapOtherProposer = !IsProposer && (areEntriesUnknown || marker.Entries.SharesTermWith(scope.EntriesToClaim));
                PostponeTakeover();
                break;
        }
    }

    /// <summary>
    /// Returns the commands to propose next, or an empty list while another member is the proposer. <paramref name="rank"/> is this
    /// member's position in peer id order, which staggers the members' takeover timeouts.
    /// </summary>
    public List<byte[]> GetNextCommands(TimeSpan now, int rank)
    {
        if (!_isClaimed)
            return EncodeMarker(MergeMarkerKind.Claim, scope.EntriesToClaim);
        if (!IsProposer)
        {
            _takeoverAt ??= now + TakeoverTimeout + TimeSpan.FromSeconds(rank);
            return now < _takeoverAt ? [] : EncodeMarker(MergeMarkerKind.Takeover, scope.EntriesToClaim);
        }

        // The last proposal failed, but may still commit. Use a marker as a barrier: once the marker is applied, every part of that
        // proposal that reached the log has been applied too.
        if (_isLastProposalInDoubt)
            return EncodeMarker(MergeMarkerKind.Takeover, scope.EntriesToClaim);
        if (BuildNextBatch() is { Count: > 0 } batch)
            return batch;
        Invariant.Always(!HasPendingChanges, "a merge is done only when no change is pending");
        _hasProposedDone = true;

        // If this member may have missed changes, it lists no entries as done, so that other members still merge them.
        return EncodeMarker(MergeMarkerKind.Done, Report.HasAllChanges ? scope.MissingEntries : new());
    }

    /// <summary>Handles the outcome of the last proposal. A failed proposal may still be committed.</summary>
    public virtual void OnProposalCompleted(bool isCommitted)
    {
        _isLastProposalInDoubt = !isCommitted;
        PostponeTakeover();
    }

    /// <summary>
    /// Restarts the takeover timeout. Called when the merge makes progress, and during an election, because all members would otherwise
    /// take over simultaneously after the election.
    /// </summary>
    public void PostponeTakeover() => _takeoverAt = null;

    /// <summary>Discards the remaining changes. Called when a command exceeds the message size limit.</summary>
    public void Abandon()
    {
        IsFinished = true;
        Report.HasAllChanges = false;
    }

    /// <summary>
    /// Stops this merge because the winning log has itself been replaced. The next merge's report includes this merge's results.
    /// </summary>
    public void SupersedeBy(Merge next)
    {
        next.Report.Include(Report);
        Report = new();
        IsFinished = true;
    }

    protected abstract IEnumerable<int> FindChanges(CollectionState local, Merge? unfinishedMerge);

    protected abstract void OnCommitted(AppliedEntry entry, bool mayBeFromMerge);

    /// <summary>Returns the commands for the next pending changes, or an empty list if all changes are committed.</summary>
    protected abstract List<byte[]> BuildNextBatch();

    /// <summary>Drops the changes that a done marker covers. Returns false if the merge must continue regardless of that marker.</summary>
    protected virtual bool DropMergedChanges(VersionVector mergedEntries) => true;

    protected byte[] EncodeVersionsMarker(IReadOnlyList<KeyVersion> versions) =>
        new MergeMarker(MergeMarkerKind.Versions, localPeer, Entries: new()) { Versions = versions }.Encode(core);

    private void OnDoneMarker(PeerId sender, VersionVector mergedEntries)
    {
        var mayFinish = DropMergedChanges(mergedEntries);
        var isOwnDoneMarker = sender == localPeer && _hasProposedDone;
        if (mayFinish && (mergedEntries.Covers(scope.MissingEntries) || isOwnDoneMarker))
            IsFinished = true;
        if (_proposer is not null && _proposer != sender)
            return;

        // The proposer has finished, so a member that still has changes may now claim the role.
        _isClaimed = false;
        _proposer = null;
        MayOverlapOtherProposer = false;
    }

    private List<byte[]> EncodeMarker(MergeMarkerKind kind, VersionVector entries) => [new MergeMarker(kind, localPeer, entries).Encode(core)];
}
