using Mosaik.Codecs.Protocol;
using static Mosaik.Collections.Protocol.OnceCore.Command;

namespace Mosaik.Collections.Protocol;

/// <summary>Encodes the command of a write-once value.</summary>
internal static class OnceCommands<T>
{
    public static byte[] EncodeWrite(T value, ValueCodec<T>? codec = null) =>
        CommandWriter.Encode((uint)Write, (value, codec), static (ref w, args) => w.WriteValue(args.value, args.codec));
}
