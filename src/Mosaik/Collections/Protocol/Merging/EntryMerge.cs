using Mosaik.Collections.Persistent;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>The merge of everything that is compared key by key; a single value is the only entry.</summary>
/// <remarks>
/// Its core holds the result in advance: the state, and the changes that are still to be written. Readers see that, so that their writes
/// do not vanish in between, and what is left to write is where it differs from the state.
/// </remarks>
internal sealed partial class EntryMerge(CollectionCore rules, PeerId self, MergeScope scope) : Merge(rules, self, scope)
{
    // Items that stand for their keys.
    private readonly Queue<StoredItem> _open = new();
    private readonly List<StoredItem> _sent = [];

    // Keys of which only the versions are to be told, and how many of them are on their way.
    private List<ulong> _unwritten = [];
    private int _unwrittenSent;

    // Keys for which the last marker has announced versions that this member is ahead of.
    private readonly HashSet<ulong> _behind = [];

    // Keys that users have changed since the merge began. Such a write is later than every change that any member merges.
    private readonly HashSet<ulong> _rewritten = [];

    // For commands that come without versions: the values that the history which has ended has overwritten, and those that users have since.
    private HashSet<UInt128> _superseded = [];
    private readonly HashSet<UInt128> _overwritten = [];
    private KeyVersions _versions = new(new());
    private Tree<StoredItem> _items;

    /// <inheritdoc/>
    public override bool HasWork => _open.Count + _sent.Count > 0;

    /// <inheritdoc/>
    public override IEnumerable<int> Compare(Replay replay, CollectionState own, Tree<StoredItem> theirs, Merge? unfinished)
    {
        var comparison = new Comparison(Rules, replay, Scope, Report);
        foreach (var steps in comparison.Run((unfinished?.Preview(own.Revision) ?? own).Items, theirs))
            yield return steps;
        (_items, _superseded, _versions, _unwritten) = (theirs, replay.Superseded, replay.Own, comparison.Unwritten);
        Rules.Load(theirs);

        // Removals first: they make room in a queue.
        foreach (var change in comparison.Writes.Where(static w => w.After is null).Concat(comparison.Writes.Where(static w => w.After is not null)))
        {
            Rules.Put(change.Either, change.After);
            _open.Enqueue(change.Either);
            yield return 1;
        }
    }

    /// <inheritdoc/>
    public override IEnumerable<int> HandOver(Replay next)
    {
        foreach (var steps in next.Inherit(_superseded))
            yield return steps;
        foreach (var name in _versions.Names)
        {
            next.Own.Add(name, _versions.KeyOf(name), _versions[name]);
            yield return 1;
        }
    }

    /// <inheritdoc/>
    public override CollectionState Preview(ulong revision) => Rules.Freeze(revision);

    /// <inheritdoc/>
    public override void OnCommand(byte[] command, LogCursor entry, Tree<StoredItem> items)
    {
        var write = new EntryName(Ancestry.NameOf(entry.Term, Scope.Lineage) ?? 0, entry.Index.Value);
        var isOfMerge = MergeMarker.IsSigned(Rules, command);
        if (!isOfMerge)
            YieldTo(command, write, items);
        foreach (var change in Rules.Changes(_items, items))
        {
            var (key, now, name) = (change.Either, change.After, KeyVersions.NameOf(Rules, change.Either));
            var wanted = Rules.Find(key);
            var (wasOpen, isWanted) = (!StoredItem.AreSame(change.Before, wanted), StoredItem.AreSame(now, wanted));
            _ahead.Remove(name);
            if (!isWanted && IsOutdated(name, key, now, command, isOfMerge) && Rules.CanReplace(now))
            {
                OnProgress();
                _open.Enqueue(key);
                _yielding.Add(name);
                continue;
            }

            _versions.OnChanged(name, key, write, isOfMerge);
            if (!isOfMerge)
                _rewritten.Add(name);
            if (isWanted)
            {
                OnProgress();
                continue;
            }

            // A user's write, and newer than anything that is merged; or that of a part which has come first.
            if (!isOfMerge)
                _overwritten.Add(Replay.HashOf(Rules, key, wanted));
            if (wasOpen)
                GiveWay(key, now);
            else
                Rules.Put(key, now);
        }

        _items = items;
    }

