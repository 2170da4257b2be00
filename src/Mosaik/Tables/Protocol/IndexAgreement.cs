using System.Runtime.InteropServices;
using Mosaik.Collections;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Proves that a query of an index returns the rows that C# would select, if a member's type compares values differently from their index keys
/// (docs/protocol/index-keys.md#agreement-with-c). The class follows the entries incrementally, so that a proof normally reads at most four rows.
/// </summary>
/// <remarks>The caller must hold <see cref="SyncRoot"/>, and call <see cref="Advance"/> before a question.</remarks>
internal sealed class IndexAgreement(IndexBinding binding)
{
    private const int MaxRecentRows = 8, SpareHashes = 16;

    private readonly IndexMemberBinding[] _members = binding.Members;
    private readonly Dictionary<(int Member, int ValueHash), Spelling> _spellings = [];
    private readonly Dictionary<StoredItem, IndexValue[]?> _recentRows = []; // a row is read again as the neighbor of the next row
    private Tree<StoredItem> _entries;
    private (StoredItem First, StoredItem Second)? _disorder;

    public object SyncRoot => this;

    /// <summary>Whether the entries are in the order of the members' own <c>CompareTo</c>.</summary>
    public bool IsOrdered => _disorder is null;

    /// <summary>Switches to another version of the entries, which may be older. Only the rows that differ are deserialized.</summary>
    public void Advance(Tree<StoredItem> entries)
    {
        var previous = _entries;
        _entries = entries;

        // The other pairs were not examined while one was out of order. A hash code that varies for one row would let the spellings grow.
        if ((_disorder is var (first, second) && !(Contains(first) && Contains(second))) || _spellings.Count > (2L * _members.Length * previous.Count) + SpareHashes)
        {
            _spellings.Clear();
            (previous, _disorder) = (default, null);
        }

        foreach (var (before, after) in TreeDifference.EnumerateChanges(previous, entries, StoredItem.CompareKeys))
        {
            if (before is not null && after is not null)
                continue; // the row has kept its index key
            if ((before ?? after) is not { } entry || Read(entry) is not { } values)
                continue;
            Count(values, after is null ? -1 : 1);
            if (after is not null && _disorder is null && Array.Exists(_members, static member => member.Compare is not null))
                _disorder = FindDisorder(after, values); // a removal leaves sorted entries sorted
        }

        _recentRows.Clear();

        bool Contains(StoredItem entry) => Locate(entry.KeyBytes) is var position && position < entries.Count && StoredItem.CompareKeys(entries[position], entry) == 0;
    }

    /// <summary>Returns the positions of the entries that the index returns for a query.</summary>
    /// <param name="entries">All entries of the index.</param>
    /// <param name="from">The leading members that a row must have, or the inclusive start of a range.</param>
    /// <param name="to">The exclusive end of the range, or null.</param>
    public static (int Start, int End) Locate(Tree<StoredItem> entries, IndexValue[] from, IndexValue[]? to)
    {
        byte[] fromKey = [.. from.SelectMany(static value => value.Key)];
        byte[] toKey = to is null ? [.. fromKey, byte.MaxValue] : [.. to.SelectMany(static value => value.Key)];
        return (entries.FindPosition(RowProbe.FromSortKey(fromKey), out _), entries.FindPosition(RowProbe.FromSortKey(toKey), out _));
    }

    /// <summary>
    /// Returns whether the index selects the same rows as C#, in any order. If the summaries cannot prove that, the method reads all rows that
    /// have the leading members on which both bounds agree.
    /// </summary>
    public bool Agrees(IndexValue[] from, IndexValue[]? to)
    {
        var (start, end) = Locate(_entries, from, to);
        var isProven = HasOneSpelling(from) && (to is null || (IsOrdered && Separates(start, from) && Separates(end, to)));
        var agrees = isProven || Scan();
        _recentRows.Clear();
        return agrees;

        bool Separates(int position, IndexValue[] bound) =>
            (FindNeighbor(position - 1, -1) is not (_, var before) || Compare(before, bound) < 0)
            && (FindNeighbor(position, 1) is not (_, var after) || Compare(after, bound) >= 0);

        bool Scan()
        {
            var (first, last) = Locate(_entries, [.. from.TakeWhile((value, i) => !_members[i].HasOwnEquality && CompareKeys(value, (to ?? from)[i]) == 0)], to: null);
            int[] edges = [start - 1, start, end - 1, end]; // a wrong answer usually shows here, which spares the other rows
            return edges.Where(position => position >= first && position < last).Concat(Enumerable.Range(first, last - first)).All(position =>
                binding.ReadValues((IndexEntry)_entries[position]) is not { } row || IsSelected(row) == (position >= start && position < end));
        }

        // A lookup uses only Equals, because CompareTo may rank different values equally.
        bool IsSelected(IndexValue[] row) => to is null ? Compare(row, from, usesOrder: false) == 0 : Compare(row, from) >= 0 && Compare(row, to) < 0;
    }

