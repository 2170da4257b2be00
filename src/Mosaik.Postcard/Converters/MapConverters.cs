using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Postcard.Layouts;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Converters;

/// <summary>Encodes a Dictionary as a count and the entries, sorted by encoded key. For duplicate keys, the last entry wins.</summary>
internal sealed class DictionaryConverter<TKey, TValue>(PostcardConverter<TKey> keyConverter, PostcardConverter<TValue> valueConverter)
    : ContainerConverter<Dictionary<TKey, TValue>>(NodeKind.Map, [keyConverter, valueConverter])
    where TKey : notnull
{
    private readonly MapReader<TKey, TValue> _reader = new(keyConverter, valueConverter, MapOrder.ByEncodedKey);

    public override void Write(ref PostcardWriter writer, in Dictionary<TKey, TValue> value)
    {
        if (value is null)
            NullValue.Throw<Dictionary<TKey, TValue>>();
        writer.Enter(); // Enter and Leave limit the nesting depth
        writer.WriteCount(value.Count);
        var entriesStart = writer.Position;
        var sorter = new EncodedEntrySorter(value.Count);
        foreach (var (k, v) in value)
        {
            var start = writer.Position;
            keyConverter.Write(ref writer, in k);
            var keyEnd = writer.Position;
            valueConverter.Write(ref writer, in v);
            sorter.RecordEntry(start, keyEnd, writer.Position);
        }

        sorter.Finish(ref writer, entriesStart);
        writer.Leave();
    }

    public override bool TryRead(
        ref PostcardReader reader, [MaybeNullWhen(false)] out Dictionary<TKey, TValue> value)
    {
        value = null;
        if (!reader.TryEnter() || !_reader.TryReadCount(ref reader, out var count))
            return false;

        // Each entry also needs 12 bytes for a bucket, a hash code and a next index.
        var entrySize = Unsafe.SizeOf<KeyValuePair<TKey, TValue>>() + 12;
        var map = new Dictionary<TKey, TValue>(PostcardReader.InitialCapacity(count, entrySize));
        var state = MapReader<TKey, TValue>.CreateState();
        for (var i = 0; i < count; i++)
        {
            if (!_reader.TryRead(ref reader, ref state, out var k, out var v))
                return false;
            map[k] = v;
        }

        reader.Leave();
        value = map;
        return true;
    }
}

/// <summary>The order in which the entries of a map are written.</summary>
internal enum MapOrder
{
    /// <summary>The map is unordered, so entries are sorted by their encoded keys.</summary>
    ByEncodedKey,

    /// <summary>The map is sorted, so entries are written in key order.</summary>
    ByKey,

    /// <summary>The enumeration order is part of the value and is preserved, as for OrderedDictionary.</summary>
    Preserved,
}

/// <summary>Converts any map type other than Dictionary, using the map's PolyType metadata.</summary>
internal sealed class MapConverter<TMap, TKey, TValue> : ContainerConverter<TMap>
    where TKey : notnull
{
    private readonly PostcardConverter<TKey> _keyConverter;
    private readonly PostcardConverter<TValue> _valueConverter;
    private readonly MapReader<TKey, TValue> _reader;
    private readonly MapOrder _order;
    private readonly Func<TMap, IReadOnlyDictionary<TKey, TValue>> _getDictionary;
    private readonly MutableCollectionConstructor<TKey, TMap>? _create;
    private readonly DictionaryInserter<TMap, TKey, TValue>? _insert;
    private readonly ParameterizedCollectionConstructor<TKey, KeyValuePair<TKey, TValue>, TMap>? _createFromEntries;

    public MapConverter(
        IDictionaryTypeShape<TMap, TKey, TValue> shape, PostcardConverter<TKey> keyConverter, PostcardConverter<TValue> valueConverter, MapOrder order)
        : base(NodeKind.Map, [keyConverter, valueConverter])
    {
        _keyConverter = keyConverter;
        _valueConverter = valueConverter;
        _order = order;
        _reader = new MapReader<TKey, TValue>(keyConverter, valueConverter, order);
        _getDictionary = shape.GetGetDictionary();
        if (shape.ConstructionStrategy == CollectionConstructionStrategy.Mutable)
        {
            _create = shape.GetDefaultConstructor();
            _insert = shape.GetInserter();
        }
        else
        {
            _createFromEntries = shape.GetParameterizedConstructor();
        }
    }

    public override void Write(ref PostcardWriter writer, in TMap value)
    {
        if (value is null)
            NullValue.Throw<TMap>();
        var map = _getDictionary(value);
        writer.Enter();
        writer.WriteCount(map.Count);
        var entriesStart = writer.Position;
        var sorter = new EncodedEntrySorter(map.Count);

        // A sorted map with string keys must be sorted again, because the wire format orders strings by their UTF-8 bytes.
        var entries = _order == MapOrder.ByKey && WireOrder<TKey>.RequiresSorting
            ? map.OrderBy(static e => e.Key, WireOrder<TKey>.Comparer)
            : map.AsEnumerable();
        foreach (var (k, v) in entries)
        {
            var start = writer.Position;
            _keyConverter.Write(ref writer, in k);
            var keyEnd = writer.Position;
            _valueConverter.Write(ref writer, in v);
            sorter.RecordEntry(start, keyEnd, writer.Position);
        }

        sorter.Finish(ref writer, entriesStart, keepOrder: _order != MapOrder.ByEncodedKey);
        writer.Leave();
    }

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out TMap value)
    {
        value = default;
        if (!reader.TryEnter() || !_reader.TryReadAll(ref reader, out var entries))
            return false;
        reader.Leave();
        if (_insert is null)
        {
            value = _createFromEntries!(entries); // not null when _insert is null
            return true;
        }

        var result = _create!(new() { Capacity = entries.Length }); // not null when _insert is not null
        foreach (var (k, v) in entries)
            _insert(ref result, k, v);
        value = result;
        return true;
    }
}

