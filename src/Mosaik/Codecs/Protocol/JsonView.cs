using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Protocol;

/// <summary>
/// One element of a stored JSON document, as the running version of the application sees it. Updates and comparisons use the view to tell
/// the known properties from the <i>unknown</i> ones, which only another version declares.
/// </summary>
/// <remarks>
/// The view compares the stored JSON with its <i>round trip</i>: the result of deserializing and serializing it. Suppose that
/// <c>{A:1, B:2}</c> comes back as <c>{A:1, C:0}</c>. Then B is unknown, and C is known but not stored.
/// </remarks>
internal sealed class JsonView
{
    private readonly JsonElement _roundTripJson;

    public JsonView(JsonElement json, JsonElement roundTripJson, JsonTypeInfo? type)
    {
        Json = json;
        _roundTripJson = roundTripJson;
        if (type?.ResolveDerivedContract(roundTripJson) is not { } runtimeType)
            return;
        var hasChildren = runtimeType.HasProperties() || runtimeType.Type.IsAssignableTo(typeof(System.Collections.IEnumerable));
        TypeInfo = hasChildren && runtimeType.Kind != JsonTypeInfoKind.None ? runtimeType : null;
    }

    /// <summary>The stored JSON. It is undefined for a property that is known but not stored.</summary>
    public JsonElement Json { get; }

