using Mosaik.Codecs.Protocol;
using static Mosaik.Collections.Protocol.RegisterCore.Command;

namespace Mosaik.Collections.Protocol;

/// <summary>Encodes register operations as commands for <see cref="RegisterCore"/>.</summary>
internal static class RegisterCommands<T>
{
    public static byte[] EncodeClear(Groups.Unit noArguments) => CommandWriter.Encode((uint)Clear);

    public static byte[] EncodeWrite(T value, ValueCodec<T>? codec = null) =>
        CommandWriter.Encode((uint)Write, (value, codec), static (ref w, args) => w.WriteValue(args.value, args.codec));

    /// <summary>Encodes a compare-exchange of already encoded values. A null value means that the register is empty.</summary>
    public static byte[] EncodeCompareExchange(byte[]? expected, byte[]? replacement, ValueCodec<T>? codec = null) =>
        CommandWriter.Encode((uint)CompareExchange, (expected, replacement, codec), static (ref w, args) =>
        {
            w.WriteOptionalBytes(args.expected);
            w.WriteOptionalBytes(args.replacement);
            w.WriteCompleteValueMarker(args.codec); // tells replicas that no unknown fields were dropped from the expected value
        });
}
