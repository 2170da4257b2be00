using System.Diagnostics.CodeAnalysis;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Protocol;

/// <summary>
/// The value codec for the binary postcard format. It decodes with <see cref="PostcardForm.Delimited"/>, which treats trailing bytes as
/// fields that a newer version of the application has added.
/// Equal values of a complex type can have several encodings, so they are converted to one canonical encoding for comparisons.
/// </summary>
/// <param name="store">The collection, for error messages.</param>
internal sealed class PostcardValueCodec<T>(StoreId store) : ValueCodec<T>(DatumFormat.Postcard, store)
{
    private readonly PostcardConverter<T> _converter = CanonicalCodec<T>.Instance.Converter;

    public override bool HasUniqueEncoding => CanonicalCodec<T>.IsSimpleType;

    public override CanonicalCodec? ComparisonNormalizer => HasUniqueEncoding ? null : CanonicalCodec<T>.Instance;

    public override PostcardConverter Converter => _converter;

    public override byte[] Encode(T value, int maxBytes)
    {
        var bytes = CanonicalCodec<T>.Instance.Encode(value, maxBytes);
        if (MayHaveComparers && TryDecode(bytes, out var copy))
            RoundTripVerifier.VerifyComparers(value, copy);
        return bytes;
    }

    public override bool TryDecode(ReadOnlySpan<byte> bytes, [MaybeNullWhen(false)] out T value) =>
        _converter.TryDecode(bytes, out value, PostcardForm.Delimited).IsSuccess;

    // The canonical codec validates a simple type without allocating a string or array.
    public override bool CanDecode(ReadOnlySpan<byte> bytes) => HasUniqueEncoding
        ? CanonicalCodec<T>.Instance.IsKnownCanonical(bytes) || CanonicalCodec<T>.Instance.TryCanonicalize(bytes, out _)
        : base.CanDecode(bytes);

    /// <summary>Appends the stored value's trailing bytes, if it has any, to a replacement of the same run-time type.</summary>
    public override byte[] PreserveUnknownMembers(ReadOnlySpan<byte> stored, byte[] replacement)
    {
        if (!HasUniqueEncoding
            && _converter.TryDecode(stored, out var storedValue, PostcardForm.Delimited) is { IsSuccess: true, Offset: var knownLength }
            && knownLength < stored.Length)
        {
            var unknownFields = stored[knownLength..];
            if (TryDecode(replacement, out var value) && HaveSameType(value, storedValue!)) // decoded above
                return [.. replacement, .. unknownFields];
        }

        return replacement;
    }

    /// <summary>Unlike <see cref="Encode(T, int)"/>, does not verify the result.</summary>
    protected override byte[] Serialize(T value, int maxBytes) => _converter.EncodeLimited(in value, maxBytes);

    protected override bool IsEquivalent(T value, ReadOnlySpan<byte> stored, ReadOnlySpan<byte> encoded) => encoded.SequenceEqual(Serialize(value));

    protected override Exception GetDecodeError(ReadOnlySpan<byte> bytes)
    {
        try
        {
            _converter.Decode(bytes, PostcardForm.Delimited);
            return new InvalidDataException("The type rejected the bytes once and accepted them on a second attempt.");
        }
        catch (PostcardDecodeException error)
        {
            return error;
        }
    }
}
