using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Merges a collection after a network partition: carries changes from the local log, which is discarded, into the remote log, which wins.
/// This best-effort variant is for logs whose leader ran the Rust implementation. Two such leaders can use the same term, so entries
/// cannot be identified by term and index, and only values can be compared. Each key ends up with a value that it had on some side, during
/// or shortly before the partition. That value is not necessarily the latest.
/// </summary>
/// <remarks>
/// The merge replays the local log to find overwritten values, replays the remote log to find what other members have already merged, and
/// then resolves each locally changed key. The iterators yield the cost of each step, so that the caller can run the work in slices.
/// </remarks>
internal sealed class ValueMerge(CollectionCore core, PeerId localPeer, MergeScope scope, MergeReplay replay)
    : KeyedMerge(core, localPeer, scope, replay)
{
    // For each value that another member's merge has written, the index of the last such write in the remote log.
    private readonly Dictionary<UInt128, ulong> _mergeIndexByValue = [];

    protected override IEnumerable<int> FindChanges(CollectionState local, Merge? unfinishedMerge) =>
        ReplayLocal(unfinishedMerge, onEntry: static _ => []).Concat(ReplayRemote()).Concat(ResolveAll(local, unfinishedMerge, additionalKeys: []));

    /// <summary>Chooses the value of a key, which is passed as any item that has that key.</summary>
    protected override StoredItem? Resolve(StoredItem key, StoredItem? local, StoredItem? remote)
    {
        // If another member has already merged the local value and the application has overwritten it since, it must not be merged again.
        var localMergeIndex = _mergeIndexByValue.GetValueOrDefault(HashKeyAndValue(key, local)); // 0 if never merged
        var remoteMergeIndex = _mergeIndexByValue.GetValueOrDefault(HashKeyAndValue(key, remote));
        var wasMerged = localMergeIndex > remoteMergeIndex;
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
