using System.IO.Hashing;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Primitives;

/// <summary>
/// The values that the properties of a type have if the JSON lacks them (docs/protocol/layouts.md#json-commands). A release that does not
/// know a property loses nothing while the property has that value. Immutable.
/// </summary>
/// <remarks>
/// A default may come from the configuration. The table is therefore kept apart from the schema that identifies a release.
/// </remarks>
internal sealed class JsonDefaultTable(Layout layout)
{
    private const string RoleName = "json-defaults";

    // Finding the defaults runs the application's constructors, which should happen only once.
    private static readonly ConditionalWeakTable<JsonTypeInfo, LayoutMember[]> Entries = [];

    private readonly ILookup<ulong, byte[]?> _defaults =
        (layout.FindRole(RoleName) is { } role ? layout.Nodes[role.Type].Members : []).ToLookup(static entry => entry.Tag, static entry => entry.Default);

    /// <summary>Adds the defaults that <see cref="IsDefault"/> cannot assume to a type's layout, unless the result would be too large.</summary>
    public static Layout AddTo(Layout layout, JsonTypeInfo type, int maxBytes)
    {
        var entries = Entries.GetValue(type, static root => [.. root.GetReachableContracts().SelectMany(FindEntries).DistinctBy(static entry => entry.Tag)]);
        if (entries.Length == 0)
            return layout;

        // Layouts merge the cases of a union by their tags, so a group's record keeps the defaults of all releases.
        var opaque = layout.Nodes.Length;
        var result = new Layout(layout.Nodes.SetItem(0, layout.Nodes[0] with { Members = layout.Roles.Add(new(RoleName, opaque + 1)) })
            .Add(new(NodeKind.Opaque, "", []))
            .Add(new(NodeKind.Union, "defaults", [.. entries.Select(entry => entry with { Type = opaque })])));
        return result.Encoded.Length <= maxBytes ? result : layout;
    }

    public bool IsDefault(LayoutNode owner, LayoutMember property, JsonElement value)
    {
        if (_defaults[GetTag(owner.Name, property.Name)].FirstOrDefault() is not { } json)
            return IsZero(value);
        try
        {
            return JsonElement.DeepEquals(JsonElement.Parse(json), value);
        }
        catch (Exception error) when (error is JsonException or ArgumentException or InvalidOperationException)
        {
            return false; // the table may be hostile, and no value equals a malformed default
        }
    }

    private static bool IsZero(JsonElement value) => value.ValueKind is JsonValueKind.Null or JsonValueKind.False
        || (value.ValueKind == JsonValueKind.Number && !value.GetRawText().AsSpan().ContainsAnyExcept("0."));

    // A class can be written as a number too, if it has a converter.
    private static bool HasBothNullAndZero(JsonPropertyInfo property) =>
        (!property.PropertyType.IsValueType || Nullable.GetUnderlyingType(property.PropertyType) is not null)
        && property.PropertyType != typeof(string) && property.GetValueContract() is null or { Kind: JsonTypeInfoKind.None };

    private static ulong GetTag(string owner, string property) => XxHash64.HashToUInt64(Encoding.UTF8.GetBytes($"{owner}.{property}"));

    private static IEnumerable<LayoutMember> FindEntries(JsonTypeInfo type)
    {
        if (!type.HasProperties() || type.Type.IsAbstract)
            yield break;
        var defaults = new JsonDefaults(type);
        foreach (var property in type.Properties.Where(type.IsDeserialized))
        {
            var json = defaults.FindValue(property) ?? "null";
            if (IsZero(JsonElement.Parse(json)) && !HasBothNullAndZero(property))
                continue;
            var tag = GetTag(LayoutBuilder.GetTypeName(type.Type), property.Name);
            yield return new(FormattableString.Invariant($"{tag:x}"), LayoutMember.NoType, tag) { Default = Encoding.UTF8.GetBytes(json) };
        }
    }
}
