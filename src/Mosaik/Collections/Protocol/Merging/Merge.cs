using Mosaik.Collections.Persistent;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>Holds the rolled-back changes of this member, and proposes them as ordinary commands until the winning log contains them.</summary>
/// <remarks>
/// Every member of the losing side has a merge. The members elect one proposer through <see cref="MergeMarker"/>s: the first claim in the log
/// wins. The others drop their changes as they see them committed, and take over if the proposer stalls.
/// </remarks>
internal abstract class Merge(CollectionCore core, PeerId self, MergeScope scope, Replay replay)
{
    /// <summary>The most commands or elements in one proposal, so that the application's writes can interleave with a large merge.</summary>
    public const int MaxBatchCount = 1024;

    protected const int MaxBatchBytes = 256 * 1024;

    /// <summary>Longer than the timeout of a forwarded proposal.</summary>
    private static readonly TimeSpan TakeoverTimeout = TimeSpan.FromSeconds(3);

    private bool _isClaimed = scope.IsClaimed;
    private PeerId? _proposer;
    private TimeSpan? _takeoverAt;
    private bool _isInDoubt;
    private bool _hasProposedDone;

    public MergeScope Scope => scope;

    public MergeReport Report { get; private set; } = new();

    public bool IsFinished { get; private set; }

    public Replay Replay => replay;

    /// <summary>Whether some changes are not committed yet.</summary>
    public abstract bool HasWork { get; }

    protected CollectionCore Core => core;

    protected PeerId Self => self;

    /// <summary>The current state of the winning log.</summary>
    protected Tree<StoredItem> Committed { get; private set; }

    /// <summary>Whether another proposer may bring the same changes as this member, or earlier changes from the same log.</summary>
    protected bool IsShared { get; private set; } = scope.MayOverlap;

    protected bool IsProposer => _proposer == self;

    /// <summary>Selects the algorithm. The merge takes ownership of the core.</summary>
    public static Merge Create(CollectionCore core, PeerId self, MergeScope scope, Replay replay) =>
        core is VecCore ? new SequenceMerge(core, self, scope, replay)
        : scope.HasEntryIds ? new VersionedMerge(core, self, scope, replay)
        : new ValueMerge(core, self, scope, replay);

    /// <summary>Determines the changes to propose, including those of an unfinished merge into the local log. Yields the cost of each step.</summary>
    public IEnumerable<int> Compare(CollectionState local, Tree<StoredItem> remote, Merge? unfinished)
    {
        Committed = remote;
        foreach (var steps in FindChanges(local, unfinished))
            yield return steps;
        Report.HasAllChanges &= replay.IsBaseExact;

        // Entries without a net change still need a done marker, or a member that has only the first of them would merge those.
        IsFinished = !HasWork && scope.Missing.IsEmpty;
    }

    /// <summary>Handles a committed command of the winning log. A Rust leader strips the tags of commands.</summary>
    public void OnCommand(byte[] command, LogCursor cursor, Tree<StoredItem> items, bool isLedByRust)
    {
        var id = EntryId.Of(cursor.Term, cursor.Index.Value, scope.RemoteLineage);
        var entry = new AppliedEntry(id, command, Committed, items, MergeMarker.IsTagged(core, command), null);
        Committed = items;
        OnCommitted(entry, mayBeFromMerge: entry.IsTagged || isLedByRust);
    }

    /// <summary>Handles a committed marker. <paramref name="merged"/> lists all entries that the winning log has merged so far.</summary>
    public virtual void OnMarker(MergeMarker marker, VersionVector merged)
    {
        switch (marker.Kind)
        {
            case MergeMarkerKind.Versions when marker.Member == _proposer:
                PostponeTakeover();
                break;
            case MergeMarkerKind.Done:
                IsFinished |= DropMerged(merged) && (merged.Covers(scope.Missing) || (marker.Member == self && _hasProposedDone));
                if (_proposer is null || _proposer == marker.Member)
                    (_isClaimed, _proposer, IsShared) = (false, null, false);
                break;
            case MergeMarkerKind.Claim when !_isClaimed:
            case MergeMarkerKind.Takeover:
                (_isClaimed, _proposer) = (true, marker.Member);
                IsShared = !IsProposer && (scope.Missing.IsEmpty || marker.Entries.IsEmpty || marker.Entries.Overlaps(scope.Claim));
                PostponeTakeover();
                break;
        }
    }

    /// <summary>The commands to propose next, or none while another member is the proposer. The member's rank staggers takeovers.</summary>
    public List<byte[]> NextCommands(TimeSpan now, int rank)
    {
        if (!_isClaimed)
            return EncodeMarker(MergeMarkerKind.Claim, scope.Claim);
        if (!IsProposer)
        {
            _takeoverAt ??= now + TakeoverTimeout + TimeSpan.FromSeconds(rank);
            return now < _takeoverAt ? [] : EncodeMarker(MergeMarkerKind.Takeover, scope.Claim);
        }

        // The marker is a barrier: once it is applied, so is any part of the failed proposal that reached the log.
        if (_isInDoubt)
            return EncodeMarker(MergeMarkerKind.Takeover, scope.Claim);
        if (NextBatch() is { Count: > 0 } batch)
            return batch;
        Invariant.Always(!HasWork, "a merge is done only when no change is pending");
        _hasProposedDone = true;

        // A member that may have missed changes must not stop other members from merging them.
        return EncodeMarker(MergeMarkerKind.Done, Report.HasAllChanges ? scope.Missing : new());
    }

    /// <summary>Handles the outcome of the last proposal. A failed proposal may still be committed.</summary>
    public virtual void OnProposalEnded(bool isCommitted)
    {
        _isInDoubt = !isCommitted;
        PostponeTakeover();
    }

    /// <summary>Restarts the takeover timeout: on progress, and during an election, after which all members would otherwise take over at once.</summary>
    public void PostponeTakeover() => _takeoverAt = null;

    /// <summary>Discards the remaining changes, because a command exceeds the message size.</summary>
    public void Abandon() => (IsFinished, Report.HasAllChanges) = (true, false);

    /// <summary>Finishes this merge because the winning log was replaced in turn. The next merge reports for both.</summary>
    public void SupersedeBy(Merge next)
    {
        next.Report.Include(Report);
        (Report, IsFinished) = (new(), true);
    }

    protected abstract IEnumerable<int> FindChanges(CollectionState local, Merge? unfinished);

    protected abstract void OnCommitted(AppliedEntry entry, bool mayBeFromMerge);

    /// <summary>The commands for the next pending changes, or none if all are committed.</summary>
    protected abstract List<byte[]> NextBatch();

    /// <summary>Drops the changes that a done marker covers. Returns false if the merge must continue regardless of that marker.</summary>
    protected virtual bool DropMerged(VersionVector merged) => true;

    protected byte[] Announce(IReadOnlyList<KeyVersion> versions) => new MergeMarker(MergeMarkerKind.Versions, self, new()) { Versions = versions }.Encode(core);

    private List<byte[]> EncodeMarker(MergeMarkerKind kind, VersionVector entries) => [new MergeMarker(kind, self, entries).Encode(core)];
}