    /// <inheritdoc/>
    public override void OnCallEnded(bool isExecuted)
    {
        base.OnCallEnded(isExecuted);
        foreach (var key in isExecuted ? [] : _sent)
            _open.Enqueue(key);
        _sent.Clear();
        if (isExecuted)
            _unwritten.RemoveRange(_unwritten.Count - _unwrittenSent, _unwrittenSent);
        _unwrittenSent = 0;
    }

    /// <inheritdoc/>
    protected override void OnVersions(IReadOnlyList<KeyVersion> versions)
    {
        _behind.Clear();
        foreach (var (name, writes) in versions)
        {
            var isNew = !_versions.HasSeen(name, writes);
            var isAhead = Array.Exists(_versions[name], own => !own.IsIn(writes) && !Scope.Known.Has(own));
            if (isAhead && (!isNew || _rewritten.Contains(name)))
                _behind.Add(name);
            else if (isNew && !isAhead && _versions.KeyOf(name) is { } key)
                Rules.Put(key, Rules.Find(_items, key)); // that member has had the own value, and knows what has come of it
        }

        _versions.OnAnnounced(versions);
    }

    /// <inheritdoc/>
    protected override bool DropMerged(VersionVector merged, bool isAll)
    {
        for (var left = _open.Count; left > 0; left--)
        {
            var key = _open.Dequeue();
            var (now, writes) = (Rules.Find(_items, key), _versions[KeyVersions.NameOf(Rules, key)]);
            if (StoredItem.AreSame(now, Rules.Find(key)))
                continue;
            if (writes.Length > 0 && Scope.HasNames ? Array.TrueForAll(writes, merged.Has) : isAll)
                GiveWay(key, now);
            else
                _open.Enqueue(key);
        }

        return !HasWork;
    }

    /// <inheritdoc/>
    protected override List<byte[]> NextPortion()
    {
        var (portion, hasWaiting) = (new Portion(this), false);
        for (var left = _open.Count; left > 0 && !portion.IsFull; left--)
        {
            var key = _open.Dequeue();
            if (_ahead.Remove(KeyVersions.NameOf(Rules, key)))
            {
                // Sent before a user's write, which it would undo if it came once more. That is through when this call is.
                hasWaiting = true;
                _open.Enqueue(key);
            }
            else if (portion.TryAdd(key))
            {
                _sent.Add(key);
            }
        }

        while (!HasWork && _unwrittenSent < Math.Min(_unwritten.Count, PortionCount))
            portion.Announce(_unwritten[^++_unwrittenSent]);
        return portion.IsEmpty && !hasWaiting ? [] : portion.ToCommands();
    }

    /// <summary>Whether a command brings a value that the wanted one has taken the place of.</summary>
    private bool IsOutdated(ulong name, StoredItem key, StoredItem? now, byte[] command, bool isOfMerge)
    {
        if (isOfMerge && _versions.IsAnnounced(name))
            return _behind.Contains(name);
        var value = Replay.HashOf(Rules, key, now);
        return (isOfMerge && _overwritten.Contains(value)) || (IsShared && _superseded.Contains(value) && MayBeMerging(command));
    }

    private void GiveWay(StoredItem key, StoredItem? now)
    {
        Report.Merged = Math.Max(0, Report.Merged - 1);
        Report.Contested.Add(new TreeChange<StoredItem>(Rules.Find(key), now));
        Rules.Put(key, now);
    }

    /// <summary>The commands of one call, behind a marker with their versions.</summary>
    private sealed class Portion(EntryMerge merge)
    {
        private readonly List<byte[]> _commands = [];
        private readonly List<KeyVersion> _versions = [];
        private long _bytes;

        public bool IsFull => _commands.Count >= PortionCount || _bytes >= PortionBytes;

        public bool IsEmpty => _commands.Count + _versions.Count == 0;

        /// <summary>False when the state has what is wanted.</summary>
        public bool TryAdd(StoredItem key)
        {
            var (now, wanted) = (merge.Rules.Find(merge._items, key), merge.Rules.Find(key));
            if (StoredItem.AreSame(now, wanted))
                return false;
            _commands.Add(MergeMarker.Sign(merge.Rules.Exchange(now, wanted)));
            _bytes += _commands[^1].Length;
            Announce(KeyVersions.NameOf(merge.Rules, key));
            return true;
        }

        public void Announce(ulong name)
        {
            if (merge.Scope.HasNames && merge._versions[name] is { Length: > 0 } writes)
                _versions.Add(new KeyVersion(name, writes));
        }

        public List<byte[]> ToCommands() => [merge.Announce(_versions), .. _commands];
    }
}
