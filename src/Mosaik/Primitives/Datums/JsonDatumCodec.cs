using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Mosaik.Primitives;

/// <summary>One UTF-8 JSON value per datum.</summary>
/// <param name="type">The contract of the type, with the user's options.</param>
internal sealed class JsonDatumCodec<T>(JsonTypeInfo<T> type) : IDatumCodec<T>
{
    /// <summary>The user's options.</summary>
    public JsonSerializerOptions Options => type.Options;

    /// <inheritdoc/>
    public void Encode(T datum, IBufferWriter<byte> writer) => writer.Write(Encode(datum));

    /// <summary>Encodes a datum into a new array.</summary>
    public byte[] Encode(T datum) => JsonSerializer.SerializeToUtf8Bytes(datum, type);

    /// <inheritdoc/>
    public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out T datum) => Decode(payload, out datum) is null;

    /// <summary>Decodes a datum.</summary>
    /// <returns>Null on success; otherwise what the serializer, a converter or a constructor threw.</returns>
    public Exception? Decode(ReadOnlySpan<byte> payload, out T datum)
    {
        try
        {
            datum = JsonSerializer.Deserialize(payload, type)!; // null only if the writer sent null
            return null;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            datum = default!; // not used after a failure
            return error;
        }
    }
}
