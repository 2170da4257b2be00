using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Encodes the keys and values of a table, and enforces their limits. Rows are ordered by their sort key, an order-preserving key encoding.
/// </summary>
internal sealed class RowCodec<TKey, TValue>(StoreId store, ValueCodec<TValue> valueCodec)
{
    public ValueCodec<TValue> ValueCodec => valueCodec;

    public ValueInspector<TValue> Inspector => field ??= new(valueCodec);

    /// <summary>The name of the table in its database, or of a standalone table.</summary>
    public string TableName { get; init; } = "";

    /// <summary>The id of the table in its database, or 0.</summary>
    public ulong TableId { get; init; }

    /// <summary>Identifies the local replica, so that a transaction recognizes the snapshots of its own table or database.</summary>
    public object? Replica { get; init; }

    /// <summary>The indexes that this application version declares for the table.</summary>
    public IndexBinding[] Indexes { get; set; } = [];

    /// <summary>
    /// Converts keys to sort keys. The CLI does not have the key type, so it sets this property from the schema that the table's members
    /// report.
    /// </summary>
    public TableKeyEncoder KeyEncoder { get => field ??= TableKeyEncoder.Create<TKey>(); set; }

    /// <summary>Receives each use of a key that contains a local <see cref="DateTime"/>. It is null if local times equal UTC.</summary>
    public Action? OnLocalTime { get; init; }

    public byte[] EncodeSortKey(TKey key) => EncodeBound(key).SortKey;

    /// <summary>Encodes a key for use as the start or end of a key range.</summary>
    public KeyBound EncodeBound(TKey key)
    {
        if (key is null)
            throw new ArgumentNullException(nameof(key));
        var bytes = EncodeKey(key);
        if (OnLocalTime is not null && KeyEncoder.HasLocalTime(bytes))
            OnLocalTime();
        return KeyEncoder.EncodeBound(bytes);
    }

    /// <summary>
    /// Encodes a write that sets a row. Unknown fields in <paramref name="originalRow"/>, which another application version has written, are
    /// preserved.
    /// </summary>
    public RowWrite EncodeSet(byte[] sortKey, TKey key, TValue value, RowLifetime lifetime, TableItem? originalRow = null)
    {
        byte[]? encodedValue = null;
        return EncodeSet(sortKey, key, value, lifetime, originalRow, ref encodedValue);
    }

    /// <summary>Also returns the value's own bytes, which lack the preserved fields. A caller that has already encoded the value passes them in.</summary>
    public RowWrite EncodeSet(byte[] sortKey, TKey key, TValue value, RowLifetime lifetime, TableItem? originalRow, [NotNull] ref byte[]? encodedValue)
    {
        byte[] keyBytes, valueBytes;
        try
        {
            keyBytes = CanonicalCodec<TKey>.Instance.Encode(key);
            valueBytes = encodedValue ??= valueCodec.Encode(value, TableLimits.MaxValueBytes);
            if (originalRow is not null)
                valueBytes = PreserveUnknownMembers(originalRow, valueBytes);
            foreach (var index in Indexes)
            {
                // The deserialized value decides, because a converter may round. The caller's value suffices for verbatim members.
                if ((!index.IsVerbatim || index.FindDifferentMember(valueBytes, value) is not null) && index.FindMismatch(valueBytes) is { } problem)
                    throw new InvalidDataException(problem);
            }
        }
        catch (OutputLimitException error)
        {
            throw CreateValueSizeException(error.MinimumBytes);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            throw new CollectionEncodingException<(TKey, TValue)>(store, (key, value), error);
        }

        ValidateKeySize(keyBytes.Length);
        if (valueBytes.Length > TableLimits.MaxValueBytes) // the preserved fields have enlarged it
            throw CreateValueSizeException(valueBytes.Length);
        var write = new RowWrite(WriteKind.Set, sortKey, TableItem.EncodeContent(keyBytes, valueBytes), lifetime.Kind, lifetime.Milliseconds);
        foreach (var index in Indexes)
            index.OnWriting?.Invoke(write);
        return write;
    }

    /// <summary>Encodes a write without a value: a removal, or a touch, which changes only the row's time to live.</summary>
    public RowWrite EncodeRemoveOrTouch(WriteKind kind, TKey key, RowLifetime lifetime = default)
    {
        var sortKey = EncodeSortKey(key);
        ValidateKeySize(EncodeKey(key).Length);
        return new RowWrite(kind, sortKey, [], lifetime.Kind, lifetime.Milliseconds);
    }

    public KeyNotFoundException CreateMissingRowException(TKey key) =>
        new($"The table {store:N} has no row with the key {key}. If the row may be missing, use TryGetValue or Find.");

    // A key that is merely too long for a row is a valid bound of a range, and a lookup misses it.
    private byte[] EncodeKey(TKey key)
    {
        try
        {
            return CanonicalCodec<TKey>.Instance.Converter.EncodeLimited(in key, TableLimits.MaxValueBytes);
        }
        catch (OutputLimitException error)
        {
            throw TableLimits.CreateException(store, error.MinimumBytes, TableLimits.MaxKeyBytes, "bytes in a key", "Use a hash of the key", "at least ");
        }
    }

    [SkipLocalsInit]
    private byte[] PreserveUnknownMembers(TableItem originalRow, byte[] replacement) =>
        valueCodec.PreserveUnknownMembers(originalRow.GetPart(1, stackalloc byte[StoredItem.BufferBytes]), replacement); // part 1 of a row is its value

    private TableLimitException CreateValueSizeException(long minimumBytes) =>
        TableLimits.CreateException(store, minimumBytes, TableLimits.MaxValueBytes, "bytes in a value", "Split the value into several rows", "at least ");

    private void ValidateKeySize(int bytes) => TableLimits.Validate(store, bytes, TableLimits.MaxKeyBytes, "bytes in a key", "Use a hash of the key");
}
