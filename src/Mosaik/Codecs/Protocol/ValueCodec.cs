using System.Diagnostics.CodeAnalysis;
using Mosaik.Collections;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Protocol;

/// <summary>The non-generic base of the codec for the values of one collection or cache. Replicas store the encoded bytes unchanged.</summary>
/// <param name="format">The format.</param>
internal abstract class ValueCodec(DatumFormat format)
{
    public DatumFormat Format => format;

    /// <summary>The node's cache for the decoded keys and values of this collection; null if they are not cached.</summary>
    public DecodedValues? Cache { get; set; }

    public abstract Type Type { get; }

    /// <summary>
    /// The postcard form of a type that may have several encodings of one value, or appended members; otherwise null. Replicas need it to
    /// compare values as Rust nodes and older versions of this library do. See <see cref="ValueComparison"/>.
    /// </summary>
    public virtual ValueForm? ComparedForm => null;

    /// <summary>The postcard converter of the values; null for any other format.</summary>
    public virtual PostcardConverter? Converter => null;

    /// <summary>The layout of the keys and the values; null if there is nothing to describe.</summary>
    public virtual Layout? LayoutWith((string, LayoutUse, PostcardConverter)[] keys) =>
        Layout.OfTypesWithMembers(Converter is { } converter ? [.. keys, ("value", LayoutUse.Value, converter)] : keys);

    /// <summary>Creates the codec of a collection or cache.</summary>
    /// <exception cref="NotSupportedException">The format cannot serialize the type.</exception>
    public static ValueCodec<T> Create<T>(DatumFormat format, StoreId store) => format.GetCodec<T>() switch
    {
        _ when format.IsPostcard => new PostcardValues<T>(store),
        JsonDatumCodec<T> json => new JsonValues<T>(format, json, store),
        null => throw new NotSupportedException($"The format \"{format.Name}\" returned no codec for {typeof(T).DisplayName()}."),
        var codec => new CustomValues<T>(format, codec, store),
    };

    /// <summary>Whether this release can decode a value.</summary>
    public abstract bool CanDecode(ReadOnlySpan<byte> bytes);
}

/// <summary>Encodes, decodes and compares the values of one collection or cache.</summary>
/// <param name="format">The format.</param>
/// <param name="store">The collection, for error messages.</param>
/// <typeparam name="T">The type of the values.</typeparam>
internal abstract class ValueCodec<T>(DatumFormat format, StoreId store) : ValueCodec(format)
{
    /// <inheritdoc/>
    public sealed override Type Type => typeof(T);

    /// <summary>Whether every value has exactly one encoding in every release, so that equal bytes and equal values are the same thing.</summary>
    public virtual bool HasOneEncoding => false;

    /// <summary>Encodes a value, and throws if the bytes cannot be decoded to the same value.</summary>
    public virtual byte[] Encode(T value)
    {
        if (value is null && !typeof(T).IsValueType)
            throw new InvalidDataException("A value must not be null.");
        var bytes = Write(value);
        if (TryDecode(bytes, out var copy))
        {
            RequireSame(value, copy, bytes);
            return bytes;
        }

        var cause = WhyUndecodable(bytes);
        throw new InvalidDataException($"The value cannot be read back from its {Format.Name} encoding: {cause.Message}", cause);
    }

    /// <summary>Decodes a value into a new object.</summary>
    public abstract bool TryDecode(ReadOnlySpan<byte> bytes, [MaybeNullWhen(false)] out T value);

    /// <summary>Decodes a value into a new object.</summary>
    /// <exception cref="CollectionDecodingException">This release cannot decode it.</exception>
    public T Decode(ReadOnlySpan<byte> bytes) => TryDecode(bytes, out var value) ? value : throw Undecodable(bytes, null);

    /// <summary>Decodes the value of a key into a new object.</summary>
    /// <exception cref="CollectionDecodingException">This release cannot decode it.</exception>
    public T Decode<TKey>(ReadOnlySpan<byte> bytes, TKey key) => TryDecode(bytes, out var value) ? value : throw Undecodable(bytes, key);

    /// <inheritdoc/>
    public override bool CanDecode(ReadOnlySpan<byte> bytes) => TryDecode(bytes, out _);

    /// <summary>The error for bytes that <see cref="TryDecode"/> has rejected.</summary>
    /// <param name="bytes">The stored value.</param>
    /// <param name="key">Its key or index; null for a single value.</param>
    public CollectionDecodingException Undecodable(ReadOnlySpan<byte> bytes, object? key) =>
        new(store, key, typeof(T), Format, WhyUndecodable(bytes));

    /// <summary>
    /// Whether stored bytes represent the same value as <paramref name="encoded"/>, ignoring members that this release does not know.
    /// </summary>
    /// <param name="stored">Bytes that any release may have written.</param>
    /// <param name="encoded">A result of <see cref="Encode"/>.</param>
    public bool IsEquivalent(ReadOnlySpan<byte> stored, ReadOnlySpan<byte> encoded) => stored.SequenceEqual(encoded)
        || (!HasOneEncoding && TryDecode(stored, out var value) && IsEquivalent(value, stored, encoded));

    /// <summary>Adds to a replacement the members of the stored value that this release does not know.</summary>
    /// <param name="stored">The value that is being replaced.</param>
    /// <param name="replacement">A result of <see cref="Encode"/>.</param>
    public virtual byte[] KeepUnknownMembers(ReadOnlySpan<byte> stored, byte[] replacement) => replacement;

    /// <summary>Whether two values have the same runtime type. Members that were added to one union case do not belong to another.</summary>
    protected static bool AreSameCase(T one, T other) => one is not null && one.GetType() == other?.GetType();

    /// <summary>Throws if the copy that was decoded from the bytes of a value differs from it.</summary>
    protected virtual void RequireSame(T value, T copy, byte[] bytes) => RoundTrip.Require(value, copy, bytes, Write);

    /// <summary>Encodes a value without checking the result.</summary>
    protected abstract byte[] Write(T value);

    /// <summary>Whether a value, which was decoded from the stored bytes, is the one with the given encoding.</summary>
    protected abstract bool IsEquivalent(T value, ReadOnlySpan<byte> stored, ReadOnlySpan<byte> encoded);

    /// <summary>Why <see cref="TryDecode"/> rejects some bytes.</summary>
    protected abstract Exception WhyUndecodable(ReadOnlySpan<byte> bytes);
}
