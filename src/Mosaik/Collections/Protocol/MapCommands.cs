using Mosaik.Postcard;
using static Mosaik.Collections.Protocol.MapCore.Command;

namespace Mosaik.Collections.Protocol;

/// <summary>The commands of a map, encoded from the arguments of its methods.</summary>
internal static class MapCommands<TKey, TValue>
{
    public static byte[] ClearAll(Groups.Unit none) => CommandWriter.Encode((uint)Clear);

    public static byte[] SetOne(KeyValuePair<TKey, TValue> entry) =>
        CommandWriter.Encode((uint)Set, entry, WriteEntry);

    public static byte[] SetAll(IReadOnlyList<KeyValuePair<TKey, TValue>> entries) =>
        CommandWriter.EncodeMany((uint)SetMany, entries, WriteEntry);

    public static byte[] RemoveOne(TKey key) => RemoveAll([key]);

    public static byte[] RemoveAll(IReadOnlyList<TKey> keys) =>
        CommandWriter.EncodeMany((uint)Remove, keys, static (ref w, key) => w.Value(key));

    public static byte[] Exchange((TKey Key, Optional<TValue> Expected, Optional<TValue> Replacement) arguments) =>
        CommandWriter.Encode((uint)CompareExchange, arguments, static (ref w, a) =>
        {
            w.Value(a.Key);
            w.Option(a.Expected);
            w.Option(a.Replacement);
        });

    /// <summary>The same with values that are encoded already; null = none.</summary>
    public static byte[] ExchangeEncoded(TKey key, byte[]? expected, byte[]? replacement) =>
        CommandWriter.Encode((uint)CompareExchange, (key, expected, replacement), static (ref w, a) =>
        {
            w.Value(a.key);
            w.OptionalBytes(a.expected);
            w.OptionalBytes(a.replacement);
        });

    private static void WriteEntry(ref CommandWriter writer, KeyValuePair<TKey, TValue> entry)
    {
        writer.Value(entry.Key);
        writer.Value(entry.Value);
    }
}
