using System.IO.Hashing;
using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>The merge of a sequence, whose elements have no keys: those that were put behind all others are put there again.</summary>
internal sealed class ElementMerge(CollectionCore rules, PeerId self, MergeScope scope) : Merge(rules, self, scope)
{
    private readonly List<StoredItem> _elements = [];

    // How many of them are still to be written, for each content. Of equal ones those are the last.
    private readonly Dictionary<UInt128, int> _missing = [];
    private readonly Dictionary<UInt128, int> _arrived = [];
    private int _first;
    private int _length;
    private bool _isTakenOver;

    /// <inheritdoc/>
    public override bool HasWork => _missing.Count > 0;

    /// <inheritdoc/>
    public override IEnumerable<int> Compare(Replay replay, CollectionState own, Tree<StoredItem> theirs, Merge? unfinished)
    {
        var (old, mine) = (replay.Base, own.Items);
        _length = theirs.Count;
        _elements.AddRange((unfinished as ElementMerge)?.Left() ?? []);
        var appended = FirstDifference(old, mine);
        if (appended < old.Count || FirstDifference(replay.AtParting, old) < replay.AtParting.Count)
            Report.Rearranged = own;
        foreach (var (position, isNew) in Tail(old, mine))
        {
            appended = isNew ? appended : position + 1;
            yield return 1;
        }

        foreach (var element in mine.Range(appended, mine.Count - appended))
            _elements.Add(element);
        foreach (var element in _elements)
        {
            Count(_missing, element);
            yield return 1;
        }

        Report.Merged = _elements.Count + Math.Max(0, old.Count - replay.AtParting.Count);
        foreach (var (position, isNew) in Scope.MayBeBegun && HasWork ? Tail(old, theirs) : [])
        {
            if (isNew)
                Arrive(theirs[position]);
            yield return 1;
        }
    }

    /// <inheritdoc/>
    public override void OnCommand(byte[] command, LogCursor entry, Tree<StoredItem> items)
    {
        if ((IsShared || IsOwnTurn) && command[0] == (byte)VecCore.Command.PushBackMany && MayBeMerging(command))
        {
            foreach (var element in items.Range(_length, items.Count - _length))
                Arrive(element);
        }

        _length = items.Count;
    }

    /// <inheritdoc/>
    protected override void OnTakeover() => _isTakenOver = true;

    /// <inheritdoc/>
    protected override List<byte[]> NextPortion()
    {
        // One round through the log first: it brings what the last writer has sent, or a takeover that was made at the same time.
        if (_isTakenOver)
        {
            _isTakenOver = false;
            return [Announce([])];
        }

        while (_first < _elements.Count && TryTake(_arrived, _elements[_first]))
            _first++;
        var (portion, bytes) = (new List<StoredItem>(), 0L);
        for (var i = _first; i < _elements.Count && portion.Count < PortionCount && bytes < PortionBytes; i++)
        {
            // What has arrived out of turn is passed over once those before it are written.
            if (_arrived.ContainsKey(HashOf(_elements[i])))
                break;
            portion.Add(_elements[i]);
            bytes += _elements[i].Bytes.Length;
        }

        var command = CommandWriter.EncodeMany((uint)VecCore.Command.PushBackMany, portion, static (ref w, element) => w.Part(element, 0));
        return portion.Count > 0 ? [MergeMarker.Sign(command)] : [];
    }

    private static int FirstDifference(Tree<StoredItem> old, Tree<StoredItem> now) =>
        TreeDifference.FirstBetween(old, now, StoredItem.AreSame) ?? now.Count;

    /// <summary>The positions from the first difference on, and whether the element there is one that was not in the old sequence.</summary>
    private static IEnumerable<(int Position, bool IsNew)> Tail(Tree<StoredItem> old, Tree<StoredItem> now)
    {
        var position = FirstDifference(old, now);
        var known = new Dictionary<UInt128, int>();
        foreach (var element in old.Range(position, old.Count - position))
            Count(known, element);
        foreach (var element in now.Range(position, now.Count - position))
            yield return (position++, !TryTake(known, element));
    }

    private static UInt128 HashOf(StoredItem element) => XxHash128.HashToUInt128(element.Bytes);

    private static void Count(Dictionary<UInt128, int> counts, StoredItem element) =>
        CollectionsMarshal.GetValueRefOrAddDefault(counts, HashOf(element), out _)++;

    private static bool TryTake(Dictionary<UInt128, int> counts, StoredItem element)
    {
        var hash = HashOf(element);
        if (!counts.Remove(hash, out var count))
            return false;
        if (count > 1)
            counts[hash] = count - 1;
        return true;
    }

    private void Arrive(StoredItem element)
    {
        if (!TryTake(_missing, element))
            return;
        Count(_arrived, element);
        OnProgress();
    }

    private IEnumerable<StoredItem> Left()
    {
        var arrived = new Dictionary<UInt128, int>(_arrived);
        return _elements.Skip(_first).Where(element => !TryTake(arrived, element));
    }
}
