using System.IO.Hashing;
using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Merges a replicated list (<c>Vec</c>) after a network partition. If the list was [a], the rolled-back local log made it [a, b], and the
/// winning remote log made it [a, c], this class appends b again, which gives [a, c, b].
/// </summary>
/// <remarks>
/// <para>Every member of the losing side runs this merge. The base class calls three steps: <see cref="FindChanges"/> queues the lost
/// elements, <see cref="BuildNextBatch"/> turns them into commands, and <see cref="OnCommitted"/> crosses off those that were committed.</para>
/// <para>Appends are not idempotent, so only one member at a time, the <i>proposer</i>, submits them. Members coordinate with <i>markers</i>,
/// log entries that change no data: Claim acquires the role, Takeover replaces a stalled proposer, and Done releases the role.</para>
/// </remarks>
internal sealed class SequenceMerge(CollectionCore core, PeerId localPeer, MergeScope scope, MergeReplay replay)
    : Merge(core, localPeer, scope, replay)
{
    // The lost elements, in order. Any member may append them, so a committed element can be recognized only by its content hash. It then
    // moves from the pending counts to the committed counts, and is dequeued when it reaches the front. The earliest of equal elements goes first.
    private readonly Queue<StoredItem> _lostElements = new();
    private readonly Dictionary<UInt128, int> _pendingCounts = [];
    private readonly Dictionary<UInt128, int> _committedCounts = [];
    private bool _needsBarrier; // see BuildNextBatch

    // Whether a member that was proposing these elements has been replaced. Its last batch may still be committed later, even while a
    // member from another side of the partition is the proposer.
    private bool _mayReceiveLateBatch;

    public override bool HasPendingChanges => _pendingCounts.Count > 0;

    // Whether the proposer is this member, or a member that may have lost the same elements.
    private bool MayProposerHaveLostElements => MayOverlapOtherProposer || IsProposer;

    public override void OnMarker(MergeMarker marker, VersionVector mergedEntries)
    {
        if (marker.Kind == MergeMarkerKind.Takeover)
        {
            _needsBarrier = true;
            _mayReceiveLateBatch |= MayProposerHaveLostElements;
        }

        base.OnMarker(marker, mergedEntries);
    }

    /// <summary>Queues the lost elements. Yields the cost of each step, so that the caller can pause the work between steps.</summary>
    protected override IEnumerable<int> FindChanges(CollectionState local, Merge? unfinishedMerge)
    {
        // Replaying the local log yields two past states of the list. ForkItems is the list at the point where the logs diverged. BaseItems
        // also includes the local entries that another member has already merged.
        foreach (var entry in Replay.ReplayLocalLog().TakeWhile(entry => entry.Id.Index <= Scope.BaseIndex))
            yield return entry.ReplayCost;
        foreach (var cost in DetectActiveProposer())
            yield return cost;
        var baseItems = Replay.BaseItems;

        // Only appends can be merged. If existing elements were changed or removed, hand the local list to the application in the report.
        var firstAppendedIndex = FindFirstDifference(baseItems, local.Items);
        if (firstAppendedIndex < baseItems.Count || FindFirstDifference(Replay.ForkItems, baseItems) < Replay.ForkItems.Count)
            Report.UnmergeableVecState = local;

        // The appended elements are those after the last element that the base also has.
        foreach (var (position, isNew) in EnumerateTail(baseItems, local.Items))
        {
            if (!isNew)
                firstAppendedIndex = position + 1;
            yield return 1;
        }

        // Queue them behind the elements of an earlier, unfinished merge, unless the remote log already has that merge's entries.
        var elements = Enumerable.Range(firstAppendedIndex, local.Items.Count - firstAppendedIndex).Select(i => local.Items[i]);
        if (unfinishedMerge is SequenceMerge earlierMerge && !Scope.RemoteEntries.Covers(earlierMerge.Scope.MissingEntries))
            elements = earlierMerge.GetUncommittedElements().Concat(elements);
        foreach (var element in elements)
        {
            _lostElements.Enqueue(element);
            IncrementCount(_pendingCounts, element);
            yield return 1;
        }

        // The report also counts the elements that another member has already merged.
        Report.MergedCount = _lostElements.Count + Math.Max(0, baseItems.Count - Replay.ForkItems.Count);
        if (!Scope.MayOverlapOtherMerge || !HasPendingChanges)
            yield break;

        // Cross off the elements that another merge has already appended to the remote list.
        foreach (var (position, isNew) in EnumerateTail(baseItems, CommittedItems))
        {
            if (isNew)
                CrossOff(CommittedItems[position]);
            yield return 1;
        }
    }

    protected override void OnCommitted(AppliedEntry entry, bool mayBeFromMerge)
    {
        // Ignore other appends. An equal element that the application appends is a new element, not one of the lost ones.
        var mayAppendLostElements = MayProposerHaveLostElements || _mayReceiveLateBatch;
        if (!mayBeFromMerge || !mayAppendLostElements || entry.Command[0] != (byte)VecCore.Command.PushBackMany)
            return;
        foreach (var element in entry.After.GetRange(entry.Before.Count, entry.After.Count - entry.Before.Count))
            CrossOff(element);
    }

    protected override List<byte[]> BuildNextBatch()
    {
        // After a takeover, first commit an empty marker as a barrier. Once it is applied, this member has seen the previous proposer's
        // last batch and any competing takeover.
        if (_needsBarrier)
        {
            _needsBarrier = false;
            return [EncodeVersionsMarker([])]; // with no key versions to record, this marker is a no-op
        }

        while (_lostElements.TryPeek(out var first) && TryDecrementCount(_committedCounts, first))
            _lostElements.Dequeue();

        // A batch stops at an element that was committed out of order. The next batch skips it.
        var batch = new List<StoredItem>();
        var bytes = 0L;
        foreach (var element in _lostElements.Take(MaxBatchCount))
        {
            if (bytes >= MaxBatchBytes || _committedCounts.ContainsKey(HashElement(element)))
                break;
            batch.Add(element);
            bytes += element.Bytes.Length;
        }

        var command = CommandWriter.EncodeMany((uint)VecCore.Command.PushBackMany, batch, static (ref w, element) => w.WritePart(element, 0));
        return batch.Count > 0 ? [MergeMarker.AppendMergeTag(command)] : []; // the tag distinguishes it from the application's appends
    }

    private static int FindFirstDifference(Tree<StoredItem> baseItems, Tree<StoredItem> currentItems) =>
        TreeDifference.FindFirstDifference(baseItems, currentItems, StoredItem.AreEqual) ?? currentItems.Count;

    /// <summary>
    /// Enumerates the positions in <paramref name="currentItems"/> from its first difference on, and whether the element at each position is
    /// absent from <paramref name="baseItems"/>.
    /// </summary>
    private static IEnumerable<(int Position, bool IsNew)> EnumerateTail(Tree<StoredItem> baseItems, Tree<StoredItem> currentItems)
    {
        var position = FindFirstDifference(baseItems, currentItems);
        var baseCounts = new Dictionary<UInt128, int>();
        foreach (var element in baseItems.GetRange(position, baseItems.Count - position))
            IncrementCount(baseCounts, element);
        foreach (var element in currentItems.GetRange(position, currentItems.Count - position))
            yield return (position++, !TryDecrementCount(baseCounts, element));
    }

    private static UInt128 HashElement(StoredItem element) => XxHash128.HashToUInt128(element.Bytes);

    private static void IncrementCount(Dictionary<UInt128, int> multiset, StoredItem element) =>
        CollectionsMarshal.GetValueRefOrAddDefault(multiset, HashElement(element), out _)++;

    private static bool TryDecrementCount(Dictionary<UInt128, int> multiset, StoredItem element)
    {
        var hash = HashElement(element);
        if (multiset.Remove(hash, out var count) && count > 1)
            multiset[hash] = count - 1;
        return count > 0;
    }

    /// <summary>
    /// Checks whether the remote log already has an active proposer. Without this check, this member would believe that its own claim had
    /// won, although the other members ignore that claim.
    /// </summary>
    private IEnumerable<int> DetectActiveProposer()
    {
        MergeMarker? claim = null;
        foreach (var entry in Replay.ReplayRemoteLog())
        {
            claim = entry.Marker?.Kind switch
            {
                MergeMarkerKind.Claim => claim ?? entry.Marker, // the first claim wins
                MergeMarkerKind.Takeover => entry.Marker,
                MergeMarkerKind.Done when entry.Marker.Sender == claim?.Sender => null,
                _ => claim,
            };
            yield return entry.ReplayCost;
        }

        if (claim is not null && claim.Sender != LocalPeer)
            OnMarker(claim with { Kind = MergeMarkerKind.Claim }, mergedEntries: new());
    }

    private void CrossOff(StoredItem element)
    {
        if (!TryDecrementCount(_pendingCounts, element))
            return;
        IncrementCount(_committedCounts, element);
        PostponeTakeover(); // the proposer is making progress
    }

    private IEnumerable<StoredItem> GetUncommittedElements()
    {
        var committedCounts = new Dictionary<UInt128, int>(_committedCounts);
        return _lostElements.Where(element => !TryDecrementCount(committedCounts, element));
    }
}
