using System.IO.Hashing;
using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Merges a <c>Vec</c> after a network partition, by appending the elements from the rolled-back local log to the winning (remote) log.
/// Appends are not idempotent, so only one member at a time may act as the proposer, which submits the appends. Members claim that role
/// with <see cref="MergeMarker"/> log entries. The scope says which entries need merging, and the replay rebuilds past states of both logs.
/// Iterators of <c>int</c> yield the cost of each step, so that the work can run in slices.
/// </summary>
internal sealed class SequenceMerge(CollectionCore core, PeerId localPeer, MergeScope scope, MergeReplay replay) : Merge(core, localPeer, scope, replay)
{
    private readonly Queue<StoredItem> _elements = new();

    // Element counts by content hash. Among equal elements, the earliest are treated as committed.
    private readonly Dictionary<UInt128, int> _pendingCounts = [];
    private readonly Dictionary<UInt128, int> _committedCounts = [];
    private bool _needsBarrier;

    // Whether a member that was proposing these elements has been replaced. Its last batch may still be committed later, even while a
    // member from another side of the partition is the proposer.
    private bool _mayReceiveLateBatch;

    public override bool HasPendingChanges => _pendingCounts.Count > 0;

    public override void OnMarker(MergeMarker marker, VersionVector mergedEntries)
    {
        _needsBarrier |= marker.Kind == MergeMarkerKind.Takeover;
        _mayReceiveLateBatch |= marker.Kind == MergeMarkerKind.Takeover && (MayOverlapOtherProposer || IsProposer);
        base.OnMarker(marker, mergedEntries);
    }

    protected override IEnumerable<int> FindChanges(CollectionState local, Merge? unfinishedMerge)
    {
        foreach (var cost in Replay.ReplayLocalLog().TakeWhile(entry => entry.Id.Index <= Scope.BaseIndex).Select(static entry => entry.ReplayCost).Concat(DetectActiveProposer()))
            yield return cost;
        var baseItems = Replay.BaseItems; // the list at the fork point, plus any local entries that are already merged
        var firstAppendedIndex = FindFirstDifference(baseItems, local.Items);
        // Only appends can be merged. Report the local state if existing elements were changed or removed.
        if (firstAppendedIndex < baseItems.Count || FindFirstDifference(Replay.ForkItems, baseItems) < Replay.ForkItems.Count)
            Report.UnmergeableVecState = local;
        foreach (var (position, isNew) in EnumerateTail(baseItems, local.Items))
        {
            firstAppendedIndex = isNew ? firstAppendedIndex : position + 1;
            yield return 1;
        }

        // Take over the elements of an earlier, unfinished merge, unless the remote log already has that merge's entries.
        var inheritedElements = unfinishedMerge is SequenceMerge earlierMerge && !Scope.RemoteEntries.Covers(earlierMerge.Scope.MissingEntries) ? earlierMerge.GetUncommittedElements() : [];
        foreach (var element in inheritedElements.Concat(Enumerable.Range(firstAppendedIndex, local.Items.Count - firstAppendedIndex).Select(i => local.Items[i])))
        {
            _elements.Enqueue(element);
            IncrementCount(_pendingCounts, element);
            yield return 1;
        }

        Report.MergedCount = _elements.Count + Math.Max(0, baseItems.Count - Replay.ForkItems.Count);
        foreach (var (position, isNew) in Scope.MayOverlapOtherMerge && HasPendingChanges ? EnumerateTail(baseItems, CommittedItems) : [])
        {
            if (isNew)
                OnAppended(CommittedItems[position]);
            yield return 1;
        }
    }

    protected override void OnCommitted(AppliedEntry entry, bool mayBeFromMerge)
    {
        if (!mayBeFromMerge || !(MayOverlapOtherProposer || IsProposer || _mayReceiveLateBatch) || entry.Command[0] != (byte)VecCore.Command.PushBackMany)
            return;
        foreach (var element in entry.After.GetRange(entry.Before.Count, entry.After.Count - entry.Before.Count))
            OnAppended(element);
    }

    protected override List<byte[]> BuildNextBatch()
    {
        // After a takeover, first commit an empty marker as a barrier. Once it is applied, this member has seen the previous proposer's
        // last batch and any competing takeover.
        if (_needsBarrier)
        {
            _needsBarrier = false;
            return [EncodeVersionsMarker([])];
        }

        while (_elements.TryPeek(out var first) && TryDecrementCount(_committedCounts, first))
            _elements.Dequeue();

        // A batch stops at an element that was committed out of order. The next batch skips it.
        var batch = new List<StoredItem>();
        var bytes = 0L;
        foreach (var element in _elements.Take(MaxBatchCount).TakeWhile(element => bytes < MaxBatchBytes && !_committedCounts.ContainsKey(HashElement(element))))
        {
            batch.Add(element);
            bytes += element.Bytes.Length;
        }

        var command = CommandWriter.EncodeMany((uint)VecCore.Command.PushBackMany, batch, static (ref w, element) => w.WritePart(element, 0));
        return batch.Count > 0 ? [MergeMarker.AppendMergeTag(command)] : [];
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
                MergeMarkerKind.Claim => claim ?? entry.Marker,
                MergeMarkerKind.Takeover => entry.Marker,
                MergeMarkerKind.Done when entry.Marker.Sender == claim?.Sender => null,
                _ => claim,
            };
            yield return entry.ReplayCost;
        }

        if (claim is not null && claim.Sender != LocalPeer)
            OnMarker(claim with { Kind = MergeMarkerKind.Claim }, new());
    }

    private void OnAppended(StoredItem element)
    {
        if (!TryDecrementCount(_pendingCounts, element))
            return;
        IncrementCount(_committedCounts, element);
        PostponeTakeover();
    }

    private IEnumerable<StoredItem> GetUncommittedElements()
    {
        var committedCounts = new Dictionary<UInt128, int>(_committedCounts);
        return _elements.Where(element => !TryDecrementCount(committedCounts, element));
    }
}
