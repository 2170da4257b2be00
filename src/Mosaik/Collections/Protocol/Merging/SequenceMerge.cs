using System.IO.Hashing;
using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Merges a <c>Vec</c> after a network partition, by appending the elements from the rolled-back local log to the winning log. Appends are
/// not idempotent, so only one member at a time may act as the proposer, which submits the appends.
/// </summary>
internal sealed class SequenceMerge(CollectionCore core, PeerId self, MergeScope scope, Replay replay) : Merge(core, self, scope, replay)
{
    private readonly Queue<StoredItem> _elements = new();

    // Element counts by content hash. Among equal elements, the earliest are treated as committed.
    private readonly Dictionary<UInt128, int> _pending = [];
    private readonly Dictionary<UInt128, int> _committed = [];
    private bool _needsBarrier;

    // Whether a member that was proposing these elements has been replaced. Its last batch may still be committed later, even while a
    // member from another side of the partition is the proposer.
    private bool _mayArriveLate;

    public override bool HasWork => _pending.Count > 0;

    public override void OnMarker(MergeMarker marker, VersionVector merged)
    {
        _needsBarrier |= marker.Kind == MergeMarkerKind.Takeover;
        _mayArriveLate |= marker.Kind == MergeMarkerKind.Takeover && (MayOverlapOtherProposer || IsProposer);
        base.OnMarker(marker, merged);
    }

    protected override IEnumerable<int> FindChanges(CollectionState local, Merge? unfinished)
    {
        foreach (var steps in Replay.Local().TakeWhile(entry => entry.Id.Index <= Scope.BaseIndex).Select(static entry => entry.Steps).Concat(FindProposer()))
            yield return steps;
        var old = Replay.Base;
        var appended = FirstDifference(old, local.Items);
        if (appended < old.Count || FirstDifference(Replay.AtFork, old) < Replay.AtFork.Count)
            Report.Rearranged = local;
        foreach (var (position, isNew) in Tail(old, local.Items))
        {
            appended = isNew ? appended : position + 1;
            yield return 1;
        }

        var inherited = unfinished is SequenceMerge earlier && !Scope.RemoteSeen.Covers(earlier.Scope.Missing) ? earlier.Remaining() : [];
        foreach (var element in inherited.Concat(Enumerable.Range(appended, local.Items.Count - appended).Select(i => local.Items[i])))
        {
            _elements.Enqueue(element);
            Add(_pending, element);
            yield return 1;
        }

        Report.Merged = _elements.Count + Math.Max(0, old.Count - Replay.AtFork.Count);
        foreach (var (position, isNew) in Scope.MayOverlap && HasWork ? Tail(old, Committed) : [])
        {
            if (isNew)
                OnAppended(Committed[position]);
            yield return 1;
        }
    }

    protected override void OnCommitted(AppliedEntry entry, bool mayBeFromMerge)
    {
        if (!mayBeFromMerge || !(MayOverlapOtherProposer || IsProposer || _mayArriveLate) || entry.Command[0] != (byte)VecCore.Command.PushBackMany)
            return;
        foreach (var element in entry.After.Range(entry.Before.Count, entry.After.Count - entry.Before.Count))
            OnAppended(element);
    }

    protected override List<byte[]> NextBatch()
    {
        // After a takeover, first commit an empty marker as a barrier. Once it is applied, this member has seen the previous proposer's
        // last batch and any competing takeover.
        if (_needsBarrier)
        {
            _needsBarrier = false;
            return [EncodeVersionsMarker([])];
        }

        while (_elements.TryPeek(out var first) && TryRemove(_committed, first))
            _elements.Dequeue();

        // A batch stops at an element that was committed out of order. The next batch skips it.
        var batch = new List<StoredItem>();
        var bytes = 0L;
        foreach (var element in _elements.Take(MaxBatchCount).TakeWhile(element => bytes < MaxBatchBytes && !_committed.ContainsKey(HashOf(element))))
        {
            batch.Add(element);
            bytes += element.Bytes.Length;
        }

        var command = CommandWriter.EncodeMany((uint)VecCore.Command.PushBackMany, batch, static (ref w, element) => w.Part(element, 0));
        return batch.Count > 0 ? [MergeMarker.Tag(command)] : [];
    }

    private static int FirstDifference(Tree<StoredItem> old, Tree<StoredItem> current) =>
        TreeDifference.FirstBetween(old, current, StoredItem.AreSame) ?? current.Count;

    /// <summary>
    /// Enumerates the positions in <paramref name="current"/> from its first difference on, and whether the element at each position is
    /// absent from <paramref name="old"/>.
    /// </summary>
    private static IEnumerable<(int Position, bool IsNew)> Tail(Tree<StoredItem> old, Tree<StoredItem> current)
    {
        var position = FirstDifference(old, current);
        var known = new Dictionary<UInt128, int>();
        foreach (var element in old.Range(position, old.Count - position))
            Add(known, element);
        foreach (var element in current.Range(position, current.Count - position))
            yield return (position++, !TryRemove(known, element));
    }

    private static UInt128 HashOf(StoredItem element) => XxHash128.HashToUInt128(element.Bytes);

    private static void Add(Dictionary<UInt128, int> multiset, StoredItem element) =>
        CollectionsMarshal.GetValueRefOrAddDefault(multiset, HashOf(element), out _)++;

    private static bool TryRemove(Dictionary<UInt128, int> multiset, StoredItem element)
    {
        var hash = HashOf(element);
        if (multiset.Remove(hash, out var count) && count > 1)
            multiset[hash] = count - 1;
        return count > 0;
    }

    /// <summary>
    /// Checks whether the remote log already has an active proposer. Without this check, this member would believe that its own claim had
    /// won, although the other members ignore that claim.
    /// </summary>
    private IEnumerable<int> FindProposer()
    {
        MergeMarker? claim = null;
        foreach (var entry in Replay.Remote())
        {
            claim = entry.Marker?.Kind switch
            {
                MergeMarkerKind.Claim => claim ?? entry.Marker,
                MergeMarkerKind.Takeover => entry.Marker,
                MergeMarkerKind.Done when entry.Marker.Member == claim?.Member => null,
                _ => claim,
            };
            yield return entry.Steps;
        }

        if (claim is not null && claim.Member != Self)
            OnMarker(claim with { Kind = MergeMarkerKind.Claim }, new());
    }

    private void OnAppended(StoredItem element)
    {
        if (!TryRemove(_pending, element))
            return;
        Add(_committed, element);
        PostponeTakeover();
    }

    private IEnumerable<StoredItem> Remaining()
    {
        var committed = new Dictionary<UInt128, int>(_committed);
        return _elements.Where(element => !TryRemove(committed, element));
    }
}