/// <summary>Reads the entries of a map. The last duplicate wins, but a reader in canonical mode rejects duplicate and unsorted keys.</summary>
internal sealed class MapReader<TKey, TValue>(PostcardConverter<TKey> keyConverter, PostcardConverter<TValue> valueConverter, MapOrder order)
    where TKey : notnull
{
    /// <summary>The previous key and its byte range, for checking the key order. PreviousStart is -1 before the first key.</summary>
    internal struct State
    {
        public int PreviousStart;
        public int PreviousEnd;
        public TKey? PreviousKey;
    }

    public static State CreateState() => new() { PreviousStart = -1 };

    public bool TryReadCount(ref PostcardReader reader, out int count) =>
        reader.TryReadCount(
            (int)Math.Min((long)keyConverter.MinimumSize + valueConverter.MinimumSize, int.MaxValue),
            ElementReader.EstimateMemory<KeyValuePair<TKey, TValue>>(),
            out count);

    public bool TryRead(ref PostcardReader reader, ref State state, [MaybeNullWhen(false)] out TKey k, [MaybeNullWhen(false)] out TValue v)
    {
        v = default;
        var start = reader.Position;
        if (!keyConverter.TryRead(ref reader, out k))
            return false;
        if (reader.IsCanonical && !TryCheckOrder(ref reader, ref state, k, start))
            return false;
        return valueConverter.TryRead(ref reader, out v);
    }

    public bool TryReadAll(
        ref PostcardReader reader, [MaybeNullWhen(false)] out KeyValuePair<TKey, TValue>[] entries)
    {
        entries = null;
        var start = reader.Position;
        if (!TryReadCount(ref reader, out var count))
            return false;

        // The count is untrusted, so the array starts with a limited size and grows as entries are read.
        var size = Unsafe.SizeOf<KeyValuePair<TKey, TValue>>();
        var items = new KeyValuePair<TKey, TValue>[PostcardReader.InitialCapacity(count, size)];
        var state = CreateState();
        for (var i = 0; i < count; i++)
        {
            if (!TryRead(ref reader, ref state, out var k, out var v))
                return false;
            if (i == items.Length)
                Array.Resize(ref items, (int)Math.Min(2L * i, count));
            items[i] = new(k, v);
        }

        entries = order == MapOrder.ByKey ? SortAndDeduplicate(items) : DeduplicateUnordered(items);

        // TryCheckOrder cannot detect duplicates in an order-preserving map, so test whether deduplication removed any entries.
        if (reader.IsCanonical && order == MapOrder.Preserved && entries.Length != items.Length)
            return reader.Fail(PostcardError.NotCanonical, start);
        return true;
    }

    private bool TryCheckOrder(ref PostcardReader reader, ref State state, TKey k, int start)
    {
        if (order == MapOrder.Preserved)
            return true;
        var isFirst = state.PreviousStart < 0;
        bool inOrder;
        if (order != MapOrder.ByKey)
            inOrder = reader.TryCheckAscending(state.PreviousStart, state.PreviousEnd, start, reader.Position);
        else if (isFirst || WireOrder<TKey>.Comparer.Compare(state.PreviousKey, k) < 0)
            inOrder = true;
        else
            inOrder = reader.Fail(PostcardError.NotCanonical, start);
        state = new() { PreviousStart = start, PreviousEnd = reader.Position, PreviousKey = k };
        return inOrder;
    }

    private static KeyValuePair<TKey, TValue>[] DeduplicateUnordered(KeyValuePair<TKey, TValue>[] entries)
    {
        var map = new Dictionary<TKey, TValue>(entries.Length);
        foreach (var (k, v) in entries)
            map[k] = v;
        return map.Count == entries.Length ? entries : [.. map];
    }

    private static KeyValuePair<TKey, TValue>[] SortAndDeduplicate(KeyValuePair<TKey, TValue>[] entries)
    {
        var comparer = Comparer<TKey>.Default;
        var isAscending = true;
        for (var i = 1; i < entries.Length && isAscending; i++)
            isAscending = comparer.Compare(entries[i - 1].Key, entries[i].Key) < 0;
        if (isAscending)
            return entries;

        var sortedEntries = entries.OrderBy(static e => e.Key, comparer).ToArray(); // stable: equal keys keep their order
        var uniqueCount = 0;
        for (var i = 0; i < sortedEntries.Length; i++)
        {
            if (i + 1 == sortedEntries.Length || comparer.Compare(sortedEntries[i].Key, sortedEntries[i + 1].Key) != 0)
                sortedEntries[uniqueCount++] = sortedEntries[i];
        }

        return sortedEntries[..uniqueCount];
    }
}
