using System.IO.Hashing;
using System.Text;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Cli.Collections;

/// <summary>
/// Decides what the rows of a file do to a table, and finds the violations of its unique indexes (docs/operations/cli.md#importing-into-a-table).
/// The plan remembers only hashes of the rows that it has selected.
/// </summary>
/// <param name="addsOnlyMissing">Whether existing rows are kept.</param>
/// <param name="hasEqualValue">Compares the value of a stored row with that of a new row.</param>
/// <param name="checkWrite">Receives the line of each row that will be written. It may refuse the row.</param>
/// <param name="formatKey">Formats a row's key for a message.</param>
internal sealed class TableImportPlan(
    bool addsOnlyMissing, Func<TableItem, TableItem, bool> hasEqualValue, Action<int> checkWrite, Func<TableItem, string> formatKey)
{
    private readonly Dictionary<(ulong, ulong), int> _rowLines = []; // the last line that writes each row
    private readonly Dictionary<(ulong, ulong), int> _indexKeyLines = []; // the last line that takes each key of a unique index
    private readonly HashSet<int> _replacedLines = []; // JSON Lines may repeat a row's key

    /// <summary>Counts the selected rows, or is null if their memory is not checked.</summary>
    public ImportGrowth? Growth { get; init; }

    /// <summary>Hashes bytes to 128 bits, which stand for the bytes. A tuple needs less padding than <see cref="UInt128"/>.</summary>
    public static (ulong, ulong) Hash(ReadOnlySpan<byte> bytes, ulong seed = 0)
    {
        var hash = XxHash128.HashToUInt128(bytes, (long)seed);
        return ((ulong)(hash >> 64), (ulong)(hash & ulong.MaxValue));
    }

    /// <summary>Returns the effect of each row of the next transaction. The earlier transactions need not have been applied to <paramref name="table"/>.</summary>
    /// <param name="rows">The rows, in the order of the file.</param>
    /// <param name="table">The stored rows.</param>
    /// <param name="indexes">The table's enforced unique indexes.</param>
    /// <param name="now">The Unix time in milliseconds at which the file's rows count as expired.</param>
    /// <param name="storedTime">The same for stored rows.</param>
    /// <exception cref="RefusedRowException">The transaction would violate a unique index, or the check refuses one of its rows.</exception>
    public RowEffect[] Add(ImportedRow[] rows, TableState table, IndexState[] indexes, long now, long storedTime)
    {
        var effects = Array.ConvertAll(rows, row => Select(row, table.Items.Find(row.Write.SortKey) is { } stored && !stored.IsOverdue(storedTime) ? stored : null, now));

        // As in the database, only the net effect of a transaction counts, so two of its rows can swap their values.
        foreach (var row in rows.Where((row, i) => effects[i] is RowEffect.Added or RowEffect.Changed && !_replacedLines.Contains(row.Line)))
        {
            foreach (var index in indexes)
                Claim(row, index, storedTime);
        }

        return effects;
    }

    private static string FormatMembers(IndexDefinition index, TableItem row)
    {
        var (json, locations) = (row.GetPart(1).ToArray(), new JsonLocation[IndexDefinition.MaxMembers]);
        JsonPathScanner.Locate(json, index.Members, locations);
        return string.Join(", ", index.Members.Zip(locations, (member, location) =>
            member.IsInKey || location.MissingDepth is not null ? member.Name : $"{member.Name} {Encoding.UTF8.GetString(json, location.Start, location.Length)}"));
    }

    private RowEffect Select(ImportedRow row, TableItem? stored, long now)
    {
        // Writing an expired row would delete an existing row with the same key.
        if (row.Write.Lifetime == LifetimeKind.Until && row.Write.Milliseconds <= now)
            return RowEffect.Expired;
        var key = Hash(row.Write.SortKey);
        var isRepeated = _rowLines.TryGetValue(key, out var earlierLine);
        if (!isRepeated && stored is { Owner: 0 } && stored.ExpiresAt == row.Write.Milliseconds && hasEqualValue(stored, row.ToItem()))
            return RowEffect.Unchanged;
        var exists = isRepeated || stored is not null;
        if (exists && addsOnlyMissing)
            return RowEffect.Kept;
        checkWrite(row.Line);
        if (isRepeated)
            _replacedLines.Add(earlierLine);
        else
            Growth?.AddRow(row.ToItem(), stored);
        _rowLines[key] = row.Line;
        return exists ? RowEffect.Changed : RowEffect.Added;
    }

    private void Claim(ImportedRow row, IndexState index, long now)
    {
        var entry = IndexEntry.Create(index.Definition, row.ToItem());
        if (entry.KeyKind != IndexKeyKind.Value)
            return;
        var (key, position) = (Hash(entry.IndexKey, index.Definition.Id), index.Entries.FindPosition(entry.IndexKey.ToArray()));
        var holder = position < index.Entries.Count && index.Entries[position] is IndexEntry stored && stored.IndexKey.SequenceEqual(entry.IndexKey) ? stored.Row : null;
        var other = _indexKeyLines.TryGetValue(key, out var line) && !_replacedLines.Contains(line) ? $"line {line}"
            : holder is not null && !holder.IsOverdue(now) && !_rowLines.ContainsKey(Hash(holder.KeyBytes)) ? $"the stored row with the key {formatKey(holder)}"
            : null;
        _indexKeyLines[key] = other is null ? row.Line : throw new RefusedRowException(
            row.Line,
            $"the row with the key {formatKey(entry.Row)} has the same {FormatMembers(index.Definition, entry.Row)} as {other}, which a unique index forbids; "
            + "change or remove one of the two rows");
    }
}

/// <summary>A row of an imported file.</summary>
internal readonly record struct ImportedRow(int Line, RowWrite Write)
{
    public TableItem ToItem() => TableItem.Create(new EncodedWrite(Write), revision: 0, expiresAt: 0, owner: 0);
}

internal enum RowEffect
{
    Added,
    Changed,
    Unchanged,

    /// <summary>The stored row differs, but the import adds only missing rows.</summary>
    Kept,
    Expired,
}
