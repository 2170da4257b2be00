using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>Compare-exchange commands as a handle encodes them for its first attempt.</summary>
internal static class Exchanges
{
    public static byte[] OfMap(string key, Optional<ulong> expected, Optional<ulong> replacement) =>
        Encode(expected, replacement, (old, bytes, codec) => MapCommands<string, ulong>.EncodeCompareExchange(key, old, bytes, codec));

    public static byte[] OfRegister<T>(Optional<T> expected, Optional<T> replacement) => Encode(expected, replacement, RegisterCommands<T>.EncodeCompareExchange);

    public static byte[] OfQueue(string key, ulong expected, Optional<ulong> replacement) =>
        Encode(expected, replacement, (old, bytes, codec) => QueueCommands<ulong, string, ulong>.EncodeCompareExchange(key, old!, bytes, codec));

    private static byte[] Encode<T>(Optional<T> expected, Optional<T> replacement, Func<byte[]?, byte[]?, ValueCodec<T>, byte[]> encode)
    {
        var codec = ValueCodec.Create<T>(DatumFormat.Postcard, "test");
        var exchange = new CompareExchangeState<T>(codec, expected, replacement);
        return encode(exchange.ExpectedBytes, exchange.ReplacementBytes, codec);
    }
}
