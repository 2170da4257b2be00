using System.Collections.Concurrent;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Detects that a database transaction has modified a value without writing its row afterwards. EF Core saves such a change, so its users would
/// lose the change without noticing. Values of immutable types are not tracked.
/// </summary>
internal sealed class UnsavedChanges
{
    private readonly ConcurrentQueue<(ulong Table, TableItem Row, Action Check)> _rows = new(); // a range is thread-safe
    private Dictionary<object, Action<TransactionAttempt>>? _savedValues; // checks the last write of each object, which a loop may reuse

    public static bool IsTracked<TValue>() => Mutability<TValue>.IsMutable;

    public void OnRead<TKey, TValue>(ulong table, TableRow<TKey, TValue> row, ValueCodec<TValue> codec)
        where TKey : notnull
    {
        _rows.Enqueue((table, row.Item, Check));

        void Check()
        {
            if (row.DecodedValue is TValue value && _savedValues?.ContainsKey(value) != true && IsModified(value, row.Item.GetPart(1), codec))
            {
                throw new InvalidOperationException(
                    $"The function of a transaction modified a value of the table {codec.Store:N}, but did not write its row. Nothing was written. "
                    + "Call t.Set(table, key, value) to save the change. To discard a change, modify a copy, or throw an exception.");
            }
        }
    }

    /// <summary>Exempts a value that is saved, possibly under another key.</summary>
    public void OnSaved<TValue>(RowWrite write, TValue value, ValueCodec<TValue> codec)
    {
        if (value is null)
            return;
        var saved = codec.Capture(value); // the write may also have the members of another release
        (_savedValues ??= new(ReferenceEqualityComparer.Instance))[value] = attempt =>
        {
            if (!saved.AsSpan().SequenceEqual(codec.Capture(value)) && !attempt.HasReplaced(write) && IsModified(value, saved, codec))
            {
                throw new InvalidOperationException(
                    $"The function of a transaction modified a value of the table {codec.Store:N} after t.Set had serialized it. Nothing was written. "
                    + "Call t.Set after the last change. To discard a change, modify a copy.");
            }
        };
    }

    public void ThrowIfAny(TransactionAttempt attempt)
    {
        foreach (var (table, row, check) in _rows)
        {
            if (!attempt.HasReplaced(table, row))
                check();
        }

        if (_savedValues is null)
            return;
        foreach (var check in _savedValues.Values)
            check(attempt);
    }

    // Another release may have stored other members, so a fresh copy is the reference. Two fresh copies differ if a member depends on the
    // clock or is random, and nothing can be concluded then.
    private static bool IsModified<TValue>(TValue value, ReadOnlySpan<byte> stored, ValueCodec<TValue> codec)
    {
        if (stored.SequenceEqual(codec.Encode(value)))
            return false;
        ReadOnlySpan<byte> original = codec.Encode(codec.Decode(stored));
        return !original.SequenceEqual(codec.Encode(value)) && original.SequenceEqual(codec.Encode(codec.Decode(stored)));
    }

    private static class Mutability<TValue>
    {
        public static bool IsMutable { get; } = !Immutability.IsImmutable(typeof(TValue));
    }
}
