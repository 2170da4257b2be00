using Mosaik.Codecs.Protocol;
using static Mosaik.Collections.Protocol.MapCore.Command;

namespace Mosaik.Collections.Protocol;

/// <summary>Encodes map operations as commands for <see cref="MapCore"/>.</summary>
internal static class MapCommands<TKey, TValue>
{
    // The unused parameter lets callers pass this method as a one-argument encoder, like the others.
    public static byte[] EncodeClear(Groups.Unit noArguments) => CommandWriter.Encode((uint)Clear);

    public static byte[] EncodeSet(KeyValuePair<TKey, TValue> entry, ValueCodec<TValue>? codec = null) =>
        CommandWriter.Encode((uint)Set, (entry, codec), WriteEntry);

    /// <inheritdoc cref="CommandWriter.EncodeAsLogEntry"/>
    public static ReadOnlyMemory<byte> EncodeSetAsLogEntry(KeyValuePair<TKey, TValue> entry, ValueCodec<TValue> codec) =>
        CommandWriter.EncodeAsLogEntry((uint)Set, (entry, (ValueCodec<TValue>?)codec), WriteEntry);

    public static byte[] EncodeSetMany(IReadOnlyList<KeyValuePair<TKey, TValue>> entries, ValueCodec<TValue>? codec = null) =>
        CommandWriter.EncodeMany((uint)SetMany, entries, codec, WriteEntry);

    public static byte[] EncodeRemove(TKey key) => EncodeRemoveMany([key]);

    public static byte[] EncodeRemoveMany(IReadOnlyList<TKey> keys) =>
        CommandWriter.EncodeMany((uint)Remove, keys, static (ref w, key) => w.WriteValue(key));

    /// <summary>Encodes a compare-exchange of already encoded values. A null value means that the key is absent.</summary>
    public static byte[] EncodeCompareExchange(TKey key, byte[]? expected, byte[]? replacement, ValueCodec<TValue>? codec = null) =>
        CommandWriter.Encode((uint)CompareExchange, (key, expected, replacement, codec), static (ref w, args) =>
        {
            w.WriteValue(args.key);
            w.WriteOptionalBytes(args.expected);
            w.WriteOptionalBytes(args.replacement);

            // Tells the replicas that the expected value still has all fields, including those that this application version does not know.
            w.WriteCompleteValueMarker(args.codec);
        });

    private static void WriteEntry(ref CommandWriter writer, (KeyValuePair<TKey, TValue> Entry, ValueCodec<TValue>? Codec) item)
    {
        writer.WriteValue(item.Entry.Key);
        writer.WriteValue(item.Entry.Value, item.Codec);
    }
}
