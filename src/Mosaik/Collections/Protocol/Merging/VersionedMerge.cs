using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// The exact merge after a network partition. It uses <see cref="KeyVersions"/> to determine whether a key's value is newer in the
/// rolled-back local log or in the winning remote log. An overwritten value never reappears, and a write is discarded only in favor of a
/// concurrent write. If the required log entries are no longer retained, the values are treated as concurrent, and the merge is reported as
/// incomplete. A version's origin is the write that produced the value. Members announce versions to each other in
/// <see cref="MergeMarker"/> log entries. Iterators of <c>int</c> yield the cost of each step, so that the work can run in slices.
/// </summary>
internal sealed class VersionedMerge(CollectionCore core, PeerId localPeer, MergeScope scope, MergeReplay replay) : KeyedMerge(core, localPeer, scope, replay)
{
    // Initially, the key versions of the local log. Once a key is resolved, this holds its version in the preview (the committed state plus
    // the pending changes). A version's SeenWrites are the key's last write in each term that the log has seen. Its StaleChange is a
    // delayed merge command's overwrite of a newer value. Throughout this class, a key is passed as any stored item with that key.
    private readonly KeyVersions _versions = new();
    private readonly KeyVersions _remoteVersions = new();

    // Keys with writes that the winning log has not seen. Their versions must be announced in a marker even if no command is needed, for
    // example if a key was changed and then reverted.
    private readonly SortedSet<ulong> _unannouncedKeyHashes = [];
    private ulong[] _inFlightAnnouncements = [];

    // Keys whose local value lost a conflict. Other members would treat an announced write as merged, so these versions are announced only
    // just before the application writes the key again.
    private readonly HashSet<ulong> _conflictingKeyHashes = [];

    public override void OnMarker(MergeMarker marker, VersionVector mergedEntries)
    {
        foreach (var (keyHash, writes) in marker.Versions)
        {
            var state = _versions[keyHash];
            if (state.GetWritesSince(state.Origin).All(write => write.IsCoveredBy(writes)))
                _unannouncedKeyHashes.Remove(keyHash);

            // The marker's sender knows a newer write, and will propose it if necessary. Drop the local pending change.
            if (state.ItemWithKey is { } key && state.IsOlderThan(writes) && IsPending(key))
            {
                Core.Put(key, Core.Find(CommittedItems, key));
                state.SetOrigin(default);
            }
        }

        if (marker.Kind == MergeMarkerKind.Versions)
            _versions.OnAnnounced(marker.Versions);
        base.OnMarker(marker, mergedEntries);
    }

    public override void OnProposalCompleted(bool isCommitted)
    {
        base.OnProposalCompleted(isCommitted);
        if (!isCommitted)
            _unannouncedKeyHashes.UnionWith(_inFlightAnnouncements);
        _inFlightAnnouncements = [];
    }

    protected override IEnumerable<int> FindChanges(CollectionState local, Merge? unfinishedMerge)
    {
        foreach (var cost in ReplayLocal(unfinishedMerge, entry => entry.Id.Index > Replay.ContiguousAfterIndex ? TrackVersions(_versions, entry) : []))
            yield return cost;
        foreach (var (keyHash, inheritedState) in (unfinishedMerge as VersionedMerge)?._versions.All ?? [])
        {
            var state = _versions[keyHash];
            state.ItemWithKey ??= inheritedState.ItemWithKey;
            state.StaleOverwrite = null;
            state.AddSeenWrites(inheritedState.SeenWrites);
            if (inheritedState.Origin != default)
                state.SetOrigin(inheritedState.Origin);
            yield return 1;
        }

        foreach (var cost in Replay.ReplayRemoteLog().SelectMany(entry => TrackRemote(entry).Append(entry.ReplayCost)))
            yield return cost;
        Report.IsWriteOrderKnown = Replay.HasBothLogs || !Scope.NeedsVersions;
        var keys = new List<StoredItem>();
        foreach (var (keyHash, state) in _versions.All)
        {
            if ((state.ItemWithKey ?? _remoteVersions.Find(keyHash)?.ItemWithKey) is { } key)
                keys.Add(key);
            else if (!Array.TrueForAll(state.SeenWrites, Scope.RemoteEntries.Contains))
                _unannouncedKeyHashes.Add(keyHash);
            yield return 1;
        }

        foreach (var cost in ResolveAll(local, unfinishedMerge, keys))
            yield return cost;
    }

