using System.Diagnostics.CodeAnalysis;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Protocol;

/// <summary>
/// The value codec for the postcard format. It treats trailing bytes as fields that a newer version of the application has added.
/// </summary>
/// <param name="store">The collection, for error messages.</param>
internal sealed class PostcardValues<T>(StoreId store) : ValueCodec<T>(DatumFormat.Postcard, store)
{
    private readonly PostcardConverter<T> _converter = ValueForm<T>.Instance.Converter;

    /// <inheritdoc/>
    public override bool HasOneEncoding => ValueForm<T>.IsPlain;

    /// <inheritdoc/>
    public override ValueForm? ComparedForm => HasOneEncoding ? null : ValueForm<T>.Instance;

    /// <inheritdoc/>
    public override PostcardConverter Converter => _converter;

    /// <inheritdoc/>
    public override byte[] Encode(T value) => ValueForm<T>.Instance.Encode(value);

    /// <inheritdoc/>
    public override bool TryDecode(ReadOnlySpan<byte> bytes, [MaybeNullWhen(false)] out T value) =>
        _converter.TryDecode(bytes, out value, PostcardForm.Delimited).IsSuccess;

    /// <inheritdoc/>
    public override bool CanDecode(ReadOnlySpan<byte> bytes) => HasOneEncoding
        ? ValueForm<T>.Instance.IsCanonical(bytes) || ValueForm<T>.Instance.TryCanonicalize(bytes, out _) // validates without allocating a string or array
        : base.CanDecode(bytes);

    /// <inheritdoc/>
    public override byte[] KeepUnknownMembers(ReadOnlySpan<byte> stored, byte[] replacement) =>
        !HasOneEncoding
        && _converter.TryDecode(stored, out var old, PostcardForm.Delimited) is { IsSuccess: true, Offset: var known } && known < stored.Length
        && TryDecode(replacement, out var value) && HaveSameType(value, old!) // decoded above
            ? [.. replacement, .. stored[known..]]
            : replacement;

    /// <inheritdoc/>
    protected override byte[] Write(T value) => _converter.Encode(in value);

    /// <inheritdoc/>
    protected override bool IsEquivalent(T value, ReadOnlySpan<byte> stored, ReadOnlySpan<byte> encoded) => encoded.SequenceEqual(Write(value));

    /// <inheritdoc/>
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
