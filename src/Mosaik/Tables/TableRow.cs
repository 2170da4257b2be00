using System.Runtime.CompilerServices;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Tables.Protocol;

namespace Mosaik.Collections;

/// <summary>One version of a row of a table.</summary>
/// <typeparam name="TKey">The type of the key.</typeparam>
/// <typeparam name="TValue">The type of the value.</typeparam>
public sealed class TableRow<TKey, TValue> : IDecodedRow
    where TKey : notnull
{
    private const int KeyPart = 0, ValuePart = 1; // the encoded fields of a TableItem

    private readonly ValueCodec<TValue> _codec;
    private readonly bool _bypassesDecodeCache;

    // The decoded key and value. Without these fields, reading a property twice would count as two reads in the node's cache of decoded
    // values, so a scan would mark every row as frequently used.
    private object? _key, _value;

    // A row that bypasses the node's shared cache decodes its own copy, so the caller may modify the value.
    internal TableRow(TableItem item, ValueCodec<TValue> codec, bool bypassesDecodeCache)
    {
        Item = item;
        _codec = codec;
        _bypassesDecodeCache = bypassesDecodeCache;
        (item as PendingItem)?.OnReturnedToApplication(); // a pending item is a write that is not committed yet
    }

    /// <summary>Gets the key.</summary>
    /// <exception cref="CollectionDecodingException">The key has an enum member or a number that only another release knows.</exception>
    public TKey Key => FindDecoded(ref _key, isKey: true) is TKey key ? key : Memoize(ref _key, DecodeKey());

    /// <summary>
    /// Gets the value. Rows from synchronous reads of a standalone table may share the value object with other readers on this node. Modify it
    /// only if the row came from a database, a transaction or <c>GetAsync</c>.
    /// </summary>
    /// <exception cref="CollectionDecodingException">This version of the application cannot decode the value.</exception>
    public TValue Value => FindDecoded(ref _value, isKey: false) is TValue value ? value : Memoize(ref _value, DecodeValue());

    /// <summary>
    /// Gets the revision of the row's last write, for compare-and-swap. Inside a transaction, it is 0 for a row that the transaction has
    /// written but not yet committed.
    /// </summary>
    public Revision Revision => new(Item is PendingItem pendingItem ? pendingItem.ReadRevision() : Item.Revision);

    /// <summary>Gets the time at which the row expires, or null if it has no time to live or is not committed yet.</summary>
    public DateTimeOffset? ExpiresAt => Item.ExpiresAt == 0 ? null : DateTimeOffset.FromUnixTimeMilliseconds(Item.ExpiresAt);

    /// <summary>Gets whether the row was committed with <see cref="RowLifetime.ThisProcess"/>, by any process.</summary>
    public bool IsEphemeral => Item.Owner != 0; // the session id of the owning process

    internal TableItem Item { get; }

    object? IDecodedRow.DecodedValue => _value;

    /// <summary>Deconstructs the row into its key and its value.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    public void Deconstruct(out TKey key, out TValue value) => (key, value) = (Key, Value);

    /// <summary>Returns the key and the value.</summary>
    /// <returns>The string representation.</returns>
    public override string ToString() => $"[{Key}, {Value}]";

    // The fast path of a scan. If a key or value is read frequently (hot), the item holds the decoded object directly.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private object? FindDecoded(ref object? slot, bool isKey)
    {
        if (slot is null && !_bypassesDecodeCache && Item.FindHot(isKey) is { } hot)
            slot = hot;
        return slot;
    }

    private TKey DecodeKey() => _bypassesDecodeCache
        ? CanonicalCodec<TKey>.Instance.DecodeKey(Item.GetPart(KeyPart), _codec.Store)
        : StoredItemReader.DecodeKey<TKey>(Item, KeyPart, _codec.KeyCache, _codec.Store);

    private TValue DecodeValue()
    {
        var isDecoded = _bypassesDecodeCache
            ? Item.TryDecodePart(ValuePart, _codec, out var value)
            : StoredItemReader.TryGetValue(Item, ValuePart, _codec, out value);
        return isDecoded ? value! : throw _codec.CreateDecodingException(Item.GetPart(ValuePart), Key); // decoding has set the value
    }

    // Structs without references are not stored, which avoids boxing them.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static T Memoize<T>(ref object? slot, T decodedValue)
    {
        if (RuntimeHelpers.IsReferenceOrContainsReferences<T>())
            slot = decodedValue;
        return decodedValue;
    }
}
