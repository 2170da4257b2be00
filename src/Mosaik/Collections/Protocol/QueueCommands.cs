using Mosaik.Codecs.Protocol;
using Mosaik.Postcard;
using static Mosaik.Collections.Protocol.QueueCore.Command;

namespace Mosaik.Collections.Protocol;

/// <summary>Encodes priority queue operations as commands for <see cref="QueueCore"/>.</summary>
/// <remarks>Callers pass these methods as delegates, so an operation's arguments are one value: a tuple, or the empty <c>Unit</c>.</remarks>
internal static class QueueCommands<TPriority, TKey, TValue>
{
    public static byte[] EncodeClear(Groups.Unit noArguments) => CommandWriter.Encode((uint)Clear);

    public static byte[] EncodeSet(PriorityEntry<TPriority, TKey, TValue> entry, ValueCodec<TValue>? codec = null) =>
        CommandWriter.Encode((uint)Set, (entry, codec), WriteEntry);

    public static byte[] EncodeSetMany(IReadOnlyList<PriorityEntry<TPriority, TKey, TValue>> entries, ValueCodec<TValue>? codec = null) =>
        CommandWriter.EncodeMany((uint)SetMany, entries, codec, WriteEntry);

    public static byte[] EncodeUpdatePriority((TKey Key, TPriority Priority) arguments) =>
        CommandWriter.Encode((uint)UpdatePriority, arguments, static (ref w, args) =>
        {
            w.WriteValue(args.Key);
            w.WriteValue(args.Priority);
        });

    public static byte[] EncodeUpdateValue((TKey Key, TValue Value) arguments, ValueCodec<TValue>? codec = null) =>
        CommandWriter.Encode((uint)UpdateValue, (arguments.Key, arguments.Value, codec), static (ref w, args) =>
        {
            w.WriteValue(args.Key);
            w.WriteValue(args.Value, args.codec);
        });

    /// <summary>Encodes a compare-exchange of already encoded values. A null replacement removes the entry.</summary>
    public static byte[] EncodeCompareExchange(TKey key, byte[] expected, byte[]? replacement, ValueCodec<TValue>? codec = null) =>
        CommandWriter.Encode((uint)CompareExchangeValue, (key, expected, replacement, codec), static (ref w, args) =>
        {
            w.WriteValue(args.key);
            w.WriteBytes(args.expected);
            w.WriteOptionalBytes(args.replacement);
            w.WriteCompleteValueMarker(args.codec); // asks replicas to compare the whole value, not only a prefix
        });

    public static byte[] EncodeRemove(TKey key) => EncodeRemoveMany([key]);

    public static byte[] EncodeRemoveMany(IReadOnlyList<TKey> keys) =>
        CommandWriter.EncodeMany((uint)Remove, keys, static (ref w, key) => w.WriteValue(key));

    public static byte[] EncodeRemoveRange(PriorityRange<TPriority> range) =>
        CommandWriter.Encode((uint)RemoveRange, range, static (ref w, r) =>
        {
            WriteBound(ref w, r.Low, r.IncludesLow);
            WriteBound(ref w, r.High, r.IncludesHigh);
        });

    private static void WriteBound(ref CommandWriter writer, Optional<TPriority> bound, bool isIncluded)
    {
        var kindIfBounded = isIncluded ? QueueCore.BoundKind.Included : QueueCore.BoundKind.Excluded;
        writer.WriteVarint((uint)(bound.HasValue ? kindIfBounded : QueueCore.BoundKind.Unbounded));
        if (bound.HasValue)
            writer.WriteValue(bound.Value);
    }

    private static void WriteEntry(ref CommandWriter writer, (PriorityEntry<TPriority, TKey, TValue> Entry, ValueCodec<TValue>? Codec) item)
    {
        writer.WriteValue(item.Entry.Priority);
        writer.WriteValue(item.Entry.Key);
        writer.WriteValue(item.Entry.Value, item.Codec);
    }
}
