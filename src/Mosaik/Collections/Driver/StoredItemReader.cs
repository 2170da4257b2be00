using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Codecs.Decoding;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver;

/// <summary>Decodes the keys and values of stored items. <c>partIndex</c> selects one of an item's encoded fields.</summary>
/// <remarks>
/// Readers get their own copies of mutable values (<see cref="ValueCopier{T}"/>), and share the other decoded objects in the
/// <see cref="DecodedValueCache"/>. A newly cached object is cold. Another read promotes it to hot, and the item then references it directly.
/// Value types without references are decoded on every read, which is cheaper than boxing.
/// </remarks>
internal static class StoredItemReader
{
    private const int StackBufferSize = 256;
    private const long SizeCapBaseBytes = 64 * 1024, SizeCapPerEncodedByte = 1024;

    public static T DecodeKey<T>(StoredItem item, int partIndex, DecodedValueCache? cache, StoreId store)
    {
        if (!RuntimeHelpers.IsReferenceOrContainsReferences<T>())
            return CanonicalCodec<T>.Instance.DecodeKey(item.GetPart(partIndex), store);
        return item.FindHot(isKey: true) is T hotValue ? hotValue : ReadCold(item, partIndex, cache, store);

        static T ReadCold(StoredItem item, int partIndex, DecodedValueCache? cache, StoreId store)
        {
            if (cache?.Promote(item, isKey: true) is T cachedValue)
                return cachedValue;
            var allocatedBefore = GC.GetAllocatedBytesForCurrentThread();
            var key = CanonicalCodec<T>.Instance.DecodeKey(item.GetPart(partIndex), store);
            AddToCache(cache, item, isKey: true, key, allocatedBefore);
            return key;
        }
    }

    /// <summary>Decodes the value of an item. Returns false if the bytes cannot be decoded as the value type.</summary>
    public static bool TryGetValue<T>(StoredItem item, int partIndex, ValueCodec<T> codec, [MaybeNullWhen(false)] out T value)
    {
        if (!RuntimeHelpers.IsReferenceOrContainsReferences<T>())
            return item.TryDecodePart(partIndex, codec, out value);
        if (item.FindHot(isKey: false) is T hotValue)
        {
            value = hotValue;
            return true;
        }

        return TryReadCold(item, partIndex, codec, out value);
    }

    public static Optional<T> DecodeSingleValue<T>(StoredItem? item, ValueCodec<T> codec)
    {
        if (item is null)
            return default;
        if (!TryGetValue(item, partIndex: 0, codec, out var value))
            throw codec.CreateDecodingException(item.GetPart(0), key: null);
        return new Optional<T>(value);
    }

    /// <summary>Finds an item by any form of its key. Allocates only for long keys, and for keys with several <see cref="KeyForms"/>.</summary>
    [SkipLocalsInit]
    public static bool TryFind<TKey>(CollectionState state, TKey key, [MaybeNullWhen(false)] out StoredItem item)
    {
        if (key is null)
            throw new ArgumentNullException(nameof(key));
        var writer = new PostcardWriter(stackalloc byte[StackBufferSize]);
        try
        {
            CanonicalCodec<TKey>.Instance.Converter.Write(ref writer, in key);
            return state.Items.TryFind(new KeyProbe(writer.Written), out item)
                || (KeyForms<TKey>.Instance is { } forms && (item = state.FindForms(forms, writer.Written).FirstOrDefault()) is not null);
        }
        finally
        {
            writer.Dispose();
        }
    }

    /// <summary>Finds an item by a string key without allocating the string.</summary>
    [SkipLocalsInit]
    public static bool TryFind(CollectionState state, ReadOnlySpan<char> key, [MaybeNullWhen(false)] out StoredItem item)
    {
        var writer = new PostcardWriter(stackalloc byte[StackBufferSize]);
        try
        {
            writer.WriteString(key);
            return state.Items.TryFind(new KeyProbe(writer.Written), out item);
        }
        finally
        {
            writer.Dispose();
        }
    }

    [SkipLocalsInit]
    private static bool TryReadCold<T>(StoredItem item, int partIndex, ValueCodec<T> codec, [MaybeNullWhen(false)] out T value)
    {
        if (codec is { Cache: null, Copier: { } copier })
            return copier.TryCopy(item, out value) || copier.TryDecode(item, item.GetPart(partIndex, stackalloc byte[StoredItem.BufferBytes]), out value);
        if (codec.Cache?.Promote(item, isKey: false) is T cachedValue)
        {
            value = cachedValue;
            return true;
        }

        var allocatedBefore = GC.GetAllocatedBytesForCurrentThread();
        if (!item.TryDecodePart(partIndex, codec, out value))
            return false;
        AddToCache(codec.Cache, item, isKey: false, value, allocatedBefore);
        return true;
    }

    /// <summary>
    /// Caches a decoded object, and estimates its size as the bytes allocated during decoding. The estimate is capped, because the first
    /// decoding also includes the serializer's one-time setup.
    /// </summary>
    private static void AddToCache(DecodedValueCache? cache, StoredItem item, bool isKey, object? value, long allocatedBefore)
    {
        if (value is null || cache is null)
            return;
        var allocatedBytes = GC.GetAllocatedBytesForCurrentThread() - allocatedBefore;
        if (allocatedBytes > SizeCapBaseBytes) // reading the bytes of a compressed item allocates
            allocatedBytes = Math.Min(allocatedBytes, SizeCapBaseBytes + (SizeCapPerEncodedByte * item.Bytes.Length));
        cache.Add(item, isKey, value, allocatedBytes);
    }
}
