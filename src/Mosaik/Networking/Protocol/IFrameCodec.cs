using System.Buffers;
using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Networking.Protocol;

/// <summary>Converts messages of one type to and from frame payloads.</summary>
internal interface IFrameCodec<T>
{
    /// <summary>Appends the encoded value. Throws if the value cannot be encoded, in which case the partial output is discarded.</summary>
    void Encode(T value, IBufferWriter<byte> destination);

    /// <summary>Decodes a value, ignoring trailing bytes. Never throws for malformed input.</summary>
    bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out T value, out DecodeError error);
}
