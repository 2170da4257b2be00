using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Protocol;

/// <summary>
/// A node of a stored JSON value, interpreted with the running application version's serialization contract. It separates the properties
/// that this version knows from unknown properties that another version has written.
/// </summary>
internal sealed class JsonView
{
    private readonly JsonElement _roundTripJson;

    /// <param name="json">The stored JSON, which any application version may have written.</param>
    /// <param name="roundTripJson">The same JSON after this version has deserialized and serialized it, which drops unknown properties.</param>
    /// <param name="type">The contract of the declared type; null if it is not known.</param>
    public JsonView(JsonElement json, JsonElement roundTripJson, JsonTypeInfo? type) =>
        (Json, _roundTripJson, TypeInfo) = (json, roundTripJson, type?.ResolveDerivedContract(roundTripJson) is { } runtimeType && (runtimeType.HasProperties() || runtimeType.Type.IsAssignableTo(typeof(System.Collections.IEnumerable)))
            && runtimeType.Kind != JsonTypeInfoKind.None ? runtimeType : null);

    public JsonElement Json { get; }

    /// <summary>The contract of the runtime type. It is null for a scalar and for JSON that a custom converter has written.</summary>
    public JsonTypeInfo? TypeInfo { get; }

    /// <summary>The properties that this application version deserializes.</summary>
    public OrderedDictionary<string, JsonView> KnownProperties => field ??= ReadKnownProperties();

    public JsonView[] Elements => field ??= ReadElements();

    public IEnumerable<JsonView> Children => KnownProperties.Values.Concat(Elements);

    /// <summary>The properties that this application version neither deserializes nor serializes.</summary>
    public JsonProperty[] UnknownProperties => field ??= [.. GetProperties(Json).Where(property => IsUnknown(property.Name))];

    public bool HasUnknownProperties => UnknownProperties.Length > 0 || Children.Any(static child => child.HasUnknownProperties);

    /// <summary>
    /// A canonical string of the known content, for equality checks. It ignores formatting, property order, and unknown and computed
    /// properties.
    /// </summary>
    public string Fingerprint => field ??= _roundTripJson.ValueKind switch
    {
        JsonValueKind.Object => $"{{{string.Join(',', KnownProperties.Select(static m => $"{m.Key.Length}:{m.Key}{m.Value.Fingerprint}").Order(StringComparer.Ordinal))}}}",
        JsonValueKind.Array => $"[{string.Join(',', Elements.Select(static element => element.Fingerprint))}]",
        JsonValueKind.Undefined => "",
        _ => _roundTripJson.GetRawText(),
    };

    /// <summary>The fingerprint of the property <c>Id</c>; null if the JSON has none.</summary>
    public string? Id => KnownProperties.FirstOrDefault(static member => member.Key.Equals("id", StringComparison.OrdinalIgnoreCase)).Value
        is { Json.ValueKind: not (JsonValueKind.Undefined or JsonValueKind.Null) } id ? id.Fingerprint : null;

    /// <summary>The fingerprint of the first declared property, which usually identifies an object that has no id.</summary>
    public string FirstPropertyFingerprint => field ??= KnownProperties.FirstOrDefault(member => TypeInfo is null || TypeInfo.FindProperty(member.Key) is not null).Value?.Fingerprint ?? "";

    private bool UsesCustomConverter { get; init; }

    /// <summary>Whether both values have the same runtime type, so that unknown properties may be copied between them.</summary>
    public bool HasSameType(JsonView other) => Json.ValueKind == other.Json.ValueKind && TypeInfo == other.TypeInfo
        && (TypeInfo is not null || KnownProperties.GetValueOrDefault("$type")?.Fingerprint == other.KnownProperties.GetValueOrDefault("$type")?.Fingerprint);

