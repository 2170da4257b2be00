using System.IO.Hashing;
using Mosaik.Collections.Persistent;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// The three-way merge of a collection with keys, in which a single value counts as one key. A subclass determines whether one value of a key
/// supersedes the other. This class resolves the remaining conflicts, and proposes the result.
/// </summary>
/// <remarks>
/// The core holds the <i>preview</i>: the committed state with the pending changes applied. Local readers see the preview, so their writes
/// never disappear during a merge. A key is represented by any item that has it.
/// </remarks>
internal abstract class KeyedMerge(CollectionCore core, PeerId self, MergeScope scope, Replay replay) : Merge(core, self, scope, replay)
{
    private readonly Queue<StoredItem> _pending = new();
    private readonly List<StoredItem> _inFlight = [];

    // Keys whose changes were proposed as prerequisites of an application's command.
    private readonly HashSet<ulong> _sentAhead = [];

    // Keys for which an application's command may find another value than its caller saw in the preview.
    private readonly HashSet<ulong> _unguarded = [];

    // Values that the application has overwritten during the merge.
    private readonly HashSet<UInt128> _overwritten = [];

    // The first command of the last batch, until that batch is submitted.
    private byte[]? _queuedMarker;

    public override bool HasWork => _pending.Count + _inFlight.Count > 0;

    /// <summary>Hashes of the values that the local log wrote and overwrote. A member that left that log earlier may propose them.</summary>
    public HashSet<UInt128> Superseded { get; } = [];

    public CollectionState Preview(ulong revision) => Core.Freeze(revision);

    /// <summary>The commands that must precede an application's command, so that it has the effect that it would have on the preview.</summary>
    public List<byte[]> Prerequisites(byte[] command, CollectionState state)
    {
        if (MergeMarker.IsTagged(Core, command))
            return [];

        // Removing a pending key changes only the preview, and writing to a pending Once changes only the state.
        var batch = new Batch();
        foreach (var key in Simulate(command, Preview(0)).Concat(Simulate(command, state)).Select(static change => change.Either))
        {
            if (batch.IsFull)
                _unguarded.Add(IdOf(key));
            else if (!_sentAhead.Contains(IdOf(key)) && Add(batch, key))
                _sentAhead.Add(IdOf(key));
        }

        return batch.IsEmpty ? [] : [Announce(batch.Versions), .. batch.Commands];
    }

    /// <summary>
    /// Whether a command starts a batch that an application's write to one of its keys has overtaken in the call queue. Such a batch would
    /// undo that write, so it must be rebuilt.
    /// </summary>
    public bool IsOvertaken(ReadOnlySpan<byte> command)
    {
        if (_queuedMarker is null || !command.SequenceEqual(_queuedMarker))
            return false;
        _queuedMarker = null;
        return _inFlight.Exists(key => _sentAhead.Contains(IdOf(key)));
    }

    /// <summary>Forgets which prerequisites were sent, because they may have been lost.</summary>
    public void OnLeaderLost() => _sentAhead.Clear();

    public override void OnProposalEnded(bool isCommitted)
    {
        base.OnProposalEnded(isCommitted);
        foreach (var key in isCommitted ? [] : _inFlight)
            _pending.Enqueue(key);
        _inFlight.Clear();
    }

    protected ulong IdOf(StoredItem key) => Core.IsKeyed ? XxHash3.HashToUInt64(key.KeyBytes) : 0;

    /// <summary>Identifies a key together with its value or its absence.</summary>
    protected UInt128 HashOf(StoredItem key, StoredItem? item) =>
        item is null ? XxHash128.HashToUInt128(Core.IsKeyed ? key.KeyBytes : default, seed: 1) : XxHash128.HashToUInt128(item.Bytes);

    protected bool IsPending(StoredItem key) => !StoredItem.AreSame(Core.Find(key), Core.Find(Committed, key));

