using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Collections;

/// <summary>
/// Checks a query with a local or unspecified <see cref="DateTime"/> against the kinds of the rows' times. An index compares instants, whereas
/// C# ignores the kind (docs/protocol/index-keys.md#agreement-with-c). The check keeps no state, and reads at most four rows.
/// </summary>
internal static class LocalTimeCheck
{
    /// <summary>Returns whether a local time meets another kind.</summary>
    public static bool IsMixed(IndexBinding binding, Tree<StoredItem> entries, IndexValue[] from, IndexValue[]? to)
    {
        var bounds = from.Index().Concat((to ?? []).Index()).Select(static bound => (bound.Index, Kind: IndexTypes.GetKind(bound.Item.Value)))
            .Where(static bound => bound.Kind is not null).ToArray();
        var (askedKind, otherKind) = Array.Exists(bounds, static bound => bound.Kind == DateTimeKind.Unspecified)
            ? (DateTimeKind.Unspecified, DateTimeKind.Local)
            : (DateTimeKind.Local, DateTimeKind.Unspecified);

        // If the rows have the other kind, C# selects the rows of the reinterpreted query. Two different spans differ in a first or last row.
        var returned = IndexAgreement.Locate(entries, from, to);
        var selected = IndexAgreement.Locate(entries, Reinterpret(from), to is null ? null : Reinterpret(to));
        var isMixed = false;
        foreach (var position in new[] { returned.Start, returned.End - 1, selected.Start, selected.End - 1 }.Distinct())
        {
            var (isReturned, isSelected) = (position >= returned.Start && position < returned.End, position >= selected.Start && position < selected.End);
            if (!(isReturned || isSelected) || binding.ReadValues((IndexEntry)entries[position]) is not { } row)
                continue;
            isMixed |= Array.Exists(bounds, bound =>
                IndexTypes.GetKind(row[bound.Index].Value) is { } kind && (kind == DateTimeKind.Local) != (bound.Kind == DateTimeKind.Local));
        }

        return isMixed;

        IndexValue[] Reinterpret(IndexValue[] bound) => [.. bound.Select((value, i) =>
            IndexTypes.GetKind(value.Value) == askedKind && value.Value is DateTime time ? binding.Members[i].Describe(DateTime.SpecifyKind(time, otherKind)) : value)];
    }
}
