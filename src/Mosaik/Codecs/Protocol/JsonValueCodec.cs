using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Codecs.Decoding;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Protocol;

/// <summary>
/// Encodes and compares a collection's values as JSON. A stored value can have <i>unknown properties</i>, which only another version of the
/// application declares. Updates preserve them. Comparisons ignore them, and also ignore whitespace, property order and computed properties.
/// </summary>
/// <remarks>
/// <para>The <i>round-trip JSON</i> is a stored value, decoded and serialized again. A <see cref="JsonView"/> finds the unknown properties,
/// which are missing from it. JSON that this version has just serialized serves as its own round-trip JSON.</para>
/// </remarks>
internal sealed class JsonValueCodec<T>(DatumFormat format, JsonDatumCodec<T> codec, StoreId store) : ValueCodec<T>(format, store)
{
    private readonly Lazy<bool> _mayKeepRawJson = new(() => JsonEscapes.AreVisibleTo(codec.UnderlyingReadContract, []));
    private readonly JsonDocumentOptions _documentOptions = new()
    {
        AllowTrailingCommas = true,
        CommentHandling = JsonCommentHandling.Skip,
        MaxDepth = codec.Options.MaxDepth,
    };

    private StrongBox<ValueCopier<T>?>? _copier;

    public override JsonTypeInfo? JsonContract => codec.UnderlyingReadContract;

    public override ValueCopier<T>? Copier =>
        (_copier ??= new(PrototypeCache is { } cache && codec.HasProof ? ValueCopier<T>.Create(this, codec.ReadContract, cache) : null)).Value;

    public override byte[] Encode(T value, int maxBytes)
    {
        if (value is null)
            return base.Encode(value, maxBytes);
        var escaped = codec.Encode(value, maxBytes, countsEscapesAsOneByte: true);
        var minimal = Limit(JsonEscapes.Minimize(escaped), maxBytes);
        if (codec.IsProvenToRoundTrip(value, escaped))
            return minimal;
        if (minimal == escaped || !TryDecode(minimal, out var copy))
            return Verify(value, Limit(escaped, maxBytes));

        // A converter that keeps raw JSON, such as a signed document, would return other text. Its value must keep the escapes.
        if (_mayKeepRawJson.Value && codec.Encode(copy).AsSpan().Count(@"\u"u8) < escaped.AsSpan().Count(@"\u"u8))
            return Verify(value, Limit(escaped, maxBytes));
        VerifyRoundTrip(value, copy, minimal);
        return minimal;
    }

    public override bool TryDecode(ReadOnlySpan<byte> bytes, [MaybeNullWhen(false)] out T value) =>
        codec.TryDecode(bytes, out value) && (typeof(T).IsValueType || value is not null);

    public override byte[] PreserveUnknownMembers(ReadOnlySpan<byte> stored, byte[] replacement)
    {
        // JSON without an object, such as a number or a string, has no properties.
        if (!stored.Contains((byte)'{') || JsonShape.AreEqual(stored, replacement) || !TryDecode(stored, out var storedValue))
            return replacement;
        var roundTripJson = Serialize(storedValue);
        if (stored.SequenceEqual(roundTripJson) || CreateView(stored, roundTripJson) is not { HasUnknownProperties: true } storedView)
            return replacement;
        var mergedJson = Merge(includesCustomConverters: true);

        // A custom converter may still accept a renamed property under its old name. Preserving that seemingly unknown property would
        // override the update. In that case, merge again and skip the JSON that custom converters handle.
        if (!IsEquivalent(mergedJson, Serialize(Decode(replacement))))
            mergedJson = Merge(includesCustomConverters: false);
        return CanDecode(mergedJson) ? mergedJson : throw new InvalidDataException(
            "The update cannot keep the properties of another release. Replace the value with SetAsync to discard them.", GetDecodeError(mergedJson));

        byte[] Merge(bool includesCustomConverters) => JsonEscapes.Minimize(
            new UnknownPropertyPreserver(includesCustomConverters).Preserve(storedView, CreateView(replacement, replacement), codec.Options));
    }

    public override Layout? CreateLayout((string, LayoutUse, PostcardConverter)[] keys) =>
        JsonLayout.ExtendWithHistory(base.CreateLayout(keys), codec.ReadContract, GroupLayouts.MaxBytes);

    protected override void VerifyRoundTrip(T value, T copy, byte[] bytes) => RoundTripVerifier.Verify(value, copy, codec.UnderlyingReadContract);

    protected override byte[] Serialize(T value, int maxBytes) =>
        Limit(JsonEscapes.Minimize(codec.Encode(value, maxBytes, countsEscapesAsOneByte: true)), maxBytes);

    /// <summary>Whether <paramref name="value"/>, decoded from <paramref name="stored"/>, equals the value in <paramref name="encoded"/>.</summary>
    protected override bool IsEquivalent(T value, ReadOnlySpan<byte> stored, ReadOnlySpan<byte> encoded)
    {
        var roundTripJson = Serialize(value);
        if (encoded.SequenceEqual(roundTripJson))
            return true;
        var storedView = CreateView(stored, roundTripJson);
        var expectedView = CreateView(encoded, encoded);

        // Decoding a second time reveals properties with nondeterministic defaults, such as the current time, which Matches ignores.
        var secondDecoding = stored.SequenceEqual(roundTripJson) ? storedView : CreateView(stored, Serialize(Decode(stored)));
        return storedView.Matches(expectedView, secondDecoding);
    }

    protected override Exception GetDecodeError(ReadOnlySpan<byte> bytes) => codec.Decode(bytes, out _) switch
    {
        NotSupportedException error when FindTypeWithoutConstructor(error) is { } failingType => new NotSupportedException(
            failingType.GetDisplayName() + (failingType.IsAbstract
                ? " is abstract. Declare each subclass with [JsonDerivedType(typeof(X), \"x\")], or set Format to DatumFormat.Postcard to use [DerivedTypeShape]."
                : " has no constructor that the serializer can use. Add [JsonConstructor] to one constructor, which may be private."), error),
        var error => error ?? new InvalidDataException("The JSON value is null."),
    };

    private static byte[] Limit(byte[] json, int maxBytes) => json.Length <= maxBytes ? json : throw new OutputLimitException(json.Length);

    private Type? FindTypeWithoutConstructor(NotSupportedException error) => codec.UnderlyingReadContract.FindTypesWithoutConstructor([])
        .FirstOrDefault(type => error.Message.Contains($"'{type}'", StringComparison.Ordinal));

    private JsonView CreateView(ReadOnlySpan<byte> json, ReadOnlySpan<byte> roundTripJson)
    {
        var element = JsonElement.Parse(json, _documentOptions);
        return new(element, json.SequenceEqual(roundTripJson) ? element : JsonElement.Parse(roundTripJson, _documentOptions), codec.UnderlyingReadContract);
    }
}
