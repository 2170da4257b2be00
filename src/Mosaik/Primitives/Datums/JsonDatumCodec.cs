using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Primitives;

/// <summary>Encodes each message as one UTF-8 JSON value.</summary>
/// <param name="type">The type's System.Text.Json metadata (its contract), created from the user's options.</param>
/// <param name="readOptions">
/// The options for deserialization: the user's options, extended to restore members that have no public setter. Serialization always uses
/// the unmodified options, so that every library version writes the same bytes.
/// </param>
/// <param name="allowed">What an encoded message may lose.</param>
internal sealed class JsonDatumCodec<T>(JsonTypeInfo<T> type, JsonSerializerOptions readOptions, AllowedLosses allowed = AllowedLosses.None) : IDatumCodec<T>
{
    private readonly Lazy<bool> _isDeserializable = new(() => type.IsDeserializable());
    private readonly Lazy<RoundTripProof?> _proof = new(() => RoundTripProof.Find(type), LazyThreadSafetyMode.PublicationOnly);

    /// <summary>The user's options.</summary>
    public JsonSerializerOptions Options => type.Options;

    public bool IsDeserializable => _isDeserializable.Value;

    /// <summary>Whether the type has a <see cref="RoundTripProof"/>.</summary>
    public bool HasProof => _proof.Value is not null;

    /// <summary>Whether a value must pass the <see cref="JsonNameCheck"/>.</summary>
    public bool ChecksNames { get; init; }

    public JsonTypeInfo<T> ReadContract => field ??= readOptions.GetTypeInfo<T>();

    /// <summary>Like <see cref="ReadContract"/>, but for the underlying type if <typeparamref name="T"/> is a nullable value type.</summary>
    public JsonTypeInfo? UnderlyingReadContract => field ??= readOptions.FindContract(typeof(T));

    /// <summary>The schema that <see cref="MessageLayouts"/> compares, or null if it is too large.</summary>
    public Layout? MessageLayout => field ??= JsonLayout.ExtendForMessages(keyLayout: null, ReadContract);

    /// <summary>Returns a codec that does not restore members without a public setter (see <see cref="JsonSetters"/>).</summary>
    public JsonDatumCodec<T> WithoutNonPublicSetters() => new(type, type.Options);

    public JsonDatumCodec<T> ForResults() => new(type, readOptions, AllowedLosses.OfResults) { ChecksNames = ChecksNames };

    public void Encode(T datum, IBufferWriter<byte> writer)
    {
        // Check that a round trip loses no data. If the value cannot be deserialized locally at all, send it anyway, because the receiver
        // may use a different type. The receiver reports its own decoding errors.
        var bytes = Encode(datum, LimitedBuffer.GetLimit(writer));
        if (!IsProvenToRoundTrip(datum, bytes) && _isDeserializable.Value && TryDecode(bytes, out var copy))
            RoundTripVerifier.Verify(datum, copy, UnderlyingReadContract, allowed);
        writer.Write(bytes);
    }

    /// <summary>Whether the value's type shows that its JSON loses no data. Otherwise only a decoded copy can show that.</summary>
    public bool IsProvenToRoundTrip(T datum, ReadOnlySpan<byte> json) => !ChecksNames && _proof.Value?.Covers(datum, json) == true;

    /// <summary>Encodes a value with <see cref="JsonOutput.ToArray"/>, without the round-trip check.</summary>
    public byte[] Encode(T datum, int maxBytes = int.MaxValue, bool countsEscapesAsOneByte = false) =>
        JsonOutput.ToArray(datum, type, maxBytes, countsEscapesAsOneByte);

    /// <inheritdoc cref="JsonOutput.WriteChunks"/>
    public void EncodeChunks(T datum, int maxChunkBytes, Action<ReadOnlySpan<byte>> writeChunk) => JsonOutput.WriteChunks(datum, type, maxChunkBytes, writeChunk);

    public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out T datum) => Decode(payload, out datum) is null;

    /// <returns>Null on success, or the exception that the serializer, a converter or a constructor threw.</returns>
    public Exception? Decode(ReadOnlySpan<byte> payload, out T datum)
    {
        // Restoring a member without a public setter fails if the member's converter supports only writing. In that case, retry with the
        // user's unmodified options, which skip the member.
        var error = Decode(payload, useNonPublicSetters: true, out datum);
        return error is NotImplementedException or NotSupportedException ? Decode(payload, useNonPublicSetters: false, out datum) : error;
    }

    private Exception? Decode(ReadOnlySpan<byte> payload, bool useNonPublicSetters, out T datum)
    {
        try
        {
            datum = JsonSerializer.Deserialize(payload, useNonPublicSetters ? ReadContract : type)!; // null only if the writer sent null
            return ChecksNames && JsonNameCheck.HasForeignNames(payload, UnderlyingReadContract)
                ? new JsonException("The value's property names do not match its type. Set Format to DatumFormat.Json with the writer's serializer options.")
                : null;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            datum = default!; // not used after a failure
            return error;
        }
    }
}