    /// <summary>The serializer's metadata (contract) for the runtime type. Null for a scalar and for the output of a custom converter.</summary>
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
        JsonValueKind.Object => $"{{{string.Join(',', KnownProperties.Select(FormatProperty).Order(StringComparer.Ordinal))}}}",
        JsonValueKind.Array => $"[{string.Join(',', Elements.Select(static element => element.Fingerprint))}]",
        JsonValueKind.Undefined => "",
        _ => Encoding.UTF8.GetString(JsonEscapes.Minimize(JsonMarshal.GetRawUtf8Value(_roundTripJson).ToArray())),
    };

    /// <summary>The fingerprint of the property <c>Id</c>, by which an update recognizes an object that has moved. Null if there is none.</summary>
    public string? Id
    {
        get
        {
            var id = KnownProperties.FirstOrDefault(static member => member.Key.Equals("id", StringComparison.OrdinalIgnoreCase)).Value;
            return id is null || id.Json.ValueKind is JsonValueKind.Undefined or JsonValueKind.Null ? null : id.Fingerprint;
        }
    }

    /// <summary>The fingerprint of the first declared property, which usually identifies an object that has no id.</summary>
    public string FirstPropertyFingerprint => field ??= KnownProperties
        .FirstOrDefault(member => TypeInfo is null || TypeInfo.FindProperty(member.Key) is not null).Value?.Fingerprint ?? "";

    private bool UsesCustomConverter { get; init; }

    private string? Discriminator => KnownProperties.GetValueOrDefault("$type")?.Fingerprint;

    /// <summary>Whether both values have the same runtime type, so that unknown properties may be copied between them.</summary>
    public bool HasSameType(JsonView other) =>
        Json.ValueKind == other.Json.ValueKind && TypeInfo == other.TypeInfo && (TypeInfo is not null || Discriminator == other.Discriminator);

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
        if (_roundTripJson.ValueKind == JsonValueKind.Object)
            return KnownProperties.Count == expected.KnownProperties.Count && KnownProperties.All(pair => PropertyMatches(pair.Key, pair.Value));
        if (JsonElement.DeepEquals(_roundTripJson, expected.Json))
            return true;
        if (_roundTripJson.ValueKind == JsonValueKind.Array)
            return Elements.Length == expected.Elements.Length && Elements.Index().All(pair => ElementMatches(pair.Index, pair.Item));

        // The scalars differ. Ignore the difference if this scalar is not stored and has a nondeterministic default. With a custom converter,
        // two different round trips do not prove that, because the converter itself may be nondeterministic.
        return Json.ValueKind == JsonValueKind.Undefined && Fingerprint != secondDecoding.Fingerprint && !UsesCustomConverter;

        bool PropertyMatches(string name, JsonView value)
        {
            if (!expected.KnownProperties.TryGetValue(name, out var expectedValue))
                return false;
            var secondValue = secondDecoding.KnownProperties.GetValueOrDefault(name) ?? value;
            return value.Matches(expectedValue, secondValue) || HasEqualDeserializedScalar(name, expected);
        }

        bool ElementMatches(int index, JsonView element) =>
            element.Matches(expected.Elements[index], secondDecoding.Elements.ElementAtOrDefault(index) ?? element);
    }

    private static string FormatProperty(KeyValuePair<string, JsonView> pair) => $"{pair.Key.Length}:{pair.Key}{pair.Value.Fingerprint}";

    private static JsonProperty[] GetProperties(JsonElement json) => json.ValueKind == JsonValueKind.Object ? [.. json.EnumerateObject()] : [];

    private static JsonElement[] GetElements(JsonElement json) => json.ValueKind == JsonValueKind.Array ? [.. json.EnumerateArray()] : [];

    // Compares the deserialized values, because a custom converter may write different JSON each time, for example if it encrypts.
    private bool HasEqualDeserializedScalar(string name, JsonView expected)
    {
        if (!KnownProperties[name].UsesCustomConverter || TypeInfo is not { Options.ReferenceHandler: null } type)
            return false;
        if (type != expected.TypeInfo || type.FindProperty(name)?.Get is not { } getter)
            return false;
        if (_roundTripJson.Deserialize(type) is not { } storedObject || expected.Json.Deserialize(type) is not { } expectedObject)
            return false;
        return getter(storedObject) is IConvertible scalar && scalar.Equals(getter(expectedObject));
    }

    private bool IsUnknown(string name)
    {
        if (_roundTripJson.ValueKind != JsonValueKind.Object || KnownProperties.ContainsKey(name))
            return false;

        // A declared property can be missing from KnownProperties, for example if it is computed. Such a property is not unknown.
        return TypeInfo is null || (TypeInfo.HasProperties() && TypeInfo.FindProperty(name) is null);
    }

    private OrderedDictionary<string, JsonView> ReadKnownProperties()
    {
        var storedChildren = new Dictionary<string, JsonElement>(TypeInfo.GetNameComparer());
        var members = new OrderedDictionary<string, JsonView>(TypeInfo.GetNameComparer());
        foreach (var property in GetProperties(Json))
            storedChildren[property.Name] = property.Value;
        foreach (var roundTripProperty in GetProperties(_roundTripJson))
        {
            var name = roundTripProperty.Name;
            var property = TypeInfo?.FindProperty(name);
            if (property is not null && TypeInfo?.IsDeserialized(property) == false)
                continue; // a computed property
            var type = TypeInfo?.Kind switch
            {
                JsonTypeInfoKind.Dictionary => TypeInfo.GetElementContract(),
                JsonTypeInfoKind.Enumerable => TypeInfo, // the elements are wrapped in an object with metadata
                _ => property?.GetValueContract(),
            };
            var usesCustomConverter = type is null || type.HasCustomConverter();
            members[name] = new(storedChildren.GetValueOrDefault(name), roundTripProperty.Value, type) { UsesCustomConverter = usesCustomConverter };
        }

        return members;
    }

    private JsonView[] ReadElements()
    {
        var storedElements = GetElements(Json);
        var roundTripElements = GetElements(_roundTripJson);
        var type = TypeInfo?.GetElementContract();

        // Sets and constructors can reorder elements, so the stored and round-tripped arrays may not line up by index. Round-trip each
        // object separately, unless a reference handler is set: the object could then contain a $ref that points outside it.
        if (type is { Options.ReferenceHandler: null, Kind: not JsonTypeInfoKind.Dictionary }
            && Array.Exists(storedElements, static element => element.ValueKind == JsonValueKind.Object)
            && !JsonMarshal.GetRawUtf8Value(Json).SequenceEqual(JsonMarshal.GetRawUtf8Value(_roundTripJson)))
        {
            roundTripElements = Array.ConvertAll(storedElements, element =>
                element.ValueKind == JsonValueKind.Object ? JsonSerializer.SerializeToElement(element.Deserialize(type), type) : element);
        }

        // If the lengths differ, the elements cannot be paired. Each round trip then also stands in for the stored JSON.
        var areAligned = storedElements.Length == roundTripElements.Length;
        return [.. roundTripElements.Select((element, i) => new JsonView(areAligned ? storedElements[i] : element, element, type))];
    }
}
