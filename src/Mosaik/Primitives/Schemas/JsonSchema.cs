using System.Collections.Immutable;
using System.Text;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Primitives;

/// <summary>The places in the JSON values of one release, which <see cref="JsonCompatibility"/> compares by path. Parents precede their children.</summary>
internal sealed class JsonSchema
{
    /// <summary>The names of the places that hold an array's elements and a dictionary's values.</summary>
    public const string ElementName = "[]", EntryName = "{}";

    // A type beyond these limits, or inside itself, is opaque.
    private const int MaxPlaces = 4096, MaxPathLength = 512;

    private readonly List<JsonPlace> _places = [];
    private readonly Dictionary<string, JsonPlace> _byPath = new(StringComparer.Ordinal), _byPathIgnoringCase = new(StringComparer.OrdinalIgnoreCase);

    public IReadOnlyList<JsonPlace> Places => _places;

    /// <summary>Whether the release reads property names regardless of their case.</summary>
    public bool IgnoresCase { get; private init; }

    /// <summary>Lists the places of a schema that <see cref="JsonLayout"/> has built. The schema may be hostile.</summary>
    public static JsonSchema FromLayout(Layout layout)
    {
        var schema = new JsonSchema { IgnoresCase = layout.Roles[0].Tag == JsonLayout.IgnoresCaseTag };
        var pending = new Queue<(JsonPlace? Parent, JsonStep Step, LayoutMember Member, ImmutableStack<int> Ancestors)>();
        var enums = new Dictionary<int, ImmutableSortedDictionary<string, string>>();
        pending.Enqueue((null, JsonStep.Element, new("value", layout.Roles[0].Type), []));
        while (pending.TryDequeue(out var next))
        {
            var (parent, step, member, ancestors) = next;
            var isNullable = layout.Nodes[member.Type].Kind == NodeKind.Option;
            var type = isNullable ? layout.Nodes[member.Type].Members[0].Type : member.Type;
            var node = layout.Nodes[type];
            var children = GetChildren(layout, node);
            var isCut = children.Count > 0
                && (ancestors.Contains(type) || parent?.Path.Length > MaxPathLength || schema._places.Count + pending.Count + children.Count >= MaxPlaces);
            var place = schema.Add(new(parent, step, member.Name)
            {
                Kind = isCut || IsOpaque(node) ? NodeKind.Opaque : node.Kind,
                TypeName = node.Name,
                IsNullable = isNullable,
                IsRequired = step == JsonStep.Property && member.Tag == JsonLayout.RequiredTag,
                IsIgnored = step == JsonStep.Property && member.Tag == JsonLayout.ComputedTag,
                IsIntended = member.IsRemoved,
                IsAbstract = node.Kind == NodeKind.Union && !node.Members.Any(static unionCase => unionCase.Name is ""),
                RejectsUnknown = node is { Kind: NodeKind.Record, Size: JsonLayout.RejectsUnknown },
                Default = member.Default is { } json ? SettingText.EscapeAndTruncate(Encoding.UTF8.GetString(json), MaxPathLength) : null,
                UsesNames = node.IsEnum && (node.Size == JsonLayout.UsesNames || step == JsonStep.Key),
                EnumMembers = node.IsEnum ? GetEnumMembers(type) : ImmutableSortedDictionary<string, string>.Empty,
            });
            foreach (var child in isCut ? [] : children)
                pending.Enqueue((place, child.Step, child.Member, ancestors.Push(type)));
        }

        return schema;

        ImmutableSortedDictionary<string, string> GetEnumMembers(int type) => enums.GetValueOrDefault(type) ?? (enums[type] = layout.Nodes[type].Members
            .DistinctBy(static member => member.Name, StringComparer.Ordinal)
            .ToImmutableSortedDictionary(static member => member.Name, static member => LayoutText.FormatTag(member.Tag), StringComparer.Ordinal));
    }

    /// <summary>Whether a type may have any JSON.</summary>
    public static bool IsOpaque(LayoutNode node) =>
        node is { Kind: NodeKind.Opaque } or { Kind: NodeKind.Scalar, Name: "Object" or "JsonElement" or "JsonDocument" or "JsonNode" or "JsonObject" or "JsonArray" or "JsonValue" };

    public JsonPlace? Find(string? path, bool ignoresCase = false) =>
        path is null ? null : _byPath.GetValueOrDefault(path) ?? (ignoresCase ? _byPathIgnoringCase.GetValueOrDefault(path) : null);

    /// <summary>Whether the schema describes the object that would contain a place of another schema, but not that place.</summary>
    public bool Lacks(JsonPlace place, bool ignoresCase) => Find(place.Path, ignoresCase) is null && Find(place.Parent?.Path, ignoresCase) is { IsContainer: true };

    /// <summary>Whether the release does not read a place of another schema, although it reads the enclosing object.</summary>
    public bool HasDropped(JsonPlace place, bool ignoresCase) => Lacks(place, ignoresCase) || Find(place.Path, ignoresCase) is { IsIgnored: true };

    public JsonPlace Add(JsonPlace place)
    {
        _places.Add(place);
        _byPath.TryAdd(place.Path, place);
        _byPathIgnoringCase.TryAdd(place.Path, place);
        return place;
    }

    private static List<(JsonStep Step, LayoutMember Member)> GetChildren(Layout layout, LayoutNode node) => node.Kind switch
    {
        NodeKind.Record => [.. node.Members.Select(static member => (JsonStep.Property, member))],
        NodeKind.Sequence => [(JsonStep.Element, node.Members[0] with { Name = ElementName })],
        NodeKind.Map => [(JsonStep.Key, node.Members[0] with { Name = "{key}" }), (JsonStep.Entry, node.Members[1] with { Name = EntryName })],
        NodeKind.Union =>
        [
            .. node.Members.Where(static member => member.Name is not "").Select(static member => (JsonStep.Subclass, member)),
            .. node.Members.FirstOrDefault(static member => member.Name is "") is { } baseCase && layout.Nodes[baseCase.Type] is { Kind: NodeKind.Record } baseClass
                ? GetChildren(layout, baseClass)
                : [],
        ],
        _ => [],
    };
}
