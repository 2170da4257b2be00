using Mosaik.Collections.Persistent;
using Mosaik.Groups;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Observes the commands and snapshots that a replica applies, so that the simulation can check them against its reference model.
/// </summary>
internal interface IHistoryObserver
{
    void OnApplied(LogCursor entry, byte[] command, MergeMarker? marker, CollectionCore core);

    void OnInstalled(LogCursor lastIncluded, Tree<StoredItem> items, Merge? merge);
}
