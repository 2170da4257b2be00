using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// The exact merge, which orders the values of a key by their <see cref="KeyVersions"/>. An overwritten value does not return, and a write is
/// discarded only in favor of a concurrent write. Without the log entries, values count as concurrent, and the report says so.
/// </summary>
internal sealed class VersionedMerge(CollectionCore core, PeerId self, MergeScope scope, Replay replay) : KeyedMerge(core, self, scope, replay)
{
    // The versions of the local log, which become those of the preview as the keys are resolved.
    private readonly KeyVersions _versions = new();
    private readonly KeyVersions _remote = new();

    // Keys with writes that the winning log has not seen. They are announced even if they need no command, such as a key that was changed back.
    private readonly SortedSet<ulong> _unannounced = [];
    private ulong[] _announcing = [];

    // Keys that lost a conflict. Other members read an announced write as merged, so these are announced only before they are written again.
    private readonly HashSet<ulong> _conflicting = [];

    public override void OnMarker(MergeMarker marker, VersionVector merged)
    {
        foreach (var (id, writes) in marker.Versions)
        {
            var state = _versions[id];
            if (state.SeenSince(state.Origin).All(write => write.IsIn(writes)))
                _unannounced.Remove(id);

            // The sender knows a later write than the pending one, and proposes a command if that write needs one.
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
            state.See(inherited.Seen);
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
            else if (!Array.TrueForAll(state.Seen, Scope.RemoteSeen.Has))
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
        local = ours.ValueOr(local);
        remote = theirs.ValueOr(remote);

        // Without versions, a key that was changed back must still undo its first change if another member has merged that.
        var isUndone = Scope.Overlaps && !theirs.IsFromApplication && Superseded.Contains(HashOf(key, remote));
        var isLocal = (IsLocalNewer(ours, theirs) ?? (isUndone || WinsThreeWay(key, local, remote))) && Core.CanReplace(remote);
        var result = isLocal ? local : remote;
        var isConflict = ReportOutcome(key, local, result, wasMerged: ours.Origin.IsIn(theirs.Seen));
        if (isConflict && !Replay.IsBaseExact)
            ours.Forget(); // a member that has the right base may find no conflict, and its command must not count as stale
        else if (isConflict && Array.TrueForAll(ours.Seen, Scope.LocalSeen.Has))
            _conflicting.Add(id); // the done marker covers these writes, unlike those that an interrupted merge has brought in
        else if (isConflict || (StoredItem.AreSame(result, stored) && !ours.Seen.All(write => Scope.RemoteSeen.Has(write) || write.IsIn(theirs.Seen))))
            _unannounced.Add(id);

        (ours.Key, ours.IsFromApplication) = (key, false);
        if (!isLocal || ours.Seen.Length > 0)
        {
            var origin = !isLocal ? theirs.Origin : ours.Origin == default ? ours.Seen[^1] : ours.Origin;
            ours.See(theirs.Seen);
            ours.SetOrigin(origin);
        }

        return result;
    }

    protected override bool IsStale(AppliedEntry entry, StoredItem key, StoredItem? value)
    {
        if (_versions.AnnouncedFor(entry, IdOf(key)) is not var (writes, isStale))
            return base.IsStale(entry, key, value);

        // A write that the application has made during the merge also wins over concurrent values. It wins over the local log even if the
        // sender has seen it, because a local call may have repeated it, which leaves no trace in the versions.
        var (state, isLocal) = (_versions[IdOf(key)], Scope.LocalSeen.Has(writes[^1]));
        var isConcurrent = state.IsFromApplication && !Array.Exists(writes, state.Origin.MayPrecede);
        return isStale || (state.IsFromApplication && isLocal) || ((isConcurrent || isLocal) && !state.Origin.IsIn(writes) && !Scope.RemoteSeen.Has(state.Origin));
    }

    protected override void Accept(AppliedEntry entry, StoredItem key, StoredItem? value)
    {
        // The log does not show a write that changed only the preview, so that write must be announced.
        if (!StoredItem.AreSame(Core.Find(key), value) && StoredItem.AreSame(Core.Find(entry.Before, key), value))
            _unannounced.Add(IdOf(key));
        else if (!entry.IsTagged && !StoredItem.AreSame(Core.Find(entry.Before, key), Core.Find(key)))
            _conflicting.Add(IdOf(key));
        _versions.OnWritten(entry, IdOf(key), key);
        base.Accept(entry, key, value);
    }

    protected override bool DropMerged(VersionVector merged) => base.DropMerged(merged) && _unannounced.Count == 0;

    // With both logs, the versions have already shown what the other member has merged, but not how it has resolved a conflict.
    protected override bool IsCovered(StoredItem key, VersionVector merged) => _versions[IdOf(key)].Origin is var origin && Replay.HasBothLogs
        ? merged.Has(origin) && !Scope.RemoteSeen.Has(origin) && _remote[IdOf(key)] is { IsFromApplication: true } theirs && !Scope.LocalSeen.Has(theirs.Origin)
        : merged.Covers(Scope.Missing) || (origin.Index > 0 && merged.Has(origin));

    protected override List<byte[]> NextBatch()
    {
        if (base.NextBatch() is { Count: > 0 } batch)
            return batch;
        _announcing = [.. _unannounced.Take(MaxBatchCount)];
        _unannounced.ExceptWith(_announcing);
        return _announcing is [] ? [] : [Announce([.. _announcing.Select(VersionOf)])];
    }

    protected override bool Add(Batch batch, StoredItem key)
    {
        var id = IdOf(key);
        var hasCommand = base.Add(batch, key);
        if ((hasCommand || _unannounced.Contains(id) || _conflicting.Contains(id)) && _versions[id].Seen.Length > 0)
            batch.Versions.Add(VersionOf(id));
        return hasCommand;
    }

    /// <summary>Whether the local value supersedes the remote one or vice versa; null if they are concurrent.</summary>
    private bool? IsLocalNewer(KeyState ours, KeyState theirs)
    {
        if (ours.Seen.Length == 0)
            return null;
        if (!Replay.HasRemoteLog)
            return Array.TrueForAll(ours.Seen, RemoteHas) ? false : null;
        var hasUnseenRemoteWrites = theirs.SeenSince(ours.Origin).Any(write => !LocalHas(write));
        return (LocalHas(theirs.Origin), RemoteHas(ours.Origin)) switch
        {
            (false, false) => null,

            // An announcement can arrive without its value. The log that has seen more since the other's value is newer.
            (true, true) => !hasUnseenRemoteWrites && !(Scope.RemoteSeen.Has(ours.Origin) && ours.SeenSince(theirs.Origin).All(RemoteHas)),
            var (isNewer, _) => isNewer,
        };

        bool LocalHas(EntryId write) => Scope.LocalSeen.Has(write) || write.IsIn(ours.Seen);
        bool RemoteHas(EntryId write) => Scope.RemoteSeen.Has(write) || write.IsIn(theirs.Seen);
    }

    private KeyVersion VersionOf(ulong id) => new(id, _versions[id].EndingWith(_versions[id].Origin));

    // Without the state at the fork point, the effects of commands are unknown. The markers still show what has been merged.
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
