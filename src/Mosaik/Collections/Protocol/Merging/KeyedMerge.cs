using System.IO.Hashing;
using Mosaik.Collections.Persistent;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// A three-way merge of a keyed collection after a network partition in which both sides accepted writes. The other side's (remote) log has
/// won, so the local log was rolled back, and this class writes the lost local changes again. For example, if both sides started with
/// {a: 1}, the local side added b, and the remote side added c, the merge proposes "add b".
/// <para>The <i>fork</i> is the last entry that both logs share. The <i>base</i> is the fork, or the last local entry already merged.</para>
/// </summary>
/// <remarks>
/// <list type="number">
/// <item><see cref="ReplayLocal"/> replays the local log to learn which values it has overwritten.</item>
/// <item><see cref="ResolveAll"/> lets the subclass choose each key's value. A result that differs from the committed value is a
/// <i>pending change</i>. <c>Core</c> holds the <i>preview</i>: the committed state plus the pending changes. Local readers see the preview,
/// so their writes do not disappear during the merge.</item>
/// <item><see cref="BuildNextBatch"/> proposes the pending changes as commands, tagged to tell them from the application's commands.</item>
/// <item><see cref="OnCommitted"/> updates the preview, because the application and other members keep writing meanwhile.</item>
/// </list>
/// <para>A <c>key</c> parameter is any item with that key. A null item means that the key is absent.</para>
/// <para>Methods that return <c>IEnumerable&lt;int&gt;</c> are coroutines: they yield each step's cost, so that the caller can pause.</para>
/// </remarks>
internal abstract class KeyedMerge(CollectionCore core, PeerId localPeer, MergeScope scope, MergeReplay replay) : Merge(core, localPeer, scope, replay)
{
    private readonly Queue<StoredItem> _pendingKeys = new();
    private readonly List<StoredItem> _inFlightKeys = [];

    // If the application writes a key that has a pending change, that change is sent ahead of the write, as its "prerequisite". These are the
    // keys whose prerequisites have been sent.
    private readonly HashSet<ulong> _prerequisiteKeyHashes = [];

    // Keys whose pending changes may commit after an application command that depends on them, for example because the batch of
    // prerequisites was full. Such a command may see a different value than its caller saw in the preview.
    private readonly HashSet<ulong> _lateChangeKeyHashes = [];

    // Hashes of the values that the application has overwritten since the merge began. SupersededValues covers the time before the merge.
    private readonly HashSet<UInt128> _valuesOverwrittenDuringMerge = [];

    // Each batch starts with a MergeMarker, a log entry that announces the batch. This is the latest batch's marker, until it is submitted.
    private byte[]? _queuedMarker;

    public override bool HasPendingChanges => _pendingKeys.Count + _inFlightKeys.Count > 0;

    /// <summary>
    /// Hashes of the values that the local log wrote and later overwrote. A member that diverged from the local log earlier may still try
    /// to merge these outdated values.
    /// </summary>
    public HashSet<UInt128> SupersededValues { get; } = [];

    /// <summary>Returns an immutable copy of the preview. The revision only labels the copy for readers, so this class passes 0.</summary>
    public CollectionState GetPreview(ulong revision) => Core.Freeze(revision);

    /// <summary>
    /// Returns the merge commands that must be committed before an application command, so that the command has the same effect on the
    /// committed <paramref name="state"/> as on the preview.
    /// </summary>
    public List<byte[]> BuildPrerequisites(byte[] command, CollectionState state)
    {
        if (MergeMarker.HasMergeTag(Core, command))
            return []; // the merge's own commands need none

        // Simulate the command on both states, because it may change only one of them. Removing a key whose insertion is pending changes
        // only the preview. Writing to a write-once cell whose value is pending changes only the committed state.
        var batch = new Batch();
        var changes = Simulate(command, GetPreview(revision: 0)).Concat(Simulate(command, state));
        foreach (var key in changes.Select(static change => change.LatestItem))
        {
            if (batch.IsFull)
                _lateChangeKeyHashes.Add(HashKey(key));
            else if (!_prerequisiteKeyHashes.Contains(HashKey(key)) && TryAddToBatch(batch, key))
                _prerequisiteKeyHashes.Add(HashKey(key));
        }

        return batch.IsEmpty ? [] : [EncodeVersionsMarker(batch.Versions), .. batch.Commands];
    }

