using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// The exact merge after a network partition. It uses <see cref="KeyVersions"/> to determine whether a key's value is newer in the
/// rolled-back local log or in the winning remote log. An overwritten value never reappears, and a write is discarded only in favor of a
/// concurrent write. If the required log entries are no longer retained, the values are treated as concurrent, and the merge is reported as
/// incomplete.
/// </summary>
internal sealed class VersionedMerge(CollectionCore core, PeerId self, MergeScope scope, Replay replay) : KeyedMerge(core, self, scope, replay)
{
    // Initially, the key versions of the local log. Once a key is resolved, this holds its version in the preview (the committed state plus
    // the pending changes).
    private readonly KeyVersions _versions = new();
    private readonly KeyVersions _remote = new();

    // Keys with writes that the winning log has not seen. Their versions must be announced in a marker even if no command is needed, for
    // example if a key was changed and then reverted.
    private readonly SortedSet<ulong> _unannounced = [];
    private ulong[] _announcing = [];

    // Keys whose local value lost a conflict. Other members would treat an announced write as merged, so these versions are announced only
    // just before the application writes the key again.
    private readonly HashSet<ulong> _conflicting = [];

    public override void OnMarker(MergeMarker marker, VersionVector merged)
    {
        foreach (var (id, writes) in marker.Versions)
        {
            var state = _versions[id];
            if (state.SeenSince(state.Origin).All(write => write.IsIn(writes)))
                _unannounced.Remove(id);

            // The marker's sender knows a newer write, and will propose it if necessary. Drop the local pending change.
            if (state.Key is { } key && state.IsOlderThan(writes) && IsPending(key))
            {
                Core.Put(key, Core.Find(Committed, key));
                state.SetOrigin(default);
            }
        }

        if (marker.Kind == MergeMarkerKind.Versions)
            _versions.OnAnnounced(marker.Versions);
        base.OnMarker(marker, merged);
    }

    public override void OnProposalEnded(bool isCommitted)
    {
        base.OnProposalEnded(isCommitted);
        if (!isCommitted)
            _unannounced.UnionWith(_announcing);
        _announcing = [];
    }

    protected override IEnumerable<int> FindChanges(CollectionState local, Merge? unfinished)
    {
        foreach (var steps in ReplayLocal(unfinished, entry => entry.Id.Index > Replay.ContiguousAfter ? Track(_versions, entry) : []))
            yield return steps;
        foreach (var (id, inherited) in (unfinished as VersionedMerge)?._versions.All ?? [])
        {
            var state = _versions[id];
            state.Key ??= inherited.Key;
            state.StaleChange = null;
            state.AddSeenWrites(inherited.SeenWrites);
            if (inherited.Origin != default)
                state.SetOrigin(inherited.Origin);
            yield return 1;
        }

        foreach (var steps in Replay.Remote().SelectMany(entry => TrackRemote(entry).Append(entry.Steps)))
            yield return steps;
        Report.IsOrdered = Replay.HasBothLogs || !Scope.NeedsVersions;
        var keys = new List<StoredItem>();
        foreach (var (id, state) in _versions.All)
        {
            if ((state.Key ?? _remote.Find(id)?.Key) is { } key)
                keys.Add(key);
            else if (!Array.TrueForAll(state.SeenWrites, Scope.RemoteSeen.Has))
                _unannounced.Add(id);
            yield return 1;
        }

        foreach (var steps in ResolveAll(local, unfinished, keys))
            yield return steps;
    }

    protected override StoredItem? Resolve(StoredItem key, StoredItem? local, StoredItem? remote)
    {
        var id = IdOf(key);
        var (ours, theirs) = (_versions[id], _remote.Find(id) ?? new KeyState());
        var stored = remote;
        local = ours.OriginValue(local);
        remote = theirs.OriginValue(remote);

        // A fallback for missing versions: the local log changed the key and then reverted it, but another member has merged only the first
        // change. The revert must then be merged too.
        var isUndone = Scope.Overlaps && !theirs.IsFromApplication && Superseded.Contains(HashOf(key, remote));
        var isLocal = (IsLocalNewer(ours, theirs) ?? (isUndone || WinsThreeWay(key, local, remote))) && Core.CanReplace(remote);
        var result = isLocal ? local : remote;
        var isConflict = ReportOutcome(key, local, result, wasMerged: ours.Origin.IsIn(theirs.SeenWrites));
        if (isConflict && !Replay.IsBaseExact)
            ours.ClearSeenWrites(); // a member with the exact merge base may find no conflict; do not treat its command as stale
        else if (isConflict && Array.TrueForAll(ours.SeenWrites, Scope.LocalSeen.Has))
            _conflicting.Add(id); // the done marker will cover these writes, so no announcement is needed yet
        else if (isConflict || (StoredItem.AreSame(result, stored) && !ours.SeenWrites.All(write => Scope.RemoteSeen.Has(write) || write.IsIn(theirs.SeenWrites))))
            _unannounced.Add(id);

        (ours.Key, ours.IsFromApplication) = (key, false);
        if (!isLocal || ours.SeenWrites.Length > 0)
        {
            var origin = !isLocal ? theirs.Origin : ours.Origin == default ? ours.SeenWrites[^1] : ours.Origin;
            ours.AddSeenWrites(theirs.SeenWrites);
            ours.SetOrigin(origin);
        }

        return result;
    }