    /// <summary>Whether this stored value equals the expected value, ignoring unknown properties.</summary>
    /// <param name="expected">The expected value, as serialized by this application version.</param>
    /// <param name="secondDecoding">
    /// The stored value, deserialized a second time. A property that differs between the two results has a nondeterministic default, such
    /// as the current time, and is ignored.
    /// </param>
    public bool Matches(JsonView expected, JsonView secondDecoding)
    {
        if (_roundTripJson.ValueKind != expected.Json.ValueKind)
            return false;
        return _roundTripJson.ValueKind switch
        {
            JsonValueKind.Object => KnownProperties.Count == expected.KnownProperties.Count && KnownProperties.All(member => expected.KnownProperties.TryGetValue(member.Key, out var other)
                && (member.Value.Matches(other, secondDecoding.KnownProperties.GetValueOrDefault(member.Key) ?? member.Value) || HasEqualDeserializedScalar(member.Key, expected))),
            JsonValueKind.Array => JsonElement.DeepEquals(_roundTripJson, expected.Json) || (Elements.Length == expected.Elements.Length
                && Elements.Index().All(pair => pair.Item.Matches(expected.Elements[pair.Index], secondDecoding.Elements.ElementAtOrDefault(pair.Index) ?? pair.Item))),
            _ => JsonElement.DeepEquals(_roundTripJson, expected.Json) || (Json.ValueKind == JsonValueKind.Undefined && Fingerprint != secondDecoding.Fingerprint && !UsesCustomConverter),
        };
    }

    private static JsonProperty[] GetProperties(JsonElement json) => json.ValueKind == JsonValueKind.Object ? [.. json.EnumerateObject()] : [];

    private static JsonElement[] GetElements(JsonElement json) => json.ValueKind == JsonValueKind.Array ? [.. json.EnumerateArray()] : [];

    // Compares the deserialized values, because a custom converter may write different JSON each time, for example if it encrypts.
    private bool HasEqualDeserializedScalar(string name, JsonView expected) =>
        KnownProperties[name].UsesCustomConverter && TypeInfo is { Options.ReferenceHandler: null } && TypeInfo == expected.TypeInfo && TypeInfo.FindProperty(name)?.Get is { } getter
        && _roundTripJson.Deserialize(TypeInfo) is { } storedObject && expected.Json.Deserialize(TypeInfo) is { } other && getter(storedObject) is IConvertible value && value.Equals(getter(other));

    private bool IsUnknown(string name) => _roundTripJson.ValueKind == JsonValueKind.Object && !KnownProperties.ContainsKey(name)
        && (TypeInfo is null || (TypeInfo.HasProperties() && TypeInfo.FindProperty(name) is null));

    private OrderedDictionary<string, JsonView> ReadKnownProperties()
    {
        var (storedChildren, members) = (new Dictionary<string, JsonElement>(TypeInfo.GetNameComparer()), new OrderedDictionary<string, JsonView>(TypeInfo.GetNameComparer()));
        foreach (var property in GetProperties(Json))
            storedChildren[property.Name] = property.Value;
        foreach (var roundTripProperty in GetProperties(_roundTripJson))
        {
            var (name, property) = (roundTripProperty.Name, TypeInfo?.FindProperty(roundTripProperty.Name));
            if (property is not null && TypeInfo?.IsDeserialized(property) == false)
                continue;
            var type = TypeInfo?.Kind switch
            {
                JsonTypeInfoKind.Dictionary => TypeInfo.GetElementContract(),
                JsonTypeInfoKind.Enumerable => TypeInfo, // the elements are wrapped in an object with metadata
                _ => property?.GetValueContract(),
            };
            members[name] = new(storedChildren.GetValueOrDefault(name), roundTripProperty.Value, type) { UsesCustomConverter = type?.HasCustomConverter() != false };
        }

        return members;
    }

    private JsonView[] ReadElements()
    {
        var (storedChildren, roundTripElements, type) = (GetElements(Json), GetElements(_roundTripJson), TypeInfo?.GetElementContract());

        // Sets and constructors can reorder elements, so the stored and round-tripped arrays may not line up by index. Round-trip each
        // object separately where possible.
        if (type is { Options.ReferenceHandler: null, Kind: not JsonTypeInfoKind.Dictionary } && Array.Exists(storedChildren, static element => element.ValueKind == JsonValueKind.Object)
            && !JsonMarshal.GetRawUtf8Value(Json).SequenceEqual(JsonMarshal.GetRawUtf8Value(_roundTripJson)))
            roundTripElements = Array.ConvertAll(storedChildren, element => element.ValueKind == JsonValueKind.Object ? JsonSerializer.SerializeToElement(element.Deserialize(type), type) : element);
        return [.. roundTripElements.Select((element, i) => new JsonView(storedChildren.Length == roundTripElements.Length ? storedChildren[i] : element, element, type))];
    }
}
