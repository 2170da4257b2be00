using System.IO.Hashing;
using Mosaik.Collections.Persistent;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// A three-way merge of a keyed collection after a network partition: it merges the changes of the rolled-back local log into the winning
/// remote log. A single-value collection is treated as having one key. Subclasses determine whether a key's local or remote value is newer.
/// This class resolves the remaining conflicts, and proposes the result as commands.
/// </summary>
/// <remarks>
/// <c>Core</c> holds the <i>preview</i>: the committed state plus the pending changes, which the merge has yet to commit. Local readers see
/// the preview, so their writes never disappear during a merge. A key is passed as any item that has that key. Iterators of <c>int</c>
/// yield the cost of each step, so that the work can run in slices.
/// </remarks>
internal abstract class KeyedMerge(CollectionCore core, PeerId self, MergeScope scope, Replay replay) : Merge(core, self, scope, replay)
{
    private readonly Queue<StoredItem> _pending = new();
    private readonly List<StoredItem> _inFlight = [];

    // Keys whose pending changes were proposed early, because an application command depends on them.
    private readonly HashSet<ulong> _sentAhead = [];

    // Keys whose pending changes may not be committed before an application command that depends on them. Such a command may see a
    // different value than its caller saw in the preview.
    private readonly HashSet<ulong> _unguarded = [];

    // Values that the application has overwritten during the merge.
    private readonly HashSet<UInt128> _overwritten = [];

    // The marker that starts the most recent batch, while that batch is waiting to be submitted.
    private byte[]? _queuedMarker;

    public override bool HasWork => _pending.Count + _inFlight.Count > 0;

    /// <summary>
    /// Hashes of the values that the local log wrote and later overwrote. A member that diverged from the local log earlier may still try
    /// to merge these outdated values.
    /// </summary>
    public HashSet<UInt128> Superseded { get; } = [];

    public CollectionState Preview(ulong revision) => Core.Freeze(revision);

    /// <summary>
    /// Returns the merge commands that must be committed before an application command, so that the command has the same effect on the
    /// committed state as on the preview.
    /// </summary>
    public List<byte[]> Prerequisites(byte[] command, CollectionState state)
    {
        if (MergeMarker.IsTagged(Core, command))
            return [];

        // Simulate the command on both states, because it may change only one of them. Removing a key whose insertion is pending changes
        // only the preview. Writing to a Once whose value is pending changes only the committed state.
        var batch = new Batch();
        foreach (var key in Simulate(command, Preview(0)).Concat(Simulate(command, state)).Select(static change => change.Either))
        {
            if (batch.IsFull)
                _unguarded.Add(IdOf(key));
            else if (!_sentAhead.Contains(IdOf(key)) && Add(batch, key))
                _sentAhead.Add(IdOf(key));
        }

        return batch.IsEmpty ? [] : [EncodeVersionsMarker(batch.Versions), .. batch.Commands];
    }

    /// <summary>
    /// Whether <paramref name="command"/> starts a merge batch that has become outdated while it was queued, because the application has
    /// since written one of the batch's keys. The batch would undo that write, so it must be rebuilt.
    /// </summary>
    public bool IsOvertaken(ReadOnlySpan<byte> command)
    {
        if (_queuedMarker is null || !command.SequenceEqual(_queuedMarker))
            return false;
        _queuedMarker = null;
        return _inFlight.Exists(key => _sentAhead.Contains(IdOf(key)));
    }

    /// <summary>Allows the prerequisites to be sent again, because commands sent to the previous leader may have been lost.</summary>
    public void OnLeaderLost() => _sentAhead.Clear();

    public override void OnProposalEnded(bool isCommitted)
    {
        base.OnProposalEnded(isCommitted);
        foreach (var key in isCommitted ? [] : _inFlight)
            _pending.Enqueue(key);
        _inFlight.Clear();
    }

    protected ulong IdOf(StoredItem key) => Core.IsKeyed ? XxHash3.HashToUInt64(key.KeyBytes) : 0;

    /// <summary>Hashes a key together with its value. A null item means that the key is absent.</summary>
    protected UInt128 HashOf(StoredItem key, StoredItem? item) =>
        item is null ? XxHash128.HashToUInt128(Core.IsKeyed ? key.KeyBytes : default, seed: 1) : XxHash128.HashToUInt128(item.Bytes);

