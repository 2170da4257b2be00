using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Collections;

/// <summary>
/// Keeps a local or unspecified <see cref="DateTime"/> out of a unique index if another row has the same reading of the clock, but another instant.
/// The two times are equal in C#, whereas their index keys differ (docs/protocol/index-keys.md#agreement-with-c). The class is thread-safe.
/// </summary>
internal sealed class UniqueTimeCheck(IndexBinding binding)
{
    private readonly Lock _lock = new();

    // The replica lacks the rows of running calls, so two generations of recent writes count too. Their keys are those of ToClockKey.
    private Dictionary<byte[], (byte[] IndexKey, byte[] RowKey)> _recentWrites = new(EncodedKeyComparer.Instance), _earlierWrites = new(EncodedKeyComparer.Instance);

    /// <summary>Records a write, or returns false if it would create a duplicate.</summary>
    public bool TryAdmit(Tree<StoredItem> entries, IndexEntry written)
    {
        if (binding.ReadValues(written) is not { } values || !Array.Exists(values, IsWallClockTime))
            return true;
        var clockKey = ToClockKey(values);
        foreach (var key in GetEqualKeys(values))
        {
            var position = entries.FindPosition(RowProbe.FromSortKey(key), out _);
            if (position < entries.Count && entries[position] is IndexEntry stored && stored.IndexKey.SequenceEqual(key) && IsOther(key, stored.RowKey)
                && binding.ReadValues(stored) is { } storedValues && ToClockKey(storedValues).AsSpan().SequenceEqual(clockKey))
            {
                return false;
            }
        }

        lock (_lock)
        {
            if ((_recentWrites.TryGetValue(clockKey, out var recent) || _earlierWrites.TryGetValue(clockKey, out recent)) && IsOther(recent.IndexKey, recent.RowKey))
                return false;
            if (_recentWrites.Count == TableLimits.MaxTransactionRows)
                (_earlierWrites, _recentWrites) = (_recentWrites, new(EncodedKeyComparer.Instance));
            _recentWrites[clockKey] = (written.IndexKey.ToArray(), written.RowKey.ToArray());
            return true;
        }

        // The replicas refuse an equal index key themselves.
        bool IsOther(ReadOnlySpan<byte> indexKey, ReadOnlySpan<byte> rowKey) => !indexKey.SequenceEqual(written.IndexKey) && !rowKey.SequenceEqual(written.RowKey);
    }

    private static bool IsWallClockTime(IndexValue value) => IndexTypes.GetKind(value.Value) is DateTimeKind.Local or DateTimeKind.Unspecified;

    /// <summary>Returns the index keys of all combinations of local and unspecified kinds.</summary>
    private byte[][] GetEqualKeys(IndexValue[] values)
    {
        byte[][] keys = [[]];
        foreach (var (i, value) in values.Index())
        {
            byte[][] forms = IsWallClockTime(value) ? [Encode(i, value, DateTimeKind.Local), Encode(i, value, DateTimeKind.Unspecified)] : [value.Key];
            keys = [.. keys.SelectMany(_ => forms, static byte[] (prefix, form) => [.. prefix, .. form])];
        }

        return keys;
    }

    /// <summary>Returns a key that ignores the kinds of times, as C# does.</summary>
    private byte[] ToClockKey(IndexValue[] values) => [.. values.SelectMany((value, i) => Encode(i, value, DateTimeKind.Unspecified))];

    private byte[] Encode(int member, IndexValue value, DateTimeKind kind) =>
        value.Value is DateTime time ? binding.Members[member].Describe(DateTime.SpecifyKind(time, kind)).Key : value.Key;
}
