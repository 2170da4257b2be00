using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Collections;

/// <summary>
/// Finds the rows whose entry has another key than the deserialized row, because this release changes a member while it reads the row, for example
/// in a setter. The CLI or another release can write such a row at any time (docs/protocol/index-keys.md#misplaced-rows). The class is thread-safe.
/// </summary>
internal sealed class MisplacedRows(IndexBinding binding)
{
    private const int MaxCheapChanges = 16;

    private static readonly ImmutableSortedSet<Place> None =
        ImmutableSortedSet.Create<Place>(Comparer<Place>.Create(static (left, right) => left.Key.AsSpan().SequenceCompareTo(right.Key)));

    private readonly Lock _lock = new();

    // Without these results, the queries of an old snapshot and of the current state would each read all rows that have changed between the two.
    private readonly ConditionalWeakTable<TreeNode, ImmutableSortedSet<Place>> _distantResults = [];
    private volatile Result _latest = new(default, None);

    /// <summary>Returns the misplaced rows that are in a range of the entries' keys, or belong there.</summary>
    public IEnumerable<MisplacedRow> Find(Tree<StoredItem> entries, byte[] from, byte[] to, CancellationToken cancellationToken = default)
    {
        var places = _latest is var latest && latest.Entries.Root == entries.Root ? latest.Places : Advance(entries, cancellationToken);
        return places.IsEmpty ? [] : Select(places, from, to);
    }

    private static IEnumerable<MisplacedRow> Select(ImmutableSortedSet<Place> places, byte[] from, byte[] to)
    {
        var start = places.IndexOf(new(from, Row: default));
        for (var i = start < 0 ? ~start : start; i < places.Count && places[i].Key.AsSpan().SequenceCompareTo(to) < 0; i++)
            yield return places[i].Row;
    }

    // The entries may also be older than the latest ones. Only the rows that differ are deserialized.
    private ImmutableSortedSet<Place> Advance(Tree<StoredItem> entries, CancellationToken cancellationToken)
    {
        if (_distantResults.TryGetValue(entries.Root, out var places))
            return places;
        lock (_lock)
        {
            (var previous, places) = _latest;
            var (added, changeCount) = (None, 0);
            foreach (var (before, after) in TreeDifference.EnumerateChanges(previous, entries, StoredItem.CompareKeys))
            {
                cancellationToken.ThrowIfCancellationRequested();
                changeCount++;
                if (before is not null && !places.IsEmpty && places.TryGetValue(new(before.KeyBytes.ToArray(), Row: default), out var place))
                    places = places.Remove(place).Remove(place with { Key = place.Row.ReadKey });
                if (after is IndexEntry entry && Examine(entry) is { } row)
                    added = added.Add(new(entry.KeyBytes.ToArray(), row)).Add(new(row.ReadKey, row));
            }

            places = places.Union(added); // after the removals, because two versions of a row can have the same ReadKey
            if (changeCount > MaxCheapChanges)
                _distantResults.AddOrUpdate(entries.Root, places);
            _latest = new(entries, places);
            return places;
        }
    }

    // A row without a revision is a write of a running transaction, which its encoding has checked.
    private MisplacedRow? Examine(IndexEntry entry) => entry.Row is { Revision: > 0 } row && binding.FindMismatch(row.GetPart(1)) is { } mismatch
        ? new(row, binding.ReadMembers(row) is { } values ? [.. values.SelectMany(static value => value.Key), .. entry.RowKey] : entry.KeyBytes.ToArray(), mismatch)
        : null;

    /// <summary>The position that a misplaced row has in the index, or the position that it should have.</summary>
    private readonly record struct Place(byte[] Key, MisplacedRow Row);

    private sealed record Result(Tree<StoredItem> Entries, ImmutableSortedSet<Place> Places);
}