    protected override bool IsStale(AppliedEntry entry, StoredItem key, StoredItem? value)
    {
        if (_versions.AnnouncedFor(entry, IdOf(key)) is not var (writes, isStale))
            return base.IsStale(entry, key, value);

        // An application write made during the merge wins over concurrent values. It also wins over all values from the local log, even if
        // the sender has seen the write. The reason is that a local caller may have written the same value again, which the versions do not
        // record.
        var (state, isLocal) = (_versions[IdOf(key)], Scope.LocalSeen.Has(writes[^1]));
        var isConcurrent = state.IsFromApplication && !Array.Exists(writes, state.Origin.MayPrecede);
        return isStale || (state.IsFromApplication && isLocal) || ((isConcurrent || isLocal) && !state.Origin.IsIn(writes) && !Scope.RemoteSeen.Has(state.Origin));
    }

    protected override void Accept(AppliedEntry entry, StoredItem key, StoredItem? value)
    {
        // A write that changed only the preview looks like a no-op in the log, so its version must be announced.
        if (!StoredItem.AreSame(Core.Find(key), value) && StoredItem.AreSame(Core.Find(entry.Before, key), value))
            _unannounced.Add(IdOf(key));
        else if (!entry.IsTagged && !StoredItem.AreSame(Core.Find(entry.Before, key), Core.Find(key)))
            _conflicting.Add(IdOf(key));
        _versions.OnWritten(entry, IdOf(key), key);
        base.Accept(entry, key, value);
    }

    protected override bool DropMerged(VersionVector merged) => base.DropMerged(merged) && _unannounced.Count == 0;

    // If both logs are available, the versions already show which writes another member has merged. That member's done marker then matters
    // only for keys that conflict with a remote application write.
    protected override bool IsCovered(StoredItem key, VersionVector merged) => _versions[IdOf(key)].Origin is var origin && Replay.HasBothLogs
        ? merged.Has(origin) && !Scope.RemoteSeen.Has(origin) && _remote[IdOf(key)] is { IsFromApplication: true } theirs && !Scope.LocalSeen.Has(theirs.Origin)
        : merged.Covers(Scope.Missing) || (origin.Index > 0 && merged.Has(origin));

    protected override List<byte[]> NextBatch()
    {
        if (base.NextBatch() is { Count: > 0 } batch)
            return batch;
        _announcing = [.. _unannounced.Take(MaxBatchCount)];
        _unannounced.ExceptWith(_announcing);
        return _announcing is [] ? [] : [EncodeVersionsMarker([.. _announcing.Select(VersionOf)])];
    }

    protected override bool Add(Batch batch, StoredItem key)
    {
        var id = IdOf(key);
        var hasCommand = base.Add(batch, key);
        if ((hasCommand || _unannounced.Contains(id) || _conflicting.Contains(id)) && _versions[id].SeenWrites.Length > 0)
            batch.Versions.Add(VersionOf(id));
        return hasCommand;
    }

    /// <summary>Returns true if the local value is newer, false if the remote value is newer, and null if the values are concurrent.</summary>
    private bool? IsLocalNewer(KeyState ours, KeyState theirs)
    {
        if (ours.SeenWrites.Length == 0)
            return null;
        if (!Replay.HasRemoteLog)
            return Array.TrueForAll(ours.SeenWrites, RemoteHas) ? false : null;
        var hasUnseenRemoteWrites = theirs.SeenSince(ours.Origin).Any(write => !LocalHas(write));
        return (LocalHas(theirs.Origin), RemoteHas(ours.Origin)) switch
        {
            (false, false) => null,

            // Each log has seen the other's write, which is possible because a version can be announced without its value. The newer value
            // belongs to the log that has seen further writes since then.
            (true, true) => !hasUnseenRemoteWrites && !(Scope.RemoteSeen.Has(ours.Origin) && ours.SeenSince(theirs.Origin).All(RemoteHas)),
            var (isNewer, _) => isNewer,
        };

        bool LocalHas(EntryId write) => Scope.LocalSeen.Has(write) || write.IsIn(ours.SeenWrites);
        bool RemoteHas(EntryId write) => Scope.RemoteSeen.Has(write) || write.IsIn(theirs.SeenWrites);
    }

    private KeyVersion VersionOf(ulong id) => new(id, _versions[id].EndingWith(_versions[id].Origin));

    // Without the state at the fork point, the effects of remote commands are unknown. Track only the markers in that case, which still
    // show what has been merged.
    private IEnumerable<int> TrackRemote(AppliedEntry entry) => Replay.HasRemoteLog || entry.Marker is not null ? Track(_remote, entry) : [];

    private IEnumerable<int> Track(KeyVersions versions, AppliedEntry entry)
    {
        if (entry.Marker is { Kind: MergeMarkerKind.Versions } marker)
            versions.OnAnnounced(marker.Versions);
        foreach (var change in Core.Changes(entry.Before, entry.After))
        {
            var id = IdOf(change.Either);
            versions[id].Key = change.Either;
            if (versions.AnnouncedFor(entry, id) is { IsStale: true })
                versions[id].StaleChange ??= change;
            else
                versions.OnWritten(entry, id, change.Either);
            yield return 1;
        }
    }
}
