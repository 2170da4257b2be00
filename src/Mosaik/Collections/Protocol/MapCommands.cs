using Mosaik.Codecs.Protocol;
using static Mosaik.Collections.Protocol.MapCore.Command;

namespace Mosaik.Collections.Protocol;

/// <summary>Encodes map operations as commands for <see cref="MapCore"/>.</summary>
internal static class MapCommands<TKey, TValue>
{
    public static byte[] ClearAll(Groups.Unit none) => CommandWriter.Encode((uint)Clear);

    public static byte[] SetOne(KeyValuePair<TKey, TValue> entry, ValueCodec<TValue>? codec = null) =>
        CommandWriter.Encode((uint)Set, (entry, codec), WriteEntry);

    public static byte[] SetAll(IReadOnlyList<KeyValuePair<TKey, TValue>> entries, ValueCodec<TValue>? codec = null) =>
        CommandWriter.EncodeMany((uint)SetMany, entries, codec, WriteEntry);

    public static byte[] RemoveOne(TKey key) => RemoveAll([key]);

    public static byte[] RemoveAll(IReadOnlyList<TKey> keys) =>
        CommandWriter.EncodeMany((uint)Remove, keys, static (ref w, key) => w.Value(key));

    /// <summary>Encodes a compare-exchange of already encoded values. A null value means that the key is absent.</summary>
    public static byte[] Exchange(TKey key, byte[]? expected, byte[]? replacement, ValueCodec<TValue>? codec = null) =>
        CommandWriter.Encode((uint)CompareExchange, (key, expected, replacement, codec), static (ref w, a) =>
        {
            w.Value(a.key);
            w.OptionalBytes(a.expected);
            w.OptionalBytes(a.replacement);
            w.MarkComplete(a.codec);
        });

    private static void WriteEntry(ref CommandWriter writer, (KeyValuePair<TKey, TValue> Entry, ValueCodec<TValue>? Codec) item)
    {
        writer.Value(item.Entry.Key);
        writer.Value(item.Entry.Value, item.Codec);
    }
}
