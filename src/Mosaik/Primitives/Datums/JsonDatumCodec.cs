using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Mosaik.Primitives;

/// <summary>Encodes each message as one UTF-8 JSON value.</summary>
/// <param name="type">The contract of the type, with the user's options.</param>
/// <param name="reading">The options for reading. Writing always uses the user's options, so that every version writes the same bytes.</param>
internal sealed class JsonDatumCodec<T>(JsonTypeInfo<T> type, JsonSerializerOptions reading) : IDatumCodec<T>
{
    private readonly Lazy<bool> _isReadable = new(() => type.IsReadable());

    /// <summary>The user's options.</summary>
    public JsonSerializerOptions Options => type.Options;

    /// <summary>The contract with which values are read.</summary>
    public JsonTypeInfo<T> Reader => field ??= (JsonTypeInfo<T>)reading.GetTypeInfo(typeof(T));

    /// <summary>The reading contract, with a nullable value type unwrapped.</summary>
    public JsonTypeInfo? Contract => field ??= reading.ContractOf(typeof(T));

    /// <summary>A codec that does not use <see cref="JsonSetters"/>.</summary>
    public JsonDatumCodec<T> WithoutSetters() => new(type, type.Options);

    /// <inheritdoc/>
    public void Encode(T datum, IBufferWriter<byte> writer)
    {
        // A value that cannot be read back is still sent: the receiver may use another type, and reports its own decoding errors.
        var bytes = Encode(datum);
        if (_isReadable.Value && TryDecode(bytes, out var copy))
            RoundTrip.Require(datum, copy, Contract);
        writer.Write(bytes);
    }

    /// <summary>Encodes a value into a new array, without the round-trip check.</summary>
    public byte[] Encode(T datum) => JsonSerializer.SerializeToUtf8Bytes(datum, type);

    /// <inheritdoc/>
    public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out T datum) => Decode(payload, out datum) is null;

    /// <returns>Null on success; otherwise what the serializer, a converter or a constructor threw.</returns>
    public Exception? Decode(ReadOnlySpan<byte> payload, out T datum)
    {
        // A member without a public setter may have a converter that only writes. Such a value is read by the user's contract alone.
        var error = Decode(payload, isRestoring: true, out datum);
        return error is NotImplementedException or NotSupportedException ? Decode(payload, isRestoring: false, out datum) : error;
    }

    private Exception? Decode(ReadOnlySpan<byte> payload, bool isRestoring, out T datum)
    {
        try
        {
            datum = JsonSerializer.Deserialize(payload, isRestoring ? Reader : type)!; // null only if the writer sent null
            return null;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            datum = default!; // not used after a failure
            return error;
        }
    }
}