    /// <summary>
    /// Whether <paramref name="command"/> starts a merge batch that has become outdated while it was queued, because the application has
    /// since written one of the batch's keys. The batch would undo that write, so it must be rebuilt.
    /// </summary>
    public bool IsOutdatedBatch(ReadOnlySpan<byte> command)
    {
        if (_queuedMarker is null || !command.SequenceEqual(_queuedMarker))
            return false;
        _queuedMarker = null;
        return _inFlightKeys.Exists(key => _prerequisiteKeyHashes.Contains(HashKey(key)));
    }

    /// <summary>Allows the prerequisites to be sent again, because commands sent to the previous leader may have been lost.</summary>
    public void OnLeaderLost() => _prerequisiteKeyHashes.Clear();

    public override void OnProposalCompleted(bool isCommitted)
    {
        base.OnProposalCompleted(isCommitted);
        if (!isCommitted)
            _inFlightKeys.ForEach(_pendingKeys.Enqueue);
        _inFlightKeys.Clear();
    }

    // A collection that holds a single value is not keyed. It is treated as having one key.
    protected ulong HashKey(StoredItem key) => Core.IsKeyed ? XxHash3.HashToUInt64(key.KeyBytes) : 0;

    /// <summary>Hashes a key together with its value. An absent key (null item) uses another seed, to tell it from an empty value.</summary>
    protected UInt128 HashKeyAndValue(StoredItem key, StoredItem? item) =>
        item is null ? XxHash128.HashToUInt128(Core.IsKeyed ? key.KeyBytes : default, seed: 1) : XxHash128.HashToUInt128(item.Bytes);

    protected bool IsPending(StoredItem key) => !StoredItem.AreEqual(Core.Find(key), Core.Find(CommittedItems, key));

    /// <summary>
    /// Replays the local log to fill <see cref="SupersededValues"/>. If this merge has interrupted <paramref name="unfinishedMerge"/>, it also
    /// inherits that merge's values. <paramref name="onEntry"/> receives each entry after the fork.
    /// </summary>
    protected IEnumerable<int> ReplayLocal(Merge? unfinishedMerge, Func<AppliedEntry, IEnumerable<int>> onEntry)
    {
        foreach (var value in (unfinishedMerge as KeyedMerge)?.SupersededValues ?? [])
        {
            SupersededValues.Add(value);
            yield return 1;
        }

        foreach (var entry in Replay.ReplayLocalLog())
        {
            var unmergedChanges = entry.Id.Index > Scope.BaseIndex ? Core.GetChanges(entry.Before, entry.After) : [];
            foreach (var change in unmergedChanges)
            {
                var overwritesBaseValue = StoredItem.AreEqual(change.Before, Core.Find(Replay.BaseItems, change.LatestItem));
                if (!overwritesBaseValue)
                    SupersededValues.Add(HashKeyAndValue(change.LatestItem, change.Before));
                yield return 1;
            }

            var callbackCosts = entry.Id.Index > Scope.ForkIndex ? onEntry(entry) : [];
            foreach (var cost in callbackCosts)
                yield return cost;
            yield return entry.ReplayCost;
        }
    }

    /// <summary>Builds the preview by resolving every key that has changed locally, and every key in <paramref name="additionalKeys"/>.</summary>
    protected IEnumerable<int> ResolveAll(CollectionState state, Merge? unfinishedMerge, IEnumerable<StoredItem> additionalKeys)
    {
        // If this merge has interrupted another merge, local readers have been seeing that merge's preview.
        var local = unfinishedMerge is KeyedMerge interrupted ? interrupted.GetPreview(revision: 0).Items : state.Items;
        var changesSinceFork = Core.GetChanges(Replay.BaseItems, local).Concat(Core.GetChanges(Replay.ForkItems, Replay.BaseItems));
        var keys = changesSinceFork.Select(static change => change.LatestItem);
        var resolvedKeys = new HashSet<UInt128>();
        var writes = new List<TreeChange<StoredItem>>();
        foreach (var key in keys.Concat(additionalKeys))
        {
            var remote = Core.Find(CommittedItems, key);
            if (resolvedKeys.Add(HashKeyAndValue(key, item: null))) // hashes only the key, to resolve each key once
            {
                var result = Resolve(key, Core.Find(local, key), remote);
                if (!StoredItem.AreEqual(result, remote))
                    writes.Add(new TreeChange<StoredItem>(remote, result));
            }

            yield return 1;
        }

        // Removals come first, because they free capacity in a bounded queue.
        Core.Load(CommittedItems);
        foreach (var write in writes.Where(static w => w.After is null).Concat(writes.Where(static w => w.After is not null)))
        {
            Core.Put(write.LatestItem, write.After);
            _pendingKeys.Enqueue(write.LatestItem);
            yield return 1;
        }
    }

