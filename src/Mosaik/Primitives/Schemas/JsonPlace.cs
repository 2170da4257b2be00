using System.Collections.Immutable;
using System.Text.Json;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Primitives;

/// <summary>One position in the values of a <see cref="JsonSchema"/>, such as <c>value.Lines.[].Price</c>.</summary>
/// <param name="parent">The enclosing place, or null for the whole value.</param>
/// <param name="step">How the place is reached from its parent.</param>
/// <param name="name">A property's JSON name, a subclass's discriminator in JSON syntax, or the last part of the path.</param>
internal sealed class JsonPlace(JsonPlace? parent, JsonStep step, string name)
{
    public JsonPlace? Parent => parent;

    public JsonStep Step => step;

    public string Name => name;

    public string Path { get; } = parent is null ? name : step == JsonStep.Subclass ? $"{parent.Path}({name})" : $"{parent.Path}.{name}";

    /// <summary>The kind of type. The content of an opaque place is unknown.</summary>
    public NodeKind Kind { get; init; } = NodeKind.Record;

    /// <summary>The name of the type or, for a union, of its discriminator property.</summary>
    public string TypeName { get; init; } = "";

    public bool IsRequired { get; init; }

    public bool IsNullable { get; init; }

    /// <summary>Whether the type declares the property, but does not read it.</summary>
    public bool IsIgnored { get; init; }

    /// <summary>Whether an <see cref="IntendedChangeAttribute"/> covers this place or an enclosing place.</summary>
    public bool IsIntended { get => field || parent?.IsIntended == true; init; }

    /// <summary>Whether a union has no case for an object without a discriminator.</summary>
    public bool IsAbstract { get; init; }

    public bool RejectsUnknown { get; init; }

    /// <inheritdoc cref="JsonDefaults.Find"/>
    public string? Default { get; init; }

    /// <summary>The numbers of an enum's members, by name.</summary>
    public ImmutableSortedDictionary<string, string> EnumMembers { get; init; } = ImmutableSortedDictionary<string, string>.Empty;

    /// <summary>Whether an enum is written by name.</summary>
    public bool UsesNames { get; init; }

    public bool IsEnum => Kind is NodeKind.Enum or NodeKind.Flags;

    /// <summary>Whether the schema lists what the place contains.</summary>
    public bool IsContainer => !IsIgnored && Kind is NodeKind.Record or NodeKind.Union or NodeKind.Sequence or NodeKind.Map;

    public string TypeText => Kind switch
    {
        NodeKind.Scalar => TypeName,
        NodeKind.Enum or NodeKind.Flags => UsesNames ? "an enum of names" : "an enum of numbers",
        NodeKind.Record => "an object",
        NodeKind.Union => $"an object with the discriminator {TypeName}",
        NodeKind.Sequence => "an array",
        NodeKind.Map => "a dictionary",
        _ => "unknown",
    };

    /// <summary>Whether a value has anything at this place.</summary>
    public bool IsPresentIn(JsonElement value, StringComparer names) => Select(value, names).Any();

    /// <summary>Whether a value has an object that lacks this property.</summary>
    public bool IsAbsentFrom(JsonElement value, StringComparer names) =>
        SelectOwners(value, names).Any(owner => !owner.EnumerateObject().Any(property => names.Equals(property.Name, name)));

    private IEnumerable<JsonElement> Select(JsonElement value, StringComparer names) => parent is null ? [value] : step switch
    {
        JsonStep.Element => parent.Select(value, names).Where(static array => array.ValueKind == JsonValueKind.Array).SelectMany(static array => array.EnumerateArray()),
        JsonStep.Key or JsonStep.Subclass => SelectOwners(value, names),
        _ => SelectOwners(value, names).SelectMany(static owner => owner.EnumerateObject())
            .Where(property => step == JsonStep.Entry || names.Equals(property.Name, name)).Select(static property => property.Value),
    };

    // The properties directly below a union are those of its base class, whose objects have no discriminator.
    private IEnumerable<JsonElement> SelectOwners(JsonElement value, StringComparer names) => parent is null ? [] : parent.Select(value, names).Where(owner =>
        owner.ValueKind == JsonValueKind.Object && (parent.Kind != NodeKind.Union || (owner.TryGetProperty(parent.TypeName, out var discriminator)
            ? step == JsonStep.Subclass && discriminator.ToString() == name.Trim('"')
            : step != JsonStep.Subclass)));
}

/// <summary>How a <see cref="JsonPlace"/> is reached from its parent.</summary>
internal enum JsonStep
{
    Property,

    /// <summary>The elements of an array.</summary>
    Element,

    /// <summary>The values of a dictionary.</summary>
    Entry,

    /// <summary>The keys of a dictionary.</summary>
    Key,

    Subclass,
}
