using Mosaik.Codecs.Protocol;
using Mosaik.Postcard;
using static Mosaik.Collections.Protocol.QueueCore.Command;

namespace Mosaik.Collections.Protocol;

/// <summary>Encodes priority queue operations as commands for <see cref="QueueCore"/>.</summary>
internal static class QueueCommands<TPriority, TKey, TValue>
{
    public static byte[] ClearAll(Groups.Unit none) => CommandWriter.Encode((uint)Clear);

    public static byte[] SetOne(PriorityEntry<TPriority, TKey, TValue> entry, ValueCodec<TValue>? codec = null) =>
        CommandWriter.Encode((uint)Set, (entry, codec), WriteEntry);

    public static byte[] SetAll(IReadOnlyList<PriorityEntry<TPriority, TKey, TValue>> entries, ValueCodec<TValue>? codec = null) =>
        CommandWriter.EncodeMany((uint)SetMany, entries, codec, WriteEntry);

    public static byte[] SetPriority((TKey Key, TPriority Priority) arguments) =>
        CommandWriter.Encode((uint)UpdatePriority, arguments, static (ref w, a) =>
        {
            w.Value(a.Key);
            w.Value(a.Priority);
        });

    public static byte[] SetValue((TKey Key, TValue Value) arguments, ValueCodec<TValue>? codec = null) =>
        CommandWriter.Encode((uint)UpdateValue, (arguments.Key, arguments.Value, codec), static (ref w, a) =>
        {
            w.Value(a.Key);
            w.Value(a.Value, a.codec);
        });

    /// <summary>Encodes a compare-exchange of already encoded values. A null replacement removes the entry.</summary>
    public static byte[] Exchange(TKey key, byte[] expected, byte[]? replacement, ValueCodec<TValue>? codec = null) =>
        CommandWriter.Encode((uint)CompareExchangeValue, (key, expected, replacement, codec), static (ref w, a) =>
        {
            w.Value(a.key);
            w.Bytes(a.expected);
            w.OptionalBytes(a.replacement);
            w.MarkComplete(a.codec);
        });

    public static byte[] RemoveOne(TKey key) => RemoveAll([key]);

    public static byte[] RemoveAll(IReadOnlyList<TKey> keys) =>
        CommandWriter.EncodeMany((uint)Remove, keys, static (ref w, key) => w.Value(key));

    public static byte[] RemoveBetween(PriorityRange<TPriority> range) =>
        CommandWriter.Encode((uint)RemoveRange, range, static (ref w, r) =>
        {
            WriteBound(ref w, r.Low, r.IncludesLow);
            WriteBound(ref w, r.High, r.IncludesHigh);
        });

    private static void WriteBound(ref CommandWriter writer, Optional<TPriority> bound, bool isIncluded)
    {
        writer.Number((uint)(!bound.HasValue ? QueueCore.Bound.Unbounded
            : isIncluded ? QueueCore.Bound.Included : QueueCore.Bound.Excluded));
        if (bound.HasValue)
            writer.Value(bound.Value);
    }

    private static void WriteEntry(ref CommandWriter writer, (PriorityEntry<TPriority, TKey, TValue> Entry, ValueCodec<TValue>? Codec) item)
    {
        writer.Value(item.Entry.Priority);
        writer.Value(item.Entry.Key);
        writer.Value(item.Entry.Value, item.Codec);
    }
}
