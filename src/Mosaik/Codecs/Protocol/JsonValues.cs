using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Protocol;

/// <summary>The value codec for JSON. Whitespace, property order, and unknown or computed properties do not affect equality.</summary>
/// <param name="format">The format.</param>
/// <param name="codec">The format's codec for the value type.</param>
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
        if (stored.SequenceEqual(known) || View(stored, known) is not { HasUnknown: true } original)
            return replacement;
        var merged = new UnknownJsonProperties(includesCustomConverters: true).Preserve(original, View(replacement, replacement), codec.Options);

        // A custom converter may still accept a renamed property under its old name. Preserving that seemingly unknown property would
        // override the update. In that case, merge again and skip the JSON that custom converters handle.
        if (!IsEquivalent(merged, Write(Decode(replacement))))
            merged = new UnknownJsonProperties(includesCustomConverters: false).Preserve(original, View(replacement, replacement), codec.Options);
        return CanDecode(merged) ? merged : throw new InvalidDataException("The update cannot keep the properties of another release. Replace the value with SetAsync to discard them.", GetDecodeError(merged));
    }

    /// <inheritdoc/>
    public override Layout? LayoutWith((string, LayoutUse, PostcardConverter)[] keys) => JsonLayout.Extend(base.LayoutWith(keys), codec.Reader, GroupLayouts.MaxBytes);

    /// <inheritdoc/>
    protected override void VerifyRoundTrip(T value, T copy, byte[] bytes) => RoundTrip.Require(value, copy, codec.Contract);

    /// <inheritdoc/>
    protected override byte[] Write(T value) => codec.Encode(value);

    /// <inheritdoc/>
    protected override bool IsEquivalent(T value, ReadOnlySpan<byte> stored, ReadOnlySpan<byte> encoded)
    {
        var known = Write(value);
        return encoded.SequenceEqual(known) || (View(stored, known) is var view && view.Matches(View(encoded, encoded), stored.SequenceEqual(known) ? view : View(stored, Write(Decode(stored)))));
    }

    /// <inheritdoc/>
    protected override Exception GetDecodeError(ReadOnlySpan<byte> bytes) => codec.Decode(bytes, out _) switch
    {
        NotSupportedException error when codec.Contract.TypesWithoutConstructor([]).FirstOrDefault(type => error.Message.Contains($"'{type}'", StringComparison.Ordinal)) is { } found =>
            new NotSupportedException($"{found.DisplayName()} has no constructor that the serializer can use. Add [JsonConstructor] to one constructor, which may be private.", error),
        var error => error ?? new InvalidDataException("The JSON value is null."),
    };

    private JsonView View(ReadOnlySpan<byte> json, ReadOnlySpan<byte> known)
    {
        var parsed = JsonElement.Parse(json, _parsing);
        return new(parsed, json.SequenceEqual(known) ? parsed : JsonElement.Parse(known, _parsing), codec.Contract);
    }
}