    /// <summary>Returns the merged value of a key, and adds the outcome to the report.</summary>
    protected abstract StoredItem? Resolve(StoredItem key, StoredItem? local, StoredItem? remote);

    /// <summary>
    /// Whether the local value wins over a concurrent remote value. A local change wins if the remote side left the key unchanged, removed
    /// the key, or holds a value that the local log has overwritten.
    /// </summary>
    protected bool ShouldLocalValueWin(StoredItem key, StoredItem? local, StoredItem? remote)
    {
        var baseValue = Core.Find(Replay.BaseItems, key);
        var hasChangedLocally = !StoredItem.AreEqual(local, baseValue);
        return hasChangedLocally
            && (StoredItem.AreEqual(remote, baseValue) || remote is null || SupersededValues.Contains(HashKeyAndValue(key, remote)));
    }

    /// <summary>
    /// Adds a local change to the report, either as merged or as discarded in a conflict. Returns true for a conflict.
    /// <paramref name="wasMerged"/> means that the change had already reached the remote side.
    /// </summary>
    protected bool ReportOutcome(StoredItem key, StoredItem? local, StoredItem? result, bool wasMerged)
    {
        if (StoredItem.AreEqual(local, Core.Find(Replay.BaseItems, key)) && StoredItem.AreEqual(local, Core.Find(Replay.ForkItems, key)))
            return false; // the key has not changed locally
        if (wasMerged || StoredItem.AreEqual(local, result))
        {
            Report.MergedCount++;
            return false;
        }

        // Another member with an earlier merge base may still propose the local value. Do not treat that proposal as stale.
        SupersededValues.Remove(HashKeyAndValue(key, local));
        Report.Conflicts.Add(new TreeChange<StoredItem>(local, result));
        return true;
    }

    /// <summary>
    /// Updates the preview with a committed entry. <paramref name="mayBeFromMerge"/> can be true even for an entry without the merge tag, if the
    /// leader runs the Rust implementation.
    /// </summary>
    protected override void OnCommitted(AppliedEntry entry, bool mayBeFromMerge)
    {
        if (!entry.IsMergeCommand && _lateChangeKeyHashes.Count > 0)
            OverrideLateChanges(entry);

        foreach (var change in Core.GetChanges(entry.Before, entry.After))
        {
            var key = change.LatestItem;
            var previewValue = Core.Find(key);
            _prerequisiteKeyHashes.Remove(HashKey(key));
            if (StoredItem.AreEqual(change.After, previewValue))
            {
                // The pending change is committed, so the member that proposes the merge is making progress. This member need not take over.
                PostponeTakeover();
            }
            else if (mayBeFromMerge && IsStale(entry, key, change.After) && Core.CanReplace(change.After))
            {
                // Commands cannot check versions, so a delayed merge command has overwritten a newer write. Propose the newer write again.
                // That is impossible only for a write-once value that is already set (CanReplace is false).
                PostponeTakeover();
                _pendingKeys.Enqueue(key);
                _lateChangeKeyHashes.Add(HashKey(key));
                continue;
            }
            else if (!StoredItem.AreEqual(change.Before, previewValue))
            {
                // The key had a pending change, and this write replaces it.
                Report.OnPendingChangeReplaced(previewValue, change.After);
            }

            ApplyToPreview(entry, key, change.After);
        }
    }

    // An application command may write the value that the committed state already has. It then causes no committed change, but must
    // still override the pending change in the preview.
    private void OverrideLateChanges(AppliedEntry entry)
    {
        foreach (var change in Simulate(entry.Command, GetPreview(revision: 0)))
        {
            var key = change.LatestItem;
            if (StoredItem.AreEqual(change.After, Core.Find(CommittedItems, key)) && _lateChangeKeyHashes.Contains(HashKey(key)))
                ApplyToPreview(entry, key, change.After);
        }
    }

