using Mosaik.Collections.Protocol.Values;
using static Mosaik.Collections.Protocol.OnceCore.Command;

namespace Mosaik.Collections.Protocol;

/// <summary>The command of a value that is written once.</summary>
internal static class OnceCommands<T>
{
    public static byte[] Put(T value, ValueCodec<T>? codec = null) =>
        CommandWriter.Encode((uint)Write, (value, codec), static (ref w, a) => w.Value(a.value, a.codec));
}
