using System.Buffers;
using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Primitives;

/// <summary>
/// A custom serializer for messages, commands or queries that replaces postcard. All nodes must use the same codec,
/// because the format is not negotiated and the bytes carry no format marker.
/// </summary>
/// <remarks>Implementations must be thread-safe, and must not hold state that differs between nodes.</remarks>
/// <typeparam name="T">The type to serialize.</typeparam>
public interface IDatumCodec<T>
{
    /// <summary>Serializes a value. If this method throws, the call that supplied the value fails.</summary>
    /// <param name="datum">The value.</param>
    /// <param name="writer">Receives the bytes.</param>
    void Encode(T datum, IBufferWriter<byte> writer);

    /// <summary>Deserializes a value from untrusted bytes. Return false for invalid input instead of throwing.</summary>
    /// <param name="payload">The bytes of one value. They are valid only during the call.</param>
    /// <param name="datum">The deserialized value.</param>
    bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out T datum);
}