    private static int CompareKeys(IndexValue left, IndexValue right) => left.Key.AsSpan().SequenceCompareTo(right.Key);

    private static int GetKeyHash(IndexValue value)
    {
        var hash = default(HashCode);
        hash.AddBytes(value.Key);
        return hash.ToHashCode();
    }

    private bool HasOneSpelling(IndexValue[] query) => query.Index().All(member =>
        !_spellings.TryGetValue((member.Index, member.Item.Hash), out var spelling) || (!spelling.HasOthers && spelling.KeyHash == GetKeyHash(member.Item)));

    private void Count(IndexValue[] row, int sign)
    {
        foreach (var (i, value) in row.Index())
        {
            if (!_members[i].HasOwnEquality || value.Value is null)
                continue;
            var keyHash = GetKeyHash(value);
            var known = _spellings.GetValueOrDefault((i, value.Hash), new(keyHash, Count: 0, HasOthers: false));
            if (known.Count + sign > 0)
                _spellings[(i, value.Hash)] = new(known.KeyHash, known.Count + sign, known.HasOthers || known.KeyHash != keyHash);
            else
                _spellings.Remove((i, value.Hash));
        }
    }

    // Values that are equal but have different keys also count, because the next member is not sorted across them.
    private (StoredItem, StoredItem)? FindDisorder(StoredItem entry, IndexValue[] values)
    {
        var position = Locate(entry.KeyBytes);
        if (FindNeighbor(position - 1, -1) is var (before, lower) && CompareNeighbors(lower, values) >= 0)
            return (before, entry);
        return FindNeighbor(position + 1, 1) is var (after, higher) && CompareNeighbors(values, higher) >= 0 ? (entry, after) : null;
    }

    /// <summary>Compares the first member in which two consecutive entries differ. The result is negative if they are in order.</summary>
    private int CompareNeighbors(IndexValue[] first, IndexValue[] second)
    {
        var i = 0;
        while (i < first.Length && CompareKeys(first[i], second[i]) == 0)
            i++;
        return i < first.Length && _members[i].Compare is not null ? Compare(i, first[i], second[i]) : -1;
    }

    private int Compare(IndexValue[] row, IndexValue[] query, bool usesOrder = true)
    {
        var order = 0;
        for (var i = 0; order == 0 && i < query.Length; i++)
            order = Compare(i, row[i], query[i], usesOrder);
        return order;
    }

    private int Compare(int member, IndexValue left, IndexValue right, bool usesOrder = true)
    {
        var keyOrder = CompareKeys(left, right);
        if (keyOrder == 0 || !_members[member].HasOwnEquality || left.Value is not { } first || right.Value is not { } second)
            return keyOrder;

        // A type may refuse to compare two values, such as amounts in different currencies. Only the keys order those.
        var order = IndexTypes.Probe<object>(() => first.Equals(second) ? 0 : usesOrder ? _members[member].Compare?.Invoke(first, second) : null);
        return order as int? ?? keyOrder;
    }

    private (StoredItem Entry, IndexValue[] Values)? FindNeighbor(int position, int step)
    {
        for (; position >= 0 && position < _entries.Count; position += step)
        {
            if (Read(_entries[position]) is { } values)
                return (_entries[position], values);
        }

        return null;
    }

    private IndexValue[]? Read(StoredItem entry)
    {
        if (_recentRows.TryGetValue(entry, out var values))
            return values;
        if (_recentRows.Count == MaxRecentRows)
            _recentRows.Clear();
        return _recentRows[entry] = binding.ReadValues((IndexEntry)entry);
    }

    private int Locate(ReadOnlySpan<byte> key) => _entries.FindPosition(RowProbe.FromSortKey(key), out _);

    /// <summary>Summarizes the rows whose member has one hash code. Equal values have equal hash codes, so they share this summary.</summary>
    /// <param name="KeyHash">The hash of the first row's index key.</param>
    /// <param name="Count">The number of rows.</param>
    /// <param name="HasOthers">Whether a row has had another index key.</param>
    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Spelling(int KeyHash, int Count, bool HasOthers);
}

/// <summary>One member of a row or of a query.</summary>
/// <param name="Value">The value that the application's lambda returns. It is null for a member of the table's key.</param>
/// <param name="Key">The member's part of the index key.</param>
/// <param name="Hash">The hash code of the value.</param>
internal readonly record struct IndexValue(object? Value, byte[] Key, int Hash);
