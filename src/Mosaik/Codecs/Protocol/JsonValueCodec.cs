using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Protocol;

/// <summary>
/// The value codec for JSON. Whitespace, property order, and unknown or computed properties do not affect equality. Round-trip JSON is a
/// value decoded and serialized again by this application version; a <see cref="JsonView"/> uses it to find unknown properties.
/// </summary>
internal sealed class JsonValueCodec<T>(DatumFormat format, JsonDatumCodec<T> codec, StoreId store) : ValueCodec<T>(format, store)
{
    private readonly JsonDocumentOptions _documentOptions = new()
    {
        AllowTrailingCommas = true,
        CommentHandling = JsonCommentHandling.Skip,
        MaxDepth = codec.Options.MaxDepth,
    };

    public override bool TryDecode(ReadOnlySpan<byte> bytes, [MaybeNullWhen(false)] out T value) =>
        codec.TryDecode(bytes, out value) && (typeof(T).IsValueType || value is not null);

    public override byte[] PreserveUnknownMembers(ReadOnlySpan<byte> stored, byte[] replacement)
    {
        // JSON without an object, such as a number or a string, has no properties.
        if (!stored.Contains((byte)'{') || !TryDecode(stored, out var storedValue))
            return replacement;
        var roundTripJson = Serialize(storedValue);
        if (stored.SequenceEqual(roundTripJson) || CreateView(stored, roundTripJson) is not { HasUnknownProperties: true } storedView)
            return replacement;
        var mergedJson = new UnknownPropertyPreserver(includesCustomConverters: true).Preserve(storedView, CreateView(replacement, replacement), codec.Options);

        // A custom converter may still accept a renamed property under its old name. Preserving that seemingly unknown property would
        // override the update. In that case, merge again and skip the JSON that custom converters handle.
        if (!IsEquivalent(mergedJson, Serialize(Decode(replacement))))
            mergedJson = new UnknownPropertyPreserver(includesCustomConverters: false).Preserve(storedView, CreateView(replacement, replacement), codec.Options);
        return CanDecode(mergedJson) ? mergedJson : throw new InvalidDataException("The update cannot keep the properties of another release. Replace the value with SetAsync to discard them.", GetDecodeError(mergedJson));
    }

    public override Layout? CreateLayout((string, LayoutUse, PostcardConverter)[] keys) => JsonLayout.Extend(base.CreateLayout(keys), codec.ReadContract, GroupLayouts.MaxBytes);

    protected override void VerifyRoundTrip(T value, T copy, byte[] bytes) => RoundTripVerifier.Verify(value, copy, codec.UnderlyingReadContract);

    protected override byte[] Serialize(T value) => codec.Encode(value);

    protected override bool IsEquivalent(T value, ReadOnlySpan<byte> stored, ReadOnlySpan<byte> encoded)
    {
        var roundTripJson = Serialize(value);
        // Decoding a second time reveals properties with nondeterministic defaults, such as the current time, which Matches ignores.
        return encoded.SequenceEqual(roundTripJson) || (CreateView(stored, roundTripJson) is var view && view.Matches(CreateView(encoded, encoded), stored.SequenceEqual(roundTripJson) ? view : CreateView(stored, Serialize(Decode(stored)))));
    }

    protected override Exception GetDecodeError(ReadOnlySpan<byte> bytes) => codec.Decode(bytes, out _) switch
    {
        NotSupportedException error when codec.UnderlyingReadContract.FindTypesWithoutConstructor([]).FirstOrDefault(type => error.Message.Contains($"'{type}'", StringComparison.Ordinal)) is { } failingType =>
            new NotSupportedException($"{failingType.GetDisplayName()} has no constructor that the serializer can use. Add [JsonConstructor] to one constructor, which may be private.", error),
        var error => error ?? new InvalidDataException("The JSON value is null."),
    };

    private JsonView CreateView(ReadOnlySpan<byte> json, ReadOnlySpan<byte> roundTripJson)
    {
        var element = JsonElement.Parse(json, _documentOptions);
        return new(element, json.SequenceEqual(roundTripJson) ? element : JsonElement.Parse(roundTripJson, _documentOptions), codec.UnderlyingReadContract);
    }
}
