using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Codecs.Decoding;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Collections.Driver;

/// <summary>
/// Decodes the keys and values of stored items. Decoded objects may be cached, and are then shared by all readers. Value types that contain
/// no references are decoded on every read, which is cheaper than boxing them.
/// </summary>
internal static class StoredItems
{
    private const int StackBuffer = 256;

    public static T Key<T>(StoredItem item, int part, DecodedValues? cache)
    {
        if (!RuntimeHelpers.IsReferenceOrContainsReferences<T>())
            return ValueForm<T>.Instance.Decode(item.Part(part));
        return item[isKey: true] is not DecodedValues.Cold and T hot ? hot : ReadCold(item, part, cache);

        static T ReadCold(StoredItem item, int part, DecodedValues? cache)
        {
            if (cache?.Promote(item, isKey: true) is T cached)
                return cached;
            var before = GC.GetAllocatedBytesForCurrentThread();
            var key = ValueForm<T>.Instance.Decode(item.Part(part));
            AddToCache(cache, item, isKey: true, key, before);
            return key;
        }
    }

    /// <summary>Decodes the value of an item. Returns false if the bytes cannot be decoded as the value type.</summary>
    public static bool TryGetValue<T>(StoredItem item, int part, ValueCodec<T> values, [MaybeNullWhen(false)] out T value)
    {
        if (!RuntimeHelpers.IsReferenceOrContainsReferences<T>())
            return values.TryDecode(item.Part(part), out value);
        if (item[isKey: false] is not DecodedValues.Cold and T hot)
        {
            value = hot;
            return true;
        }

        return TryReadCold(item, part, values, out value);
    }

    public static Optional<T> SingleValue<T>(StoredItem? item, ValueCodec<T> values) => item is null ? default
        : TryGetValue(item, 0, values, out var value) ? new Optional<T>(value)
        : throw values.Undecodable(item.Part(0), null);

    /// <summary>Finds an item by its key. Allocates only for long keys.</summary>
    [SkipLocalsInit]
    public static bool TryFind<TKey>(Tree<StoredItem> items, TKey key, [MaybeNullWhen(false)] out StoredItem item)
    {
        if (key is null)
            throw new ArgumentNullException(nameof(key));
        var writer = new PostcardWriter(stackalloc byte[StackBuffer]);
        try
        {
            ValueForm<TKey>.Instance.Converter.Write(ref writer, in key);
            return items.TryFind(new KeyProbe(writer.Written), out item);
        }
        finally
        {
            writer.Dispose();
        }
    }

    /// <summary>Finds an item by a string key without allocating the string.</summary>
    [SkipLocalsInit]
    public static bool TryFind(Tree<StoredItem> items, ReadOnlySpan<char> key, [MaybeNullWhen(false)] out StoredItem item)
    {
        var writer = new PostcardWriter(stackalloc byte[StackBuffer]);
        try
        {
            writer.WriteString(key);
            return items.TryFind(new KeyProbe(writer.Written), out item);
        }
        finally
        {
            writer.Dispose();
        }
    }

    private static bool TryReadCold<T>(StoredItem item, int part, ValueCodec<T> values, [MaybeNullWhen(false)] out T value)
    {
        if (values.Cache?.Promote(item, isKey: false) is T cached)
        {
            value = cached;
            return true;
        }

        var before = GC.GetAllocatedBytesForCurrentThread();
        if (!values.TryDecode(item.Part(part), out value))
            return false;
        AddToCache(values.Cache, item, isKey: false, value, before);
        return true;
    }

    /// <summary>
    /// Caches a decoded object, and estimates its size as the bytes allocated during decoding. The estimate is capped, because the first
    /// decoding also includes the serializer's one-time setup.
    /// </summary>
    private static void AddToCache(DecodedValues? cache, StoredItem item, bool isKey, object? value, long allocatedBefore)
    {
        if (value is not null)
            cache?.Add(item, isKey, value, Math.Min(GC.GetAllocatedBytesForCurrentThread() - allocatedBefore, (64L * 1024) + (1024L * item.Bytes.Length)));
    }
}