    /// <summary>Collects the superseded values. <paramref name="onEntry"/> receives each local entry after the fork point.</summary>
    protected IEnumerable<int> ReplayLocal(Merge? unfinished, Func<AppliedEntry, IEnumerable<int>> onEntry)
    {
        foreach (var value in (unfinished as KeyedMerge)?.Superseded ?? [])
        {
            Superseded.Add(value);
            yield return 1;
        }

        foreach (var entry in Replay.Local())
        {
            foreach (var change in entry.Id.Index > Scope.BaseIndex ? Core.Changes(entry.Before, entry.After) : [])
            {
                if (!StoredItem.AreSame(change.Before, Core.Find(Replay.Base, change.Either)))
                    Superseded.Add(HashOf(change.Either, change.Before));
                yield return 1;
            }

            foreach (var steps in entry.Id.Index > Scope.ForkIndex ? onEntry(entry) : [])
                yield return steps;
            yield return entry.Steps;
        }
    }

    /// <summary>Builds the preview by resolving every key that has changed locally, and some further keys.</summary>
    protected IEnumerable<int> ResolveAll(CollectionState state, Merge? unfinished, IEnumerable<StoredItem> furtherKeys)
    {
        var local = ((unfinished as KeyedMerge)?.Preview(0) ?? state).Items;
        var keys = Core.Changes(Replay.Base, local).Concat(Core.Changes(Replay.AtFork, Replay.Base)).Select(static change => change.Either);
        var resolved = new HashSet<UInt128>();
        var writes = new List<TreeChange<StoredItem>>();
        foreach (var key in keys.Concat(furtherKeys))
        {
            var remote = Core.Find(Committed, key);
            if (resolved.Add(HashOf(key, null)) && Resolve(key, Core.Find(local, key), remote) is var result && !StoredItem.AreSame(result, remote))
                writes.Add(new TreeChange<StoredItem>(remote, result));
            yield return 1;
        }

        // Removals come first, because they free capacity in a bounded queue.
        Core.Load(Committed);
        foreach (var write in writes.Where(static w => w.After is null).Concat(writes.Where(static w => w.After is not null)))
        {
            Core.Put(write.Either, write.After);
            _pending.Enqueue(write.Either);
            yield return 1;
        }
    }

    /// <summary>Returns the merged value of a key, and adds the outcome to the report.</summary>
    protected abstract StoredItem? Resolve(StoredItem key, StoredItem? local, StoredItem? remote);

    /// <summary>The rule for concurrent values: a local change wins over an unchanged key, a removal, or a value that it has overwritten.</summary>
    protected bool WinsThreeWay(StoredItem key, StoredItem? local, StoredItem? remote) =>
        Core.Find(Replay.Base, key) is var old && !StoredItem.AreSame(local, old)
        && (StoredItem.AreSame(remote, old) || remote is null || Superseded.Contains(HashOf(key, remote)));

    /// <summary>Reports a local change as merged or as a lost conflict. Returns whether it is a conflict.</summary>
    protected bool ReportOutcome(StoredItem key, StoredItem? local, StoredItem? result, bool wasMerged)
    {
        if (StoredItem.AreSame(local, Core.Find(Replay.Base, key)) && StoredItem.AreSame(local, Core.Find(Replay.AtFork, key)))
            return false;
        if (wasMerged || StoredItem.AreSame(local, result))
        {
            Report.Merged++;
            return false;
        }

        // A member with an earlier merge base may still propose the local value, which must not count as stale then.
        Superseded.Remove(HashOf(key, local));
        Report.Conflicts.Add(new TreeChange<StoredItem>(local, result));
        return true;
    }

