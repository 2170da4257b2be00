using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Merges a collection after a network partition. The other side's (remote) log has won, and the local log is discarded. For each key that
/// changed locally, this class decides whether to write the local value again into the remote log.
/// </summary>
/// <remarks>
/// <para>This best-effort variant is for logs whose leader ran the Rust implementation. Two such leaders can use the same term, so term and
/// index do not identify an entry, and only values can be compared. Each key ends up with a value that it had on some side, during or
/// shortly before the partition. That value is not necessarily the latest.</para>
/// <para>The iterators yield the cost of each step, so that the caller can run the work in slices.</para>
/// </remarks>
internal sealed class ValueMerge(CollectionCore core, PeerId localPeer, MergeScope scope, MergeReplay replay)
    : KeyedMerge(core, localPeer, scope, replay)
{
    // The other members of the losing side merge too. Maps the hash of each key and value that they wrote to its last remote log index.
    private readonly Dictionary<UInt128, ulong> _mergeIndexByValue = [];

    // unfinishedMerge is an earlier merge that was interrupted, or null.
    protected override IEnumerable<int> FindChanges(CollectionState local, Merge? unfinishedMerge) =>
        ReplayLocal(unfinishedMerge, onEntry: static _ => []) // finds the values that the local log has overwritten
            .Concat(ReplayRemote()) // finds the values that other members have already merged
            .Concat(ResolveAll(local, unfinishedMerge, additionalKeys: [])); // calls Resolve for each locally changed key

    /// <summary>Chooses the value of a key, which is passed as any item that has that key. Null means that the key is absent.</summary>
    protected override StoredItem? Resolve(StoredItem key, StoredItem? local, StoredItem? remote)
    {
        // If another member has already merged the local value and the application has overwritten it since, it must not be merged again.
        // That does not apply if the remote value comes from a later merge, rather than from the application.
        var localMergeIndex = _mergeIndexByValue.GetValueOrDefault(HashKeyAndValue(key, local)); // 0 if never merged
        var remoteMergeIndex = _mergeIndexByValue.GetValueOrDefault(HashKeyAndValue(key, remote));
        var wasMerged = localMergeIndex > remoteMergeIndex;

        // A local change wins if the remote side left the key unchanged, removed it, or has a value that the local log has overwritten.
        // CanReplace is false only for a write-once value that is already set.
        var result = !wasMerged && ShouldLocalValueWin(key, local, remote) && Core.CanReplace(remote) ? local : remote;
        ReportOutcome(key, local, result, wasMerged);
        return result;
    }

    private IEnumerable<int> ReplayRemote()
    {
        foreach (var entry in Replay.ReplayRemoteLog())
        {
            foreach (var change in entry.IsMergeCommand ? Core.GetChanges(entry.Before, entry.After) : [])
                _mergeIndexByValue[HashKeyAndValue(change.LatestItem, change.After)] = entry.Id.Index;
            yield return entry.ReplayCost;
        }
    }
}
