using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>An immutable state of an index.</summary>
/// <param name="Definition">The index's definition.</param>
/// <param name="EntryCount">The number of rows that the build has reached.</param>
/// <param name="IsComplete">Whether every row has an entry.</param>
/// <param name="IsEnforced">Whether the index is unique and refuses duplicates.</param>
/// <param name="DuplicateCount">How many rows must change before a unique index can be enforced.</param>
/// <param name="HeapBytes">The estimated size of the complete index.</param>
internal sealed record IndexState(IndexDefinition Definition, int EntryCount, bool IsComplete, bool IsEnforced, int DuplicateCount, long HeapBytes)
{
    /// <summary>One <see cref="IndexEntry"/> for each row, in key order. The tree is empty until the index is complete.</summary>
    /// <remarks>Shortly after a large range removal, the first read takes time in proportion to that range.</remarks>
    public Tree<StoredItem> Entries { get => IsComplete && View is { } view ? view.Entries : field; init; }

    /// <summary>The number of rows in which an indexed member has the wrong type.</summary>
    public int InvalidCount { get => field > 0 && View is { } view ? view.CountInvalid() : field; init; }

    /// <summary>The entries of an index that has yet to delete those of removed rows, or null.</summary>
    public StaleIndexView? View { get; init; }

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
