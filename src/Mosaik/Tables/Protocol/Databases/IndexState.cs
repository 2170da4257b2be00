using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>An immutable state of an index.</summary>
/// <param name="Definition">The index's definition.</param>
/// <param name="Entries">One <see cref="IndexEntry"/> for each row, in key order. The tree is empty until the index is complete.</param>
/// <param name="EntryCount">The number of rows that the build has reached.</param>
/// <param name="IsComplete">Whether every row has an entry.</param>
/// <param name="IsEnforced">Whether the index is unique and refuses duplicates.</param>
/// <param name="DuplicateCount">How many rows must change before a unique index can be enforced.</param>
/// <param name="InvalidCount">The number of rows in which an indexed member has the wrong type.</param>
/// <param name="HeapBytes">The estimated size of the complete index.</param>
internal sealed record IndexState(
    IndexDefinition Definition, Tree<StoredItem> Entries, int EntryCount, bool IsComplete, bool IsEnforced, int DuplicateCount, int InvalidCount, long HeapBytes)
{
    public bool IsReady => IsComplete && IsEnforced == Definition.IsUnique;

    /// <summary>Returns two rows that violate a unique index, or null. If there are such rows, the search may visit every entry.</summary>
    public (TableItem First, TableItem Second)? FindDuplicates()
    {
        IndexEntry? previous = null;
        foreach (var item in DuplicateCount == 0 ? default : Entries)
        {
            var entry = (IndexEntry)item;
            if (entry.KeyKind == IndexKeyKind.Value && previous is not null && previous.IndexKey.SequenceEqual(entry.IndexKey))
                return (previous.Row, entry.Row);
            previous = entry;
        }

        return null;
    }
}
