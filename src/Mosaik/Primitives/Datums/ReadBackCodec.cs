using System.Buffers;
using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Primitives;

/// <summary>
/// Decodes every datum that it encodes, and rejects the datum if that fails. Serializers such as System.Text.Json write values that they
/// cannot read, and one such command in a log would stop every member of its group.
/// </summary>
/// <param name="codec">The codec that does the work.</param>
internal sealed class ReadBackCodec<T>(IDatumCodec<T> codec) : IDatumCodec<T>
{
    /// <inheritdoc/>
    public void Encode(T datum, IBufferWriter<byte> writer)
    {
        var bytes = new ArrayBufferWriter<byte>();
        codec.Encode(datum, bytes);
        if (codec is JsonDatumCodec<T> json && json.Decode(bytes.WrittenSpan, out _) is { } error)
            throw new InvalidDataException($"Its JSON cannot be read back: {error.Message}", error);
        if (codec is not JsonDatumCodec<T> && !codec.TryDecode(bytes.WrittenSpan, out _))
            throw new InvalidDataException($"{codec.GetType().Name} cannot read back the bytes that it wrote.");
        writer.Write(bytes.WrittenSpan);
    }

    /// <inheritdoc/>
    public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out T datum) => codec.TryDecode(payload, out datum);
}