    protected override StoredItem? Resolve(StoredItem key, StoredItem? local, StoredItem? remote)
    {
        var keyHash = HashKey(key);
        var (localVersion, remoteVersion) = (_versions[keyHash], _remoteVersions.Find(keyHash) ?? new KeyState());
        var storedValue = remote;
        local = localVersion.GetOriginValue(local);
        remote = remoteVersion.GetOriginValue(remote);

        // A fallback for missing versions: the local log changed the key and then reverted it, but another member has merged only the first
        // change. The revert must then be merged too.
        var wasRevertedLocally = Scope.OverlapsOtherMerge && !remoteVersion.IsFromApplication && SupersededValues.Contains(HashKeyAndValue(key, remote));
        var isValueFromLocalLog = (IsLocalNewer(localVersion, remoteVersion) ?? (wasRevertedLocally || ShouldLocalValueWin(key, local, remote))) && Core.CanReplace(remote);
        var result = isValueFromLocalLog ? local : remote;
        var isConflict = ReportOutcome(key, local, result, wasMerged: localVersion.Origin.IsCoveredBy(remoteVersion.SeenWrites));
        if (isConflict && !Replay.IsBaseExact)
            localVersion.ClearSeenWrites(); // a member with the exact merge base may find no conflict; do not treat its command as stale
        else if (isConflict && Array.TrueForAll(localVersion.SeenWrites, Scope.LocalEntries.Contains))
            _conflictingKeyHashes.Add(keyHash); // the marker that ends the merge (Done) covers these writes, so do not announce yet
        else if (isConflict || (StoredItem.AreEqual(result, storedValue) && !localVersion.SeenWrites.All(write => Scope.RemoteEntries.Contains(write) || write.IsCoveredBy(remoteVersion.SeenWrites))))
            _unannouncedKeyHashes.Add(keyHash);

        (localVersion.ItemWithKey, localVersion.IsFromApplication) = (key, false);
        if (!isValueFromLocalLog || localVersion.SeenWrites.Length > 0)
        {
            var origin = !isValueFromLocalLog ? remoteVersion.Origin : localVersion.Origin == default ? localVersion.SeenWrites[^1] : localVersion.Origin;
            localVersion.AddSeenWrites(remoteVersion.SeenWrites);
            localVersion.SetOrigin(origin);
        }

        return result;
    }

    protected override bool IsStale(AppliedEntry entry, StoredItem key, StoredItem? value)
    {
        if (_versions.FindAnnouncedVersion(entry, HashKey(key)) is not var (writes, isStale))
            return base.IsStale(entry, key, value);

        // An application write made during the merge wins over concurrent values. It also wins over all values from the local log, even if
        // the sender has seen the write. The reason is that a local caller may have written the same value again, which the versions do not
        // record.
        var (state, isValueFromLocalLog) = (_versions[HashKey(key)], Scope.LocalEntries.Contains(writes[^1])); // the last write is the origin
        var isConcurrent = state.IsFromApplication && !Array.Exists(writes, state.Origin.MayPrecede);
        return isStale || (state.IsFromApplication && isValueFromLocalLog) || ((isConcurrent || isValueFromLocalLog) && !state.Origin.IsCoveredBy(writes) && !Scope.RemoteEntries.Contains(state.Origin));
    }

    protected override void ApplyToPreview(AppliedEntry entry, StoredItem key, StoredItem? value)
    {
        // A write that changed only the preview looks like a no-op in the log, so its version must be announced.
        if (!StoredItem.AreEqual(Core.Find(key), value) && StoredItem.AreEqual(Core.Find(entry.Before, key), value))
            _unannouncedKeyHashes.Add(HashKey(key));
        else if (!entry.IsMergeCommand && !StoredItem.AreEqual(Core.Find(entry.Before, key), Core.Find(key)))
            _conflictingKeyHashes.Add(HashKey(key));
        _versions.OnWritten(entry, HashKey(key), key);
        base.ApplyToPreview(entry, key, value);
    }

    protected override bool DropMergedChanges(VersionVector mergedEntries) => base.DropMergedChanges(mergedEntries) && _unannouncedKeyHashes.Count == 0;

