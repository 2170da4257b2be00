using System.Diagnostics.CodeAnalysis;
using Mosaik.Tables.Protocol;

namespace Mosaik.Collections;

/// <summary>The operations of one attempt on one table. Both transaction classes use them, so that they follow the same rules.</summary>
internal readonly struct RowOperations<TKey, TValue>(TransactionAttempt attempt, RowCodec<TKey, TValue> codec, ulong table)
    where TKey : notnull
{
    public TableRow<TKey, TValue>? Find(TKey key) => attempt.ReadValue(table, codec.EncodeSortKey(key)) is { } item ? CreateRow(item) : null;

    public bool ContainsKey(TKey key) => attempt.Read(table, codec.EncodeSortKey(key)) is not null;

    public bool TryGetValue(TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        var item = attempt.ReadValue(table, codec.EncodeSortKey(key));
        value = item is null ? default : Decode(item, key);
        return item is not null;
    }

    public TValue GetRequired(TKey key) => TryGetValue(key, out var value) ? value : throw codec.CreateMissingRowException(key);

    public void Set(TKey key, TValue value, RowLifetime lifetime, byte[]? encodedValue = null) => Set(codec.EncodeBound(key), key, value, lifetime, encodedValue);

    public void Add(TKey key, TValue value, RowLifetime lifetime)
    {
        var bound = codec.EncodeBound(key);
        if (attempt.Read(table, bound.SortKey) is not null)
            throw new DuplicateKeyException(codec.ValueCodec.Store, codec.TableName);
        Set(bound, key, value, lifetime);
    }

    public TValue Update(TKey key, Func<TValue, TValue> update)
    {
        ArgumentNullException.ThrowIfNull(update);
        var bound = codec.EncodeBound(key);
        var value = update(Decode(attempt.ReadValue(table, bound.SortKey) ?? throw codec.CreateMissingRowException(key), key));
        Set(bound, key, value, RowLifetime.Unchanged);
        return value;
    }

    public void Remove(TKey key) => attempt.AddWrite(table, codec.EncodeRemoveOrTouch(WriteKind.Remove, key));

    public void RemoveRange(TKey from, TKey to) => attempt.RemoveRange(table, (codec.EncodeBound(from), codec.EncodeBound(to)));

    public void RemoveStartingWith<TPrefix>(TPrefix prefix) => attempt.RemoveRange(table, codec.KeyEncoder.GetPrefixRange(prefix));

    public TableSnapshot<TKey, TValue> CreateSnapshot(RangeRead read) => TableSnapshot<TKey, TValue>.Create(read.Rows, read.Span, codec, attempt.Checkpoint, read);

    /// <summary>Creates a row that decodes its own copy of the value, so that the function may modify the value.</summary>
    public TableRow<TKey, TValue> CreateRow(TableItem item)
    {
        var row = new TableRow<TKey, TValue>(item, codec.ValueCodec, bypassesDecodeCache: true);
        if (codec.Inspector.IsMutable)
            attempt.Track(new(table, item, row, codec.Inspector));
        return row;
    }

    // A row object would show the time to live, for which a chained transaction must wait.
    private TValue Decode(TableItem item, TKey key)
    {
        if (!item.TryDecodePart(1, codec.ValueCodec, out var value)) // part 1 of a row is its value
            throw codec.ValueCodec.CreateDecodingException(item.GetPart(1), key);
        if (codec.Inspector.IsMutable && value is not null)
            attempt.Track(new(table, item, value, codec.Inspector));
        return value;
    }

    private void Set(KeyBound bound, TKey key, TValue value, RowLifetime lifetime, byte[]? encodedValue = null)
    {
        var write = codec.EncodeSet(bound.SortKey, key, value, lifetime, attempt.FindOriginalRow(table, bound), ref encodedValue);
        attempt.Set(table, write, codec.Inspector.IsMutable ? (object?)value : null, encodedValue, codec.Inspector);
    }
}
