using Mosaik.Codecs.Protocol;
using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>Encodes the keys and values of a table, and enforces their limits.</summary>
internal sealed class RowCodec<TKey, TValue>(StoreId store, ValueCodec<TValue> values)
{
    public ValueCodec<TValue> Values => values;

    /// <summary>
    /// Converts keys to sort keys. The CLI does not have the key type, so it sets this property from the schema that the table's members
    /// report.
    /// </summary>
    public KeyOrder Order { get => field ??= KeyOrder.Of<TKey>(); set; }

    public byte[] SortKeyOf(TKey key) => BoundOf(key).SortKey;

    public KeyBound BoundOf(TKey key) =>
        key is null ? throw new ArgumentNullException(nameof(key)) : Order.BoundOf(ValueForm<TKey>.Instance.Converter.Encode(in key));

    /// <summary>
    /// Encodes a write that sets a row. Unknown fields in <paramref name="original"/>, which another application version has written, are
    /// preserved.
    /// </summary>
    public RowWrite Set(byte[] sortKey, TKey key, TValue value, RowLifetime lifetime, TableItem? original = null)
    {
        byte[] keyBytes, valueBytes;
        try
        {
            (keyBytes, valueBytes) = (ValueForm<TKey>.Instance.Encode(key), values.Encode(value));
            valueBytes = original is null ? valueBytes : values.KeepUnknownMembers(original.Part(1), valueBytes);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            throw new CollectionEncodingException<(TKey, TValue)>(store, (key, value), error);
        }

        RequireKey(keyBytes.Length);
        Require(valueBytes.Length, TableLimits.ValueBytes, "bytes in a value", "Split the value into several rows");
        return new RowWrite(WriteKind.Set, sortKey, TableItem.ContentOf(keyBytes, valueBytes), lifetime.Kind, lifetime.Milliseconds);
    }

    public RowWrite Change(WriteKind kind, TKey key, RowLifetime lifetime = default)
    {
        var sortKey = SortKeyOf(key);
        RequireKey(ValueForm<TKey>.Instance.Converter.Encode(in key).Length);
        return new RowWrite(kind, sortKey, [], lifetime.Kind, lifetime.Milliseconds);
    }

    public void RequireCommand(long bytes, int limit) =>
        Require(bytes, limit, "bytes in a transaction", "Use several transactions, or increase CollectionOptions.MaxCommandBytes");

    public void Require(long amount, int limit, string unit, string fix)
    {
        if (amount > limit)
            throw new TableLimitException(FormattableString.Invariant($"The table {store:N} allows at most {limit:N0} {unit}, but this call needs {amount:N0}. Nothing was written. {fix}."));
    }

    private void RequireKey(int bytes) => Require(bytes, TableLimits.KeyBytes, "bytes in a key", "Use a hash of the key");
}
