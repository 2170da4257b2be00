using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver;

/// <summary>
/// A pass-through codec: collection handles encode their commands themselves, and the state machine parses them when it applies them.
/// </summary>
internal sealed class CommandCodec : IDatumCodec<byte[]>
{
    public static CommandCodec Instance { get; } = new();

    public void Encode(byte[] datum, IBufferWriter<byte> writer) => writer.Write(datum);

    public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out byte[] datum)
    {
        datum = payload.ToArray(); // stored items retain the array
        return true;
    }
}
