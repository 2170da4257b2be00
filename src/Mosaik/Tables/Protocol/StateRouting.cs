using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Lets transactions treat a standalone table and a database alike. In a database, each key of a proposal starts with the id of a table or an
/// index. A standalone table has the id 0, and its keys have no prefix.
/// </summary>
internal static class StateRouting
{
    /// <summary>Returns the rows of a table, or the entries of an index.</summary>
    public static Tree<StoredItem> GetTree(this TableState state, ulong id) =>
        state is DatabaseState database ? database.FindTable(id)?.Items ?? database.FindIndex(id)?.Entries ?? default : state.Items;

    /// <summary>Returns rows or entries that are exact only within the range of a condition, which can be faster.</summary>
    public static Tree<StoredItem> GetTree(this TableState state, ReadCondition read) =>
        (state as DatabaseState)?.FindIndex(state.GetId(read.From)) is { IsComplete: true, View: { } view }
            ? view.GetEntries(state.RemovePrefix(read))
            : state.GetTree(state.GetId(read.From));

    public static IndexDefinition? FindIndexDefinition(this TableState state, ulong id) => (state as DatabaseState)?.FindIndex(id)?.Definition;

    public static ulong GetId(this TableState state, byte[] wireKey) => state is DatabaseState ? WireKey.ReadId(wireKey) : 0;

    public static byte[] RemovePrefix(this TableState state, byte[] wireKey) => state is DatabaseState ? wireKey[WireKey.IdBytes..] : wireKey;

    public static ReadCondition RemovePrefix(this TableState state, ReadCondition read) =>
        read with { From = state.RemovePrefix(read.From), To = read.To is null ? null : state.RemovePrefix(read.To) };

    public static TableItem? FindRow(this TableState state, byte[] wireKey) =>
        state.GetTree(state.GetId(wireKey)).Find(wireKey.AsSpan(state is DatabaseState ? WireKey.IdBytes : 0));

    // Each row of a small range gets a tombstone. Many range removals in one batch would therefore delay other writes.
    public static long CountWrittenRows(this TableState state, Proposal proposal)
    {
        long rows = proposal.Writes.Length;
        foreach (var write in proposal.Writes)
        {
            if (write.Kind == WriteKind.RemoveRange)
                rows += state.GetTree(state.GetId(write.SortKey)).LocateRange(state.RemovePrefix(write.Range)).Count;
        }

        return rows;
    }

    public static bool Satisfies(this TableState state, ReadCondition read)
    {
        // A single key of an index requires that the index is enforced.
        var id = state.GetId(read.From);
        return read.To is null && state is DatabaseState database && database.FindTable(id) is null
            ? database.FindIndex(id) is { IsEnforced: true }
            : state.GetTree(read).Satisfies(state.RemovePrefix(read));
    }

    /// <summary>Whether a write changes a row that a condition covers, directly or through an index.</summary>
    public static bool Invalidates(this TableState state, RowWrite write, ReadCondition read)
    {
        if (read.To is null || state.FindIndexDefinition(state.GetId(read.From)) is not { } index)
            return read.Covers(write.SortKey);
        if (write.Kind == WriteKind.Enqueue || state.GetId(write.SortKey) != index.TableId)
            return false;
        var newRow = write.Kind == WriteKind.Set ? TransactionAttempt.CreateWrittenRow(state.RemovePrefix(write.SortKey), write.Content) : null;
        return IsCovered(newRow) || IsCovered(state.FindRow(write.SortKey));

        bool IsCovered(TableItem? row) => row is not null && state.RemovePrefix(read).Covers(IndexEntry.Create(index, row).KeyBytes);
    }
}