    // If both logs are available, the versions already show which writes another member has merged. That member's done marker then matters
    // only for keys that conflict with a remote application write.
    protected override bool IsResolvedByOtherMerge(StoredItem key, VersionVector mergedEntries) => _versions[HashKey(key)].Origin is var origin && Replay.HasBothLogs
        ? mergedEntries.Contains(origin) && !Scope.RemoteEntries.Contains(origin) && _remoteVersions[HashKey(key)] is { IsFromApplication: true } remoteVersion && !Scope.LocalEntries.Contains(remoteVersion.Origin)
        : mergedEntries.Covers(Scope.MissingEntries) || (origin.Index > 0 && mergedEntries.Contains(origin));

    protected override List<byte[]> BuildNextBatch()
    {
        if (base.BuildNextBatch() is { Count: > 0 } batch)
            return batch;
        _inFlightAnnouncements = [.. _unannouncedKeyHashes.Take(MaxBatchCount)];
        _unannouncedKeyHashes.ExceptWith(_inFlightAnnouncements);
        return _inFlightAnnouncements is [] ? [] : [EncodeVersionsMarker([.. _inFlightAnnouncements.Select(GetVersion)])];
    }

    protected override bool TryAddToBatch(Batch batch, StoredItem key)
    {
        var keyHash = HashKey(key);
        var hasCommand = base.TryAddToBatch(batch, key);
        if ((hasCommand || _unannouncedKeyHashes.Contains(keyHash) || _conflictingKeyHashes.Contains(keyHash)) && _versions[keyHash].SeenWrites.Length > 0)
            batch.Versions.Add(GetVersion(keyHash));
        return hasCommand;
    }

    /// <summary>Returns true if the local value is newer, false if the remote value is newer, and null if the values are concurrent.</summary>
    private bool? IsLocalNewer(KeyState localVersion, KeyState remoteVersion)
    {
        if (localVersion.SeenWrites.Length == 0)
            return null;
        if (!Replay.HasRemoteLog)
            return Array.TrueForAll(localVersion.SeenWrites, HasRemoteSeen) ? false : null;
        var hasUnseenRemoteWrites = remoteVersion.GetWritesSince(localVersion.Origin).Any(write => !HasLocalSeen(write));
        return (HasLocalSeen(remoteVersion.Origin), HasRemoteSeen(localVersion.Origin)) switch
        {
            (false, false) => null,

            // Each log has seen the other's write, which is possible because a version can be announced without its value. The newer value
            // belongs to the log that has seen further writes since then.
            (true, true) => !hasUnseenRemoteWrites && !(Scope.RemoteEntries.Contains(localVersion.Origin) && localVersion.GetWritesSince(remoteVersion.Origin).All(HasRemoteSeen)),
            var (isNewer, _) => isNewer,
        };

        bool HasLocalSeen(EntryId write) => Scope.LocalEntries.Contains(write) || write.IsCoveredBy(localVersion.SeenWrites);
        bool HasRemoteSeen(EntryId write) => Scope.RemoteEntries.Contains(write) || write.IsCoveredBy(remoteVersion.SeenWrites);
    }

    private KeyVersion GetVersion(ulong keyHash) => new(keyHash, _versions[keyHash].GetWritesEndingWith(_versions[keyHash].Origin));

    // Without the state at the fork point, the effects of remote commands are unknown. Track only the markers in that case, which still
    // show what has been merged.
    private IEnumerable<int> TrackRemote(AppliedEntry entry) => Replay.HasRemoteLog || entry.Marker is not null ? TrackVersions(_remoteVersions, entry) : [];

    private IEnumerable<int> TrackVersions(KeyVersions versions, AppliedEntry entry)
    {
        if (entry.Marker is { Kind: MergeMarkerKind.Versions } marker)
            versions.OnAnnounced(marker.Versions);
        foreach (var change in Core.GetChanges(entry.Before, entry.After))
        {
            var keyHash = HashKey(change.LatestItem);
            versions[keyHash].ItemWithKey = change.LatestItem;
            if (versions.FindAnnouncedVersion(entry, keyHash) is { IsStale: true })
                versions[keyHash].StaleOverwrite ??= change;
            else
                versions.OnWritten(entry, keyHash, change.LatestItem);
            yield return 1;
        }
    }
}
