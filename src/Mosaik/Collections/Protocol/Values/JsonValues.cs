using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Values;

/// <summary>JSON values. Whitespace, the order of properties, and properties that the type does not have do not affect equality.</summary>
/// <param name="format">The format.</param>
/// <param name="codec">Its codec for the type.</param>
/// <param name="store">The collection, for error messages.</param>
internal sealed class JsonValues<T>(DatumFormat format, JsonDatumCodec<T> codec, StoreId store) : ValueCodec<T>(format, store)
{
    private readonly JsonDocumentOptions _parsing = new()
    {
        AllowTrailingCommas = true,
        CommentHandling = JsonCommentHandling.Skip,
        MaxDepth = codec.Options.MaxDepth,
    };

    /// <inheritdoc/>
    public override bool TryDecode(ReadOnlySpan<byte> bytes, [MaybeNullWhen(false)] out T value) =>
        codec.TryDecode(bytes, out value) && (typeof(T).IsValueType || value is not null);

    /// <inheritdoc/>
    public override byte[] KeepUnknownMembers(ReadOnlySpan<byte> stored, byte[] replacement)
    {
        if (!TryDecode(stored, out var old))
            return replacement;
        var known = Write(old);
        if (stored.SequenceEqual(known) || !TryDecode(replacement, out var value) || !AreSameCase(value, old))
            return replacement;
        var merged = UnknownJsonProperties.Keep(Parse(stored), Parse(known), Parse(replacement), codec.Options);

        // A converter may accept a property under a former name. If that property were kept, it would override the update.
        return TryDecode(merged, out var check) && IsSameJson(Write(check), Write(value)) ? merged : replacement;
    }

    /// <inheritdoc/>
    protected override byte[] Write(T value) => codec.Encode(value);

    /// <inheritdoc/>
    protected override bool IsEquivalent(T value, ReadOnlySpan<byte> encoded) => IsSameJson(Write(value), encoded);

    /// <inheritdoc/>
    protected override Exception WhyUndecodable(ReadOnlySpan<byte> bytes) =>
        codec.Decode(bytes, out _) ?? new InvalidDataException("The JSON value is null.");

    private bool IsSameJson(ReadOnlySpan<byte> one, ReadOnlySpan<byte> other) =>
        one.SequenceEqual(other) || JsonElement.DeepEquals(Parse(one), Parse(other));

    private JsonElement Parse(ReadOnlySpan<byte> json) => JsonElement.Parse(json, _parsing);
}