    protected bool IsPending(StoredItem key) => !StoredItem.AreSame(Core.Find(key), Core.Find(Committed, key));

    /// <summary>
    /// Replays the local log to fill <see cref="Superseded"/>. <paramref name="onEntry"/> receives each entry after the point where the
    /// logs diverged.
    /// </summary>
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

    /// <summary>Builds the preview by resolving every key that has changed locally, and every key in <paramref name="furtherKeys"/>.</summary>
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

    /// <summary>
    /// Whether the local value wins over a concurrent remote value. A local change wins if the remote side left the key unchanged, removed
    /// the key, or holds a value that the local log has overwritten.
    /// </summary>
    protected bool WinsThreeWay(StoredItem key, StoredItem? local, StoredItem? remote) =>
        Core.Find(Replay.Base, key) is var old && !StoredItem.AreSame(local, old)
        && (StoredItem.AreSame(remote, old) || remote is null || Superseded.Contains(HashOf(key, remote)));

    /// <summary>Adds a local change to the report, either as merged or as discarded in a conflict. Returns true for a conflict.</summary>
    protected bool ReportOutcome(StoredItem key, StoredItem? local, StoredItem? result, bool wasMerged)
    {
        if (StoredItem.AreSame(local, Core.Find(Replay.Base, key)) && StoredItem.AreSame(local, Core.Find(Replay.AtFork, key)))
            return false;
        if (wasMerged || StoredItem.AreSame(local, result))
        {
            Report.Merged++;
            return false;
        }

        // Another member with an earlier merge base may still propose the local value. Do not treat that proposal as stale.
        Superseded.Remove(HashOf(key, local));
        Report.Conflicts.Add(new TreeChange<StoredItem>(local, result));
        return true;
    }

    protected override void OnCommitted(AppliedEntry entry, bool mayBeFromMerge)
    {
        // An application command may write the value that the committed state already has. It then causes no committed change, but must
        // still override the pending change in the preview.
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
                // Commands cannot check versions, so a delayed merge command has overwritten a newer write. Propose the newer write again.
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

    /// <summary>Whether a merge command has written a value that is older than the value in the preview.</summary>
    protected virtual bool IsStale(AppliedEntry entry, StoredItem key, StoredItem? value) =>
        (entry.IsTagged && _overwritten.Contains(HashOf(key, value))) || (MayOverlapOtherProposer && Superseded.Contains(HashOf(key, value)));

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

    /// <summary>Whether another member's completed merge has already resolved a key, so that the local pending change must be dropped.</summary>
    protected virtual bool IsCovered(StoredItem key, VersionVector merged) => false;

    protected override List<byte[]> NextBatch()
    {
        var batch = new Batch();
        for (var left = _pending.Count; left > 0 && !batch.IsFull; left--)
        {
            // Do not resend a change that was sent as a prerequisite, because it could undo the application write that followed it. Check
            // the key again in the next batch, when both commands have been applied.
            var key = _pending.Dequeue();
            if (_sentAhead.Remove(IdOf(key)))
                _pending.Enqueue(key);
            else if (IsPending(key) && Add(batch, key))
                _inFlight.Add(key);
        }

        return HasWork ? [_queuedMarker = EncodeVersionsMarker(batch.Versions), .. batch.Commands] : [];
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

    /// <summary>Returns the changes that a command would make to a state.</summary>
    private IEnumerable<TreeChange<StoredItem>> Simulate(byte[] command, CollectionState state)
    {
        var preview = Preview(0);
        Core.Restore(state);
        Core.Apply(command);
        var after = Core.FreezeItems();
        Core.Restore(preview);
        return Core.Changes(state.Items, after);
    }

    /// <summary>
    /// The commands of one proposal, and the key versions to announce in the <see cref="MergeMarker"/> that precedes the commands.
    /// </summary>
    protected sealed class Batch
    {
        public List<byte[]> Commands { get; } = [];

        public List<KeyVersion> Versions { get; } = [];

        public long Bytes { get; set; }

        public bool IsEmpty => Commands.Count + Versions.Count == 0;

        public bool IsFull => Math.Max(Commands.Count, Versions.Count) >= MaxBatchCount || Bytes >= MaxBatchBytes;
    }
}
