using System.Buffers;
using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Primitives;

/// <summary>
/// A message type that implements its own serialization instead of using postcard. The implementation is detected
/// automatically, except under Native AOT, where you must set <c>Codec = DatumCodec.Of&lt;MyDatum&gt;()</c>.
/// </summary>
/// <typeparam name="TSelf">The type that implements it.</typeparam>
public interface IDatum<TSelf>
{
    /// <inheritdoc cref="IDatumCodec{T}.Encode"/>
    static abstract void Encode(TSelf datum, IBufferWriter<byte> writer);

    /// <inheritdoc cref="IDatumCodec{T}.TryDecode"/>
    static abstract bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out TSelf datum);
}