    protected override void OnCommitted(AppliedEntry entry, bool mayBeFromMerge)
    {
        // An application's command that finds its result already in the state changes nothing there, but it still overwrites the preview.
        foreach (var change in !entry.IsTagged && _unguarded.Count > 0 ? Simulate(entry.Command, Preview(0)) : [])
        {
            if (StoredItem.AreSame(change.After, Core.Find(Committed, change.Either)) && _unguarded.Contains(IdOf(change.Either)))
                Accept(entry, change.Either, change.After);
        }

        foreach (var change in Core.Changes(entry.Before, entry.After))
        {
            var key = change.Either;
            var wanted = Core.Find(key);
            _sentAhead.Remove(IdOf(key));
            if (StoredItem.AreSame(change.After, wanted))
            {
                PostponeTakeover();
            }
            else if (mayBeFromMerge && IsStale(entry, key, change.After) && Core.CanReplace(change.After))
            {
                // No command can compare versions, so a delayed proposal can undo a later write. The merge proposes that write again.
                PostponeTakeover();
                _pending.Enqueue(key);
                _unguarded.Add(IdOf(key));
                continue;
            }
            else if (!StoredItem.AreSame(change.Before, wanted))
            {
                Report.OnLost(wanted, change.After);
            }

            Accept(entry, key, change.After);
        }
    }

    /// <summary>Whether a command of a merge has written a value that the value in the preview supersedes.</summary>
    protected virtual bool IsStale(AppliedEntry entry, StoredItem key, StoredItem? value) =>
        (entry.IsTagged && _overwritten.Contains(HashOf(key, value))) || (IsShared && Superseded.Contains(HashOf(key, value)));

    /// <summary>Copies a committed write into the preview, where it replaces any pending change.</summary>
    protected virtual void Accept(AppliedEntry entry, StoredItem key, StoredItem? value)
    {
        if (!entry.IsTagged && !StoredItem.AreSame(Core.Find(key), value))
            _overwritten.Add(HashOf(key, Core.Find(key)));
        _unguarded.Remove(IdOf(key));
        Core.Put(key, value);
    }

    protected override bool DropMerged(VersionVector merged)
    {
        for (var left = _pending.Count; left > 0; left--)
        {
            var key = _pending.Dequeue();
            if (IsPending(key) && IsCovered(key, merged) && !_unguarded.Contains(IdOf(key)))
            {
                Report.OnLost(Core.Find(key), Core.Find(Committed, key));
                Core.Put(key, Core.Find(Committed, key));
            }

            if (IsPending(key))
                _pending.Enqueue(key);
        }

        return !HasWork;
    }

    /// <summary>Whether another member's finished merge has decided against the pending change of a key.</summary>
    protected virtual bool IsCovered(StoredItem key, VersionVector merged) => false;

    protected override List<byte[]> NextBatch()
    {
        var batch = new Batch();
        for (var left = _pending.Count; left > 0 && !batch.IsFull; left--)
        {
            // Repeating a prerequisite could undo the application's write. The key waits until this proposal, which follows both, is applied.
            var key = _pending.Dequeue();
            if (_sentAhead.Remove(IdOf(key)))
                _pending.Enqueue(key);
            else if (IsPending(key) && Add(batch, key))
                _inFlight.Add(key);
        }

        return HasWork ? [_queuedMarker = Announce(batch.Versions), .. batch.Commands] : [];
    }

    /// <summary>Adds the pending change of a key to a batch. Returns false if there is none.</summary>
    protected virtual bool Add(Batch batch, StoredItem key)
    {
        if (!IsPending(key))
            return false;
        batch.Commands.Add(MergeMarker.Tag(Core.Exchange(Core.Find(Committed, key), Core.Find(key))));
        batch.Bytes += batch.Commands[^1].Length;
        return true;
    }

    /// <summary>The changes that a command would make to a state.</summary>
    private IEnumerable<TreeChange<StoredItem>> Simulate(byte[] command, CollectionState state)
    {
        var preview = Preview(0);
        Core.Restore(state);
        Core.Apply(command);
        var after = Core.FreezeItems();
        Core.Restore(preview);
        return Core.Changes(state.Items, after);
    }

    /// <summary>The commands of one proposal, and the versions for the marker that precedes them.</summary>
    protected sealed class Batch
    {
        public List<byte[]> Commands { get; } = [];

        public List<KeyVersion> Versions { get; } = [];

        public long Bytes { get; set; }

        public bool IsEmpty => Commands.Count + Versions.Count == 0;

        public bool IsFull => Math.Max(Commands.Count, Versions.Count) >= MaxBatchCount || Bytes >= MaxBatchBytes;
    }
}
