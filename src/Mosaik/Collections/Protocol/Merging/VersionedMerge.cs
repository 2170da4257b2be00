using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Merges a keyed collection after a network partition in which both sides accepted writes. The other side's (remote) log wins, and
/// this side's (local) log is rolled back. This class finds the keys whose local value is newer, and the base class writes them again.
/// </summary>
/// <remarks>
/// <para>A key's <i>version</i> (see <see cref="KeyVersions"/>) lists the writes that a log has seen, including the <i>origin</i>, the write
/// that produced the value. A value is newer if only its log has seen the other value's origin, and concurrent if neither log has. If the
/// required entries are no longer retained, the values are treated as concurrent, and the merge is reported as incomplete.</para>
/// <list type="number">
/// <item><see cref="FindChanges"/> replays both logs to compute the versions.</item>
/// <item><see cref="Resolve"/> picks each key's value. The results form the <i>preview</i> (<c>Core</c>), the state after the merge.</item>
/// <item>The base class proposes the values in batches. A <see cref="MergeMarker"/> before each batch announces the original versions, so
/// that the copied values do not look like new writes.</item>
/// <item>Meanwhile, the application and other members' merges keep writing to the log. <see cref="OnMarker"/>, <see cref="IsStale"/>
/// and <see cref="ApplyToPreview"/> handle their entries, so that the newer value prevails.</item>
/// </list>
/// </remarks>
internal sealed class VersionedMerge(CollectionCore core, PeerId localPeer, MergeScope scope, MergeReplay replay)
    : KeyedMerge(core, localPeer, scope, replay)
{
    // Initially, the key versions of the local log. Once a key is resolved, this holds its version in the preview.
    private readonly KeyVersions _versions = new();
    private readonly KeyVersions _remoteVersions = new();

    // Keys with writes that the remote log has not seen. Their versions must be announced in a marker even if no command is needed, for
    // example if a key was changed and then reverted.
    private readonly SortedSet<ulong> _unannouncedKeyHashes = [];
    private ulong[] _inFlightAnnouncements = [];

    // Keys whose local value was discarded, in a conflict or by a later application write. Other members would treat an announced write as
    // merged, so these versions are announced only just before the application writes the key again.
    private readonly HashSet<ulong> _discardedKeyHashes = [];

    /// <summary>Handles a committed marker from any member. <paramref name="mergedEntries"/> lists the writes merged so far.</summary>
    public override void OnMarker(MergeMarker marker, VersionVector mergedEntries)
    {
        foreach (var (keyHash, writes) in marker.Versions)
        {
            var version = _versions[keyHash];
            if (version.GetWritesSince(version.Origin).All(write => write.IsCoveredBy(writes)))
                _unannouncedKeyHashes.Remove(keyHash); // the marker announces everything that this member would

            // The marker's sender knows a newer write, and will propose it if necessary. Drop the local pending change.
            if (version.ItemWithKey is { } key && version.IsOlderThan(writes) && IsPending(key))
            {
                Core.Put(key, Core.Find(CommittedItems, key));
                version.SetOrigin(default);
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

    /// <summary>Computes the versions and resolves the keys. Yields the cost of each step, so that the caller can spread out the work.</summary>
    protected override IEnumerable<int> FindChanges(CollectionState local, Merge? unfinishedMerge)
    {
        // Compute the local versions, including those of an earlier merge that this merge has interrupted.
        foreach (var cost in ReplayLocal(unfinishedMerge, TrackLocal))
            yield return cost;
        foreach (var (keyHash, inheritedVersion) in (unfinishedMerge as VersionedMerge)?._versions.All ?? [])
        {
            var version = _versions[keyHash];
            version.ItemWithKey ??= inheritedVersion.ItemWithKey;
            version.StaleOverwrite = null;
            version.AddSeenWrites(inheritedVersion.SeenWrites);
            if (inheritedVersion.Origin != default)
                version.SetOrigin(inheritedVersion.Origin);
            yield return 1;
        }

        // Compute the remote versions.
        foreach (var cost in Replay.ReplayRemoteLog().SelectMany(entry => TrackRemote(entry).Append(entry.ReplayCost)))
            yield return cost;

        // Versions are needed only if another merge has changed either log. They are complete only if both logs could be fully replayed.
        Report.IsWriteOrderKnown = Replay.HasBothLogs || !Scope.NeedsKeyVersions;

        // Resolve every key that has a local version. If only the key's hash is known, from a marker, just pass its version on.
        var keys = new List<StoredItem>();
        foreach (var (keyHash, version) in _versions.All)
        {
            var key = version.ItemWithKey ?? _remoteVersions.Find(keyHash)?.ItemWithKey;
            if (key is not null)
                keys.Add(key);
            else if (!Array.TrueForAll(version.SeenWrites, Scope.RemoteEntries.Contains))
                _unannouncedKeyHashes.Add(keyHash);
            yield return 1;
        }

        foreach (var cost in ResolveAll(local, unfinishedMerge, keys))
            yield return cost;
    }

    /// <summary>Returns the value that a key gets in the preview. <paramref name="key"/> is any stored item with that key.</summary>
    protected override StoredItem? Resolve(StoredItem key, StoredItem? local, StoredItem? remote)
    {
        var keyHash = HashKey(key);
        var localVersion = _versions[keyHash];
        var remoteVersion = _remoteVersions.Find(keyHash) ?? new KeyState();

        // A delayed merge command may have overwritten a newer value (a stale overwrite). Compare the values from before that command.
        var storedValue = remote; // what the remote state actually holds
        local = localVersion.GetOriginValue(local);
        remote = remoteVersion.GetOriginValue(remote);

        // A fallback for missing versions: the local log changed the key and then reverted it, but another member has merged only the first
        // change. The revert must then be merged too. A value that is not IsFromApplication was copied there by a merge, and
        // SupersededValues holds the values that the local log has since replaced.
        var wasRevertedLocally = Scope.OverlapsOtherMerge && !remoteVersion.IsFromApplication
            && SupersededValues.Contains(HashKeyAndValue(key, remote));

        // The newer value wins. For concurrent values (null), the fallback and the base class's conflict rule decide.
        var prefersLocal = IsLocalNewer(localVersion, remoteVersion) ?? (wasRevertedLocally || ShouldLocalValueWin(key, local, remote));
        var isValueFromLocalLog = prefersLocal && Core.CanReplace(remote); // a write-once value cannot be replaced
        var result = isValueFromLocalLog ? local : remote;

        // A version is normally announced together with the key's merge command. There is no command if the local value has lost (a
        // conflict) or the result is already stored, so decide here whether the version needs an announcement of its own.
        var isConflict = ReportOutcome(key, local, result, wasMerged: localVersion.Origin.IsCoveredBy(remoteVersion.SeenWrites));
        if (isConflict && !Replay.IsBaseExact)
        {
            // This member no longer has the state from before the local changes, so the conflict may be false. Announce nothing, so that
            // a member that has that state can still merge the value.
            localVersion.ClearSeenWrites();
        }
        else if (isConflict && Array.TrueForAll(localVersion.SeenWrites, Scope.LocalEntries.Contains))
        {
            _discardedKeyHashes.Add(keyHash); // the marker that ends the merge covers these writes, so do not announce yet
        }
        else if (isConflict || (StoredItem.AreEqual(result, storedValue)
            && !localVersion.SeenWrites.All(HasRemoteSeen)))
        {
            _unannouncedKeyHashes.Add(keyHash);
        }

        // Turn the local version into the version of the result.
        localVersion.ItemWithKey = key;
        localVersion.IsFromApplication = false;
        var origin = remoteVersion.Origin;
        if (isValueFromLocalLog)
        {
            if (localVersion.SeenWrites is not [.., var lastSeenWrite])
                return result; // the local value's version is unknown
            origin = localVersion.Origin == default ? lastSeenWrite : localVersion.Origin;
        }

        localVersion.AddSeenWrites(remoteVersion.SeenWrites);
        localVersion.SetOrigin(origin);
        return result;

        bool HasRemoteSeen(EntryId write) => Scope.RemoteEntries.Contains(write) || write.IsCoveredBy(remoteVersion.SeenWrites);
    }

    /// <summary>Whether a committed merge command has overwritten a newer value, which must then be proposed again.</summary>
    protected override bool IsStale(AppliedEntry entry, StoredItem key, StoredItem? value)
    {
        if (_versions.FindAnnouncedVersion(entry, HashKey(key)) is not var (writes, isStale))
            return base.IsStale(entry, key, value); // no marker has announced a version for this command

        var state = _versions[HashKey(key)]; // the preview's version
        var isValueFromLocalLog = Scope.LocalEntries.Contains(writes[^1]); // the last announced write is the origin of the command's value

        // The application wrote the preview's value, and none of the command's writes can have followed that write in the same log.
        var isConcurrent = state.IsFromApplication && !Array.Exists(writes, state.Origin.MayPrecede);

        // The command's version may already have been outdated when it was announced. Also, a write that the application made during the
        // merge beats every value from the local log. This holds even if the command's sender has seen that write, because a local caller
        // may have written the same value again, which the versions do not record.
        if (isStale
            || (state.IsFromApplication && isValueFromLocalLog))
            return true;
        if (!isConcurrent && !isValueFromLocalLog)
            return false;

        // The preview's value must survive if neither the command's sender nor the remote side had seen it.
        return !state.Origin.IsCoveredBy(writes) && !Scope.RemoteEntries.Contains(state.Origin);
    }

    protected override void ApplyToPreview(AppliedEntry entry, StoredItem key, StoredItem? value)
    {
        // A write that changed only the preview looks like a no-op in the log, so its version must be announced.
        if (!StoredItem.AreEqual(Core.Find(key), value) && StoredItem.AreEqual(Core.Find(entry.Before, key), value))
            _unannouncedKeyHashes.Add(HashKey(key));
        else if (!entry.IsMergeCommand && !StoredItem.AreEqual(Core.Find(entry.Before, key), Core.Find(key)))
            _discardedKeyHashes.Add(HashKey(key)); // an application write has replaced a pending change
        _versions.OnWritten(entry, HashKey(key), key);
        base.ApplyToPreview(entry, key, value);
    }

    protected override bool DropMergedChanges(VersionVector mergedEntries) =>
        base.DropMergedChanges(mergedEntries) && _unannouncedKeyHashes.Count == 0;

    // Whether a pending key can be dropped because another member has finished merging mergedEntries.
    // - If both logs were replayed, the versions already show which writes that member has copied. Only a local write concurrent with a
    //   remote application write remains to be dropped.
    // - Otherwise, drop the key if that merge included its origin, or all local writes that the remote log lacked (MissingEntries).
    protected override bool IsResolvedByOtherMerge(StoredItem key, VersionVector mergedEntries)
    {
        var origin = _versions[HashKey(key)].Origin;
        return Replay.HasBothLogs
            ? mergedEntries.Contains(origin) && !Scope.RemoteEntries.Contains(origin)
                && HasUnseenRemoteApplicationWrite()
            : mergedEntries.Covers(Scope.MissingEntries) || (origin.Index > 0 && mergedEntries.Contains(origin));

        bool HasUnseenRemoteApplicationWrite() =>
            _remoteVersions[HashKey(key)] is { IsFromApplication: true } remoteVersion && !Scope.LocalEntries.Contains(remoteVersion.Origin);
    }

    // Once no merge commands remain, announces the versions of the keys that needed no command.
    protected override List<byte[]> BuildNextBatch()
    {
        if (base.BuildNextBatch() is { Count: > 0 } batch)
            return batch;
        _inFlightAnnouncements = [.. _unannouncedKeyHashes.Take(MaxBatchCount)];
        _unannouncedKeyHashes.ExceptWith(_inFlightAnnouncements);
        return _inFlightAnnouncements is [] ? [] : [EncodeVersionsMarker([.. _inFlightAnnouncements.Select(GetVersionToAnnounce)])];
    }

    protected override bool TryAddToBatch(Batch batch, StoredItem key)
    {
        var keyHash = HashKey(key);
        var hasCommand = base.TryAddToBatch(batch, key);
        var mustAnnounce = hasCommand || _unannouncedKeyHashes.Contains(keyHash) || _discardedKeyHashes.Contains(keyHash);
        if (mustAnnounce && _versions[keyHash].SeenWrites.Length > 0)
            batch.Versions.Add(GetVersionToAnnounce(keyHash));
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
            (true, false) => true,
            (false, true) => false,

            // Each log has seen the other's write, which is possible because a version can be announced without its value. The newer value
            // belongs to the log that has seen further writes since then.
            (true, true) => !hasUnseenRemoteWrites && !HasRemoteCaughtUp(),
        };

        bool HasRemoteCaughtUp() =>
            Scope.RemoteEntries.Contains(localVersion.Origin) && localVersion.GetWritesSince(remoteVersion.Origin).All(HasRemoteSeen);
        bool HasLocalSeen(EntryId write) => Scope.LocalEntries.Contains(write) || write.IsCoveredBy(localVersion.SeenWrites);
        bool HasRemoteSeen(EntryId write) => Scope.RemoteEntries.Contains(write) || write.IsCoveredBy(remoteVersion.SeenWrites);
    }

    // A marker lists a key's seen writes with the origin last.
    private KeyVersion GetVersionToAnnounce(ulong keyHash) => new(keyHash, _versions[keyHash].GetWritesEndingWith(_versions[keyHash].Origin));

    // Only the entries after the last gap in the retained local log are tracked.
    private IEnumerable<int> TrackLocal(AppliedEntry entry) => entry.Id.Index > Replay.ContiguousAfterIndex ? TrackVersions(_versions, entry) : [];

    // Without the state from which the logs diverged, the effects of remote commands are unknown. Track only the markers in that case,
    // which still show what has been merged.
    private IEnumerable<int> TrackRemote(AppliedEntry entry) =>
        Replay.HasRemoteLog || entry.Marker is not null ? TrackVersions(_remoteVersions, entry) : [];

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
