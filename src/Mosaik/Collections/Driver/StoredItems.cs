using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Collections.Driver;

/// <summary>
/// Typed reads of stored items. Decoded objects are cached in the item and shared by all readers. Values without references are decoded on
/// every read, which is cheaper than boxing them.
/// </summary>
internal static class StoredItems
{
    private const int StackBuffer = 256;

    /// <summary>Decodes the key of an item.</summary>
    public static T Key<T>(StoredItem item, int part)
    {
        if (!RuntimeHelpers.IsReferenceOrContainsReferences<T>())
            return ValueForm<T>.Instance.Decode(item.Part(part));
        return item.Key is T cached ? cached : DecodeAndCache(item, part);

        static T DecodeAndCache(StoredItem item, int part)
        {
            var value = ValueForm<T>.Instance.Decode(item.Part(part));
            item.Key = value;
            return value;
        }
    }

    /// <summary>Decodes the value of an item. Returns false if this release cannot decode it.</summary>
    public static bool TryGetValue<T>(StoredItem item, int part, ValueCodec<T> values, [MaybeNullWhen(false)] out T value)
    {
        if (RuntimeHelpers.IsReferenceOrContainsReferences<T>() && item.Value is T cached)
        {
            value = cached;
            return true;
        }

        if (!values.TryDecode(item.Part(part), out value))
            return false;
        if (RuntimeHelpers.IsReferenceOrContainsReferences<T>())
            item.Value = value;
        return true;
    }

    /// <summary>Decodes the value of a single-value collection, if it has one.</summary>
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
}
