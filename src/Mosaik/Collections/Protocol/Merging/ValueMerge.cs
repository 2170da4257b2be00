using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// The best-effort merge for logs that a Rust member has led. Two Rust leaders can share a term, so entries have no ids and only values can be
/// compared. It guarantees that a key ends with a value that it had on some side shortly before the partition or later, not with the latest one.
/// </summary>
internal sealed class ValueMerge(CollectionCore core, PeerId self, MergeScope scope, Replay replay) : KeyedMerge(core, self, scope, replay)
{
    // The last remote index at which another member's merge wrote each value.
    private readonly Dictionary<UInt128, ulong> _mergedAt = [];

    protected override IEnumerable<int> FindChanges(CollectionState local, Merge? unfinished) =>
        ReplayLocal(unfinished, static _ => []).Concat(ReplayRemote()).Concat(ResolveAll(local, unfinished, []));

    protected override StoredItem? Resolve(StoredItem key, StoredItem? local, StoredItem? remote)
    {
        // The states alone do not distinguish a change that was never merged from one that the application has undone since.
        var wasMerged = _mergedAt.GetValueOrDefault(HashOf(key, local)) > _mergedAt.GetValueOrDefault(HashOf(key, remote));
        var result = !wasMerged && WinsThreeWay(key, local, remote) && Core.CanReplace(remote) ? local : remote;
        ReportOutcome(key, local, result, wasMerged);
        return result;
    }

    private IEnumerable<int> ReplayRemote()
    {
        foreach (var entry in Replay.Remote())
        {
            foreach (var change in entry.IsTagged ? Core.Changes(entry.Before, entry.After) : [])
                _mergedAt[HashOf(change.Either, change.After)] = entry.Id.Index;
            yield return entry.Steps;
        }
    }
}
