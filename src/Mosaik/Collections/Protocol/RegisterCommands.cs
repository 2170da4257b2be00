using Mosaik.Codecs.Protocol;
using static Mosaik.Collections.Protocol.RegisterCore.Command;

namespace Mosaik.Collections.Protocol;

/// <summary>Encodes register operations as commands for <see cref="RegisterCore"/>.</summary>
internal static class RegisterCommands<T>
{
    public static byte[] ClearValue(Groups.Unit none) => CommandWriter.Encode((uint)Clear);

    public static byte[] Put(T value, ValueCodec<T>? codec = null) =>
        CommandWriter.Encode((uint)Write, (value, codec), static (ref w, a) => w.Value(a.value, a.codec));

    /// <summary>Encodes a compare-exchange of already encoded values. A null value means that the register is empty.</summary>
    public static byte[] Exchange(byte[]? expected, byte[]? replacement, ValueCodec<T>? codec = null) =>
        CommandWriter.Encode((uint)CompareExchange, (expected, replacement, codec), static (ref w, a) =>
        {
            w.OptionalBytes(a.expected);
            w.OptionalBytes(a.replacement);
            w.MarkComplete(a.codec);
        });
}
