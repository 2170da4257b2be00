using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// The best-effort merge after a network partition, for logs that had a Rust leader. Two Rust leaders can use the same term, so entries
/// cannot be identified by term and index, and only values can be compared. Each key ends up with a value that it had on some side, during
/// or shortly before the partition. That value is not necessarily the latest.
/// </summary>
internal sealed class ValueMerge(CollectionCore core, PeerId localPeer, MergeScope scope, MergeReplay replay) : KeyedMerge(core, localPeer, scope, replay)
{
    // For each value that another member's merge has written, the index of the last such write in the remote log.
    private readonly Dictionary<UInt128, ulong> _mergeIndexByValue = [];

    protected override IEnumerable<int> FindChanges(CollectionState local, Merge? unfinishedMerge) =>
        ReplayLocal(unfinishedMerge, static _ => []).Concat(ReplayRemote()).Concat(ResolveAll(local, unfinishedMerge, []));

    /// <summary>Chooses the value of a key, which is passed as any item that has that key.</summary>
    protected override StoredItem? Resolve(StoredItem key, StoredItem? local, StoredItem? remote)
    {
        // Check the remote log, because the final states look the same whether a change was never merged, or was merged and then undone by
        // the application.
        var wasMerged = _mergeIndexByValue.GetValueOrDefault(HashKeyAndValue(key, local)) > _mergeIndexByValue.GetValueOrDefault(HashKeyAndValue(key, remote));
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
