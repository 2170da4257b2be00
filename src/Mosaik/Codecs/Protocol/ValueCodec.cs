using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Codecs.Decoding;
using Mosaik.Collections;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Protocol;

/// <summary>The non-generic base of the codec for the values of one collection or cache. Replicas store the encoded bytes unchanged.</summary>
internal abstract class ValueCodec(DatumFormat format, StoreId store)
{
    public StoreId Store => store;

    public DatumFormat Format => format;

    /// <summary>The node's cache for the decoded keys and values of this collection; null if they are not cached.</summary>
    public DecodedValueCache? Cache { get; set; }

    /// <summary>The cache of the collection's decoded keys, or null if each read decodes its own key.</summary>
    public DecodedValueCache? KeyCache { get; set; }

    /// <summary>The node's cache for the prototypes of a <see cref="ValueCopier{T}"/>; null if the codec has no readers.</summary>
    public DecodedValueCache? PrototypeCache { get; set; }

    public abstract Type Type { get; }

    /// <summary>
    /// The codec with which <see cref="ValueComparison"/> normalizes values before it compares their bytes, or null if it compares raw bytes.
    /// In postcard, the default binary format, equal values of some types can differ in their encoding or in additional trailing fields.
    /// Normalizing them gives the same comparison results as on Rust nodes and older Mosaik versions.
    /// </summary>
    public virtual CanonicalCodec? ComparisonNormalizer => null;

    /// <summary>The postcard converter of the values; null for any other format.</summary>
    public virtual PostcardConverter? Converter => null;

    /// <summary>The JSON contract of the values; null for any other format.</summary>
    public virtual JsonTypeInfo? JsonContract => null;

    /// <summary>Returns the layout (schema) of the key and value types, or null if they are all built-in types, which cannot change.</summary>
    /// <param name="keys">The label, use and converter of each key type.</param>
    public virtual Layout? CreateLayout((string, LayoutUse, PostcardConverter)[] keys) =>
        Layout.CreateForCompositeTypes(Converter is { } converter ? [.. keys, ("value", LayoutUse.Value, converter)] : keys);

    /// <exception cref="NotSupportedException">The format cannot serialize the type.</exception>
    public static ValueCodec<T> Create<T>(DatumFormat format, StoreId store) => format.GetCodec<T>() switch
    {
        _ when format.IsPostcard => new PostcardValueCodec<T>(store),
        JsonDatumCodec<T> json => new JsonValueCodec<T>(format, json, store),
        null => throw new NotSupportedException($"The format \"{format.Name}\" returned no codec for {typeof(T).GetDisplayName()}."),
        var codec => new CustomValueCodec<T>(format, codec, store),
    };

    public abstract bool CanDecode(ReadOnlySpan<byte> bytes);

    /// <summary>Encodes a value again with another codec of the same type.</summary>
    public abstract byte[] ConvertTo(ValueCodec other, ReadOnlySpan<byte> bytes);

    /// <summary>Returns why the bytes cannot be decoded, or which member would be null although it is not nullable. Otherwise returns null.</summary>
    public abstract string? FindReadProblem(ReadOnlySpan<byte> bytes);
}

/// <summary>Encodes, decodes and compares the values of one collection or cache. The store id is for error messages.</summary>
internal abstract class ValueCodec<T>(DatumFormat format, StoreId store) : ValueCodec(format, store)
{
    public sealed override Type Type => typeof(T);

    /// <summary>
    /// Whether every value has exactly one encoding in all application versions, so that values can be compared by their bytes.
    /// </summary>
    public virtual bool HasUniqueEncoding => false;

    /// <summary>Makes the copies of the values that readers must not share; null if each such read decodes its value.</summary>
    public virtual ValueCopier<T>? Copier => null;

    /// <summary>Whether a postcard value can contain a dictionary or a set, whose comparer its copy may lack.</summary>
    public bool MayHaveComparers { get; } = format.IsPostcard && CollectionComparers.MayOccurIn(typeof(T));

    /// <summary>Encodes a value, and throws if the bytes cannot be decoded to the same value.</summary>
    public byte[] Encode(T value) => Encode(value, int.MaxValue);

    /// <summary>Like <see cref="Encode(T)"/>, but stops at a size limit.</summary>
    /// <exception cref="OutputLimitException">The value is longer than <paramref name="maxBytes"/>.</exception>
    public virtual byte[] Encode(T value, int maxBytes)
    {
        if (value is null && !typeof(T).IsValueType)
            throw new InvalidDataException("A value must not be null.");
        return Verify(value, Serialize(value, maxBytes));
    }