    /// <summary>
    /// Whether a merge command has written a value that is older than the value in the preview. Either the application has overwritten the value
    /// during this merge, or another member may be merging an earlier part of the local log.
    /// </summary>
    protected virtual bool IsStale(AppliedEntry entry, StoredItem key, StoredItem? value) =>
        (entry.IsMergeCommand && _valuesOverwrittenDuringMerge.Contains(HashKeyAndValue(key, value)))
        || (MayOverlapOtherProposer && SupersededValues.Contains(HashKeyAndValue(key, value)));

    /// <summary>Copies a committed write into the preview, where it replaces any pending change.</summary>
    protected virtual void ApplyToPreview(AppliedEntry entry, StoredItem key, StoredItem? value)
    {
        if (!entry.IsMergeCommand && !StoredItem.AreEqual(Core.Find(key), value))
            _valuesOverwrittenDuringMerge.Add(HashKeyAndValue(key, Core.Find(key)));
        _lateChangeKeyHashes.Remove(HashKey(key));
        Core.Put(key, value);
    }

    /// <summary>Drops the pending changes that another member's merge has resolved. Returns true if no pending change remains.</summary>
    protected override bool DropMergedChanges(VersionVector mergedEntries)
    {
        for (var remainingCount = _pendingKeys.Count; remainingCount > 0; remainingCount--)
        {
            var key = _pendingKeys.Dequeue();
            if (IsPending(key) && IsResolvedByOtherMerge(key, mergedEntries) && !_lateChangeKeyHashes.Contains(HashKey(key)))
            {
                Report.OnPendingChangeReplaced(Core.Find(key), Core.Find(CommittedItems, key));
                Core.Put(key, Core.Find(CommittedItems, key));
            }

            if (IsPending(key))
                _pendingKeys.Enqueue(key);
        }

        return !HasPendingChanges;
    }

    /// <summary>Whether another member's completed merge has already resolved a key, so that the local pending change must be dropped.</summary>
    protected virtual bool IsResolvedByOtherMerge(StoredItem key, VersionVector mergedEntries) => false;

    protected override List<byte[]> BuildNextBatch()
    {
        var batch = new Batch();
        for (var remainingCount = _pendingKeys.Count; remainingCount > 0 && !batch.IsFull; remainingCount--)
        {
            // Do not resend a change that was sent as a prerequisite, because it could undo the application write that followed it. Check
            // the key again in the next batch, when both commands have been applied.
            var key = _pendingKeys.Dequeue();
            if (_prerequisiteKeyHashes.Remove(HashKey(key)))
                _pendingKeys.Enqueue(key);
            else if (IsPending(key) && TryAddToBatch(batch, key))
                _inFlightKeys.Add(key);
        }

        if (!HasPendingChanges)
            return [];
        _queuedMarker = EncodeVersionsMarker(batch.Versions);
        return [_queuedMarker, .. batch.Commands];
    }

    /// <summary>Adds the pending change of a key to a batch. Returns false if there is none.</summary>
    protected virtual bool TryAddToBatch(Batch batch, StoredItem key)
    {
        if (!IsPending(key))
            return false;
        batch.Commands.Add(MergeMarker.AppendMergeTag(Core.EncodeReplacement(Core.Find(CommittedItems, key), Core.Find(key))));
        batch.Bytes += batch.Commands[^1].Length;
        return true;
    }

    /// <summary>Returns the changes that a command would make to a state. It borrows <c>Core</c>, and then restores the preview.</summary>
    private IEnumerable<TreeChange<StoredItem>> Simulate(byte[] command, CollectionState state)
    {
        var preview = GetPreview(revision: 0);
        Core.Restore(state);
        Core.Apply(command);
        var after = Core.FreezeItems();
        Core.Restore(preview);
        return Core.GetChanges(state.Items, after);
    }

    /// <summary>The commands of one proposal, and the key versions to announce in the <see cref="MergeMarker"/> that precedes them.</summary>
    protected sealed class Batch
    {
        public List<byte[]> Commands { get; } = [];

        /// <summary>For each key, the writes that this member has seen. Empty unless the subclass tracks them.</summary>
        public List<KeyVersion> Versions { get; } = [];

        public long Bytes { get; set; }

        public bool IsEmpty => Commands.Count + Versions.Count == 0;

        public bool IsFull => Math.Max(Commands.Count, Versions.Count) >= MaxBatchCount || Bytes >= MaxBatchBytes;
    }
}
