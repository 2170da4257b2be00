using Mosaik.Collections.Persistent;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>The three-way merge of everything that is compared key by key; a single value is the only entry.</summary>
/// <remarks>
/// Its core holds the result in advance: the state, and the changes that are still to be written. Readers see that, so that their writes
/// do not vanish in between, and what is left to write is where it differs from the state.
/// </remarks>
internal sealed class EntryMerge(CollectionCore rules, PeerId self, MergeScope scope) : Merge(rules, self, scope)
{
    // Items that stand for their keys.
    private readonly Queue<StoredItem> _open = new();
    private readonly List<StoredItem> _sent = [];
    private HashSet<UInt128> _superseded = [];
    private Tree<StoredItem> _items;

    /// <inheritdoc/>
    public override bool HasWork => _open.Count + _sent.Count > 0;

    /// <summary>
    /// What has to be executed before a command of this node, so that it does to the state what it would do to what its caller has seen.
    /// </summary>
    /// <param name="rules">A core to try it with.</param>
    /// <param name="items">The state.</param>
    /// <param name="preview">What readers see.</param>
    /// <param name="command">The command.</param>
    public static IEnumerable<(UInt128 Key, byte[] Command)> Prerequisites(
        CollectionCore rules, Tree<StoredItem> items, CollectionState preview, byte[] command)
    {
        rules.Restore(preview);
        rules.Apply(command);
        foreach (var change in rules.Differences(preview.Items, rules.FreezeItems()))
        {
            if (rules.Find(items, change.Either) is var now && !StoredItem.AreSame(now, change.Before))
                yield return (Replay.HashOf(rules, change.Either, null), rules.Exchange(now, change.Before));
        }
    }

    /// <inheritdoc/>
    public override IEnumerable<int> Compare(Replay replay, CollectionState own, Tree<StoredItem> theirs, Merge? unfinished)
    {
        var mine = (unfinished?.Preview(own.Revision) ?? own).Items;
        (_items, _superseded) = (theirs, replay.Superseded);
        Rules.Load(theirs);

        // Removals first: they make room in a queue.
        var written = new List<StoredItem>();
        foreach (var change in Rules.Differences(replay.Base, mine))
        {
            if (IsFree(change, Rules.Find(theirs, change.Either)))
                Plan(change.Either, change.After, written);
            yield return 1;
        }

        // Changed and changed back here, and another member has brought the first change.
        foreach (var key in Scope.IsClaimed || Scope.IsCrossed ? replay.Outdated : [])
        {
            if (Rules.Find(mine, key) is var item && StoredItem.AreSame(item, Rules.Find(replay.Base, key)))
                Plan(key, item, written);
            yield return 1;
        }

        foreach (var item in written)
        {
            Rules.Put(item, item);
            _open.Enqueue(item);
            yield return 1;
        }

        // What another member has merged is not written again, whatever has become of it since. It is told all the same.
        foreach (var change in Rules.Differences(replay.AtParting, replay.Base))
        {
            var (key, item) = (change.Either, change.After);
            if (!StoredItem.AreSame(change.Before, item) && StoredItem.AreSame(item, Rules.Find(mine, key)))
                Tell(item, Rules.Find(theirs, key));
            yield return 1;
        }
    }

    /// <inheritdoc/>
    public override CollectionState Preview(ulong revision) => Rules.Freeze(revision);

    /// <inheritdoc/>
    public override void OnCommand(byte[] command, Tree<StoredItem> items)
    {
        foreach (var change in Rules.Differences(_items, items))
        {
            var (key, now) = (change.Either, change.After);
            var wanted = Rules.Find(key);
            var wasOpen = !StoredItem.AreSame(change.Before, wanted);
            if (StoredItem.AreSame(now, wanted))
            {
                if (wasOpen)
                    OnProgress();
            }
            else if (IsShared && _superseded.Contains(Replay.HashOf(Rules, key, now)) && MayBeMerging(command))
            {
                OnProgress();
                _open.Enqueue(key);
            }
            else
            {
                // A user's write, and newer than anything that is merged.
                Rules.Put(key, now);
                if (wasOpen)
                {
                    Report.Merged = Math.Max(0, Report.Merged - 1);
                    Tell(wanted, now);
                }
            }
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
    }

    /// <inheritdoc/>
    protected override List<byte[]> NextPortion()
    {
        var (commands, bytes) = (new List<byte[]>(), 0L);
        while (commands.Count < PortionCount && bytes < PortionBytes && _open.TryDequeue(out var key))
        {
            var (now, wanted) = (Rules.Find(_items, key), Rules.Find(key));
            if (StoredItem.AreSame(now, wanted))
                continue;
            commands.Add(MergeMarker.Sign(Rules.Exchange(now, wanted)));
            bytes += commands[^1].Length;
            _sent.Add(key);
        }

        return commands;
    }

    /// <summary>Whether an own change is to be written over what the others have; tells of it if not.</summary>
    private bool IsFree(TreeChange<StoredItem> change, StoredItem? now)
    {
        var (old, own) = change;
        if (StoredItem.AreSame(old, own))
            return false;
        var isUntouched = StoredItem.AreSame(now, old);
        var outlivesRemoval = now is null && own is not null;

        // Brought by a member that left earlier, or a write that was under way at the split and is in both histories.
        var isOlderOwn = _superseded.Contains(Replay.HashOf(Rules, change.Either, now));
        if (!StoredItem.AreSame(now, own) && (isUntouched || outlivesRemoval || isOlderOwn))
            return true;
        Tell(own, now);
        return false;
    }

    private void Plan(StoredItem key, StoredItem? item, List<StoredItem> written)
    {
        Report.Merged++;
        if (item is not null)
        {
            written.Add(item);
            return;
        }

        Rules.Put(key, null);
        _open.Enqueue(key);
    }

    private void Tell(StoredItem? own, StoredItem? now)
    {
        if (StoredItem.AreSame(own, now))
            Report.Merged++;
        else
            Report.Contested.Add(new TreeChange<StoredItem>(own, now));
    }
}