    /// <summary>Serializes a value only to detect a later modification. The result is not verified, so it must not be stored.</summary>
    public byte[] Capture(T value) => Serialize(value);

    /// <summary>Returns the bytes, or throws if they cannot be decoded to the value.</summary>
    protected byte[] Verify(T value, byte[] bytes)
    {
        if (TryDecode(bytes, out var copy))
        {
            VerifyRoundTrip(value, copy, bytes);
            return bytes;
        }

        var cause = GetDecodeError(bytes);
        throw new InvalidDataException($"The value cannot be read back from its {Format.Name} encoding: {cause.Message}", cause);
    }

    public abstract bool TryDecode(ReadOnlySpan<byte> bytes, [MaybeNullWhen(false)] out T value);

    /// <exception cref="CollectionDecodingException">The bytes cannot be decoded as the value type.</exception>
    public T Decode(ReadOnlySpan<byte> bytes) => TryDecode(bytes, out var value) ? value : throw CreateDecodingException(bytes, key: null);

    /// <exception cref="CollectionDecodingException">The bytes cannot be decoded as the value type.</exception>
    public T Decode<TKey>(ReadOnlySpan<byte> bytes, TKey key) => TryDecode(bytes, out var value) ? value : throw CreateDecodingException(bytes, key);

    public override bool CanDecode(ReadOnlySpan<byte> bytes) => TryDecode(bytes, out _);

    public sealed override byte[] ConvertTo(ValueCodec other, ReadOnlySpan<byte> bytes) => ((ValueCodec<T>)other).Encode(Decode(bytes));

    public sealed override string? FindReadProblem(ReadOnlySpan<byte> bytes)
    {
        if (TryDecode(bytes, out var value))
            return JsonNulls.Find(value, JsonContract) is { } path ? $"value{path} would be null, but is not nullable" : null;
        var error = GetDecodeError(bytes);
        return $"{error.GetType().Name}: {error.Message.Split(" | LineNumber:")[0]}"; // the line in the value is not the line in a file
    }

    /// <summary>Creates the exception for bytes that <see cref="TryDecode"/> has rejected.</summary>
    /// <param name="bytes">The stored value.</param>
    /// <param name="key">The value's key or index, or null if the collection holds a single value.</param>
    public CollectionDecodingException CreateDecodingException(ReadOnlySpan<byte> bytes, object? key) =>
        new(Store, key, typeof(T), Format, GetDecodeError(bytes));

    /// <summary>
    /// Whether stored bytes represent the same value as <paramref name="encoded"/>, ignoring fields that this application version does not
    /// declare.
    /// </summary>
    /// <param name="stored">The stored bytes, which any application version may have written.</param>
    /// <param name="encoded">A result of <see cref="Encode(T)"/>.</param>
    public bool IsEquivalent(ReadOnlySpan<byte> stored, ReadOnlySpan<byte> encoded) => stored.SequenceEqual(encoded)
        || (!HasUniqueEncoding && TryDecode(stored, out var value) && IsEquivalent(value, stored, encoded));

    /// <summary>Copies unknown fields, which another application version has written, from the stored value into its encoded replacement.</summary>
    public virtual byte[] PreserveUnknownMembers(ReadOnlySpan<byte> stored, byte[] replacement) => replacement;

    /// <summary>Whether two values have the same runtime type. Unknown fields must not be copied between different derived types.</summary>
    protected static bool HaveSameType(T first, T second) => first is not null && first.GetType() == second?.GetType();

    /// <summary>Throws if the decoded copy differs from the original value.</summary>
    protected virtual void VerifyRoundTrip(T value, T copy, byte[] bytes)
    {
        RoundTripVerifier.Verify(value, copy, bytes, Serialize);
        RoundTripVerifier.VerifyComparers(value, copy);
    }

    /// <summary>Unlike <see cref="Encode(T)"/>, does not verify the result.</summary>
    protected abstract byte[] Serialize(T value, int maxBytes);

    protected byte[] Serialize(T value) => Serialize(value, int.MaxValue);

    /// <summary>
    /// Whether <paramref name="value"/>, which was decoded from <paramref name="stored"/>, equals the value in <paramref name="encoded"/>.
    /// </summary>
    protected abstract bool IsEquivalent(T value, ReadOnlySpan<byte> stored, ReadOnlySpan<byte> encoded);

    protected abstract Exception GetDecodeError(ReadOnlySpan<byte> bytes);
}
