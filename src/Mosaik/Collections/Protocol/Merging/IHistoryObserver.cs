using Mosaik.Collections.Persistent;
using Mosaik.Groups;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>Receives everything that a replica applies, for the simulation's reference model.</summary>
internal interface IHistoryObserver
{
    void OnApplied(LogCursor entry, byte[] command, MergeMarker? marker, CollectionCore core);

    void OnInstalled(LogCursor anchor, Tree<StoredItem> items, Merge? merge);
}
