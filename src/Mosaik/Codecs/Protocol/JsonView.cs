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
    private readonly JsonElement _known;

    /// <param name="json">The stored JSON, which any application version may have written.</param>
    /// <param name="known">The same JSON after this version has deserialized and serialized it, which drops unknown properties.</param>
    /// <param name="type">The contract of the declared type; null if it is not known.</param>
    public JsonView(JsonElement json, JsonElement known, JsonTypeInfo? type) =>
        (Json, _known, Type) = (json, known, type?.CaseOf(known) is { } actual && (actual.HasProperties() || actual.Type.IsAssignableTo(typeof(System.Collections.IEnumerable)))
            && actual.Kind != JsonTypeInfoKind.None ? actual : null);

    public JsonElement Json { get; }

    /// <summary>The contract of the runtime type. It is null for a scalar and for JSON that a custom converter has written.</summary>
    public JsonTypeInfo? Type { get; }

    /// <summary>The properties that this application version deserializes.</summary>
    public OrderedDictionary<string, JsonView> Members => field ??= ReadMembers();

    public JsonView[] Elements => field ??= ReadElements();

    public IEnumerable<JsonView> Children => Members.Values.Concat(Elements);

    /// <summary>The properties that this application version neither deserializes nor serializes.</summary>
    public JsonProperty[] Unknown => field ??= [.. PropertiesOf(Json).Where(property => IsUnknown(property.Name))];

    public bool HasUnknown => Unknown.Length > 0 || Children.Any(static child => child.HasUnknown);

    /// <summary>
    /// A canonical string of the known content, for equality checks. It ignores formatting, property order, and unknown and computed
    /// properties.
    /// </summary>
    public string Fingerprint => field ??= _known.ValueKind switch
    {
        JsonValueKind.Object => $"{{{string.Join(',', Members.Select(static m => $"{m.Key.Length}:{m.Key}{m.Value.Fingerprint}").Order(StringComparer.Ordinal))}}}",
        JsonValueKind.Array => $"[{string.Join(',', Elements.Select(static element => element.Fingerprint))}]",
        JsonValueKind.Undefined => "",
        _ => _known.GetRawText(),
    };

    /// <summary>The fingerprint of the property <c>Id</c>; null if the JSON has none.</summary>
    public string? Id => Members.FirstOrDefault(static member => member.Key.Equals("id", StringComparison.OrdinalIgnoreCase)).Value
        is { Json.ValueKind: not (JsonValueKind.Undefined or JsonValueKind.Null) } id ? id.Fingerprint : null;

    /// <summary>The fingerprint of the first declared property, which usually identifies an object that has no id.</summary>
    public string FirstPropertyFingerprint => field ??= Members.FirstOrDefault(member => Type is null || Type.Find(member.Key) is not null).Value?.Fingerprint ?? "";

    private bool IsConverted { get; init; }

    /// <summary>Whether both values have the same runtime type, so that unknown properties may be copied between them.</summary>
    public bool HasSameType(JsonView other) => Json.ValueKind == other.Json.ValueKind && Type == other.Type
        && (Type is not null || Members.GetValueOrDefault("$type")?.Fingerprint == other.Members.GetValueOrDefault("$type")?.Fingerprint);

    /// <summary>Whether this stored value equals the expected value, ignoring unknown properties.</summary>
    /// <param name="expected">The expected value, as serialized by this application version.</param>
    /// <param name="decodedAgain">
    /// The stored value, deserialized a second time. A property that differs between the two results has a nondeterministic default, such
    /// as the current time, and is ignored.
    /// </param>
    public bool Matches(JsonView expected, JsonView decodedAgain)
    {
        if (_known.ValueKind != expected.Json.ValueKind)
            return false;
        return _known.ValueKind switch
        {
            JsonValueKind.Object => Members.Count == expected.Members.Count && Members.All(member => expected.Members.TryGetValue(member.Key, out var other)
                && (member.Value.Matches(other, decodedAgain.Members.GetValueOrDefault(member.Key) ?? member.Value) || HasEqualScalar(member.Key, expected))),
            JsonValueKind.Array => JsonElement.DeepEquals(_known, expected.Json) || (Elements.Length == expected.Elements.Length
                && Elements.Index().All(at => at.Item.Matches(expected.Elements[at.Index], decodedAgain.Elements.ElementAtOrDefault(at.Index) ?? at.Item))),
            _ => JsonElement.DeepEquals(_known, expected.Json) || (Json.ValueKind == JsonValueKind.Undefined && Fingerprint != decodedAgain.Fingerprint && !IsConverted),
        };
    }

    private static JsonProperty[] PropertiesOf(JsonElement json) => json.ValueKind == JsonValueKind.Object ? [.. json.EnumerateObject()] : [];

    private static JsonElement[] ElementsOf(JsonElement json) => json.ValueKind == JsonValueKind.Array ? [.. json.EnumerateArray()] : [];

    // Compares the deserialized values, because a custom converter may write different JSON each time, for example if it encrypts.
    private bool HasEqualScalar(string name, JsonView expected) =>
        Members[name].IsConverted && Type is { Options.ReferenceHandler: null } && Type == expected.Type && Type.Find(name)?.Get is { } get
        && _known.Deserialize(Type) is { } one && expected.Json.Deserialize(Type) is { } other && get(one) is IConvertible value && value.Equals(get(other));

    private bool IsUnknown(string name) => _known.ValueKind == JsonValueKind.Object && !Members.ContainsKey(name)
        && (Type is null || (Type.HasProperties() && Type.Find(name) is null));

    private OrderedDictionary<string, JsonView> ReadMembers()
    {
        var (stored, members) = (new Dictionary<string, JsonElement>(Type.Names()), new OrderedDictionary<string, JsonView>(Type.Names()));
        foreach (var property in PropertiesOf(Json))
            stored[property.Name] = property.Value;
        foreach (var known in PropertiesOf(_known))
        {
            var (name, property) = (known.Name, Type?.Find(known.Name));
            if (property is not null && Type?.Reads(property) == false)
                continue;
            var type = Type?.Kind switch
            {
                JsonTypeInfoKind.Dictionary => Type.Element(),
                JsonTypeInfoKind.Enumerable => Type, // the elements are wrapped in an object with metadata
                _ => property?.Contract(),
            };
            members[name] = new(stored.GetValueOrDefault(name), known.Value, type) { IsConverted = type?.HasCustomConverter() != false };
        }

        return members;
    }

    private JsonView[] ReadElements()
    {
        var (stored, known, type) = (ElementsOf(Json), ElementsOf(_known), Type?.Element());

        // Sets and constructors can reorder elements, so the stored and round-tripped arrays may not line up by index. Round-trip each
        // object separately where possible.
        if (type is { Options.ReferenceHandler: null, Kind: not JsonTypeInfoKind.Dictionary } && Array.Exists(stored, static element => element.ValueKind == JsonValueKind.Object)
            && !JsonMarshal.GetRawUtf8Value(Json).SequenceEqual(JsonMarshal.GetRawUtf8Value(_known)))
            known = Array.ConvertAll(stored, element => element.ValueKind == JsonValueKind.Object ? JsonSerializer.SerializeToElement(element.Deserialize(type), type) : element);
        return [.. known.Select((element, i) => new JsonView(stored.Length == known.Length ? stored[i] : element, element, type))];
    }
}
