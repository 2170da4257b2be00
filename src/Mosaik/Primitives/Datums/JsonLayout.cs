using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.IO.Hashing;
using System.Numerics;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Primitives;

/// <summary>
/// Builds the <see cref="Layout"/> (schema description) of a type that is serialized as JSON (docs/protocol/layouts.md#json-values).
/// Replicas use the layout to check that they agree on the numeric values of enums, and the CLI uses it to validate writes.
/// </summary>
internal sealed class JsonLayout
{
    public const string Role = "json";

    /// <summary>Values of <see cref="LayoutMember.Tag"/> for a record's members.</summary>
    public const ulong Optional = 0, Required = 1, Computed = 2;

    /// <summary>Values of <see cref="LayoutNode.Size"/> for a record, which specify how it handles unknown properties.</summary>
    public const int SkipsUnknown = 0, KeepsUnknown = 1, RejectsUnknown = 2;

    /// <summary>
    /// The <see cref="LayoutNode.Size"/> value that marks an enum as serialized by name, or a number as allowing named literals such as
    /// NaN.
    /// </summary>
    public const int UsesNames = 1;

    private const int MaxPaths = 4096, MaxDepth = 64, Opaque = 1;

    private readonly List<LayoutNode> _nodes = [new(NodeKind.Roles, "", []), new(NodeKind.Opaque, "", [])];
    private readonly Dictionary<(Type, bool), int> _indexes = [];
    private readonly Dictionary<int, int> _options = [];

    /// <summary>
    /// Adds a description of a JSON value type to <paramref name="keys"/>, the layout of a collection's key type. The description is a
    /// top-level item named <see cref="Role"/> that lists the type's enums and embeds its full schema. The full schema is omitted if the
    /// result would exceed <paramref name="maxBytes"/>.
    /// </summary>
    public static Layout? Extend(Layout? keys, JsonTypeInfo type, int maxBytes)
    {
        var builder = new JsonLayout();
        var root = builder.Add(type.Options.ContractOf(type.Type));
        var schema = new Layout([new(NodeKind.Roles, "", [new("value", root)], type.Options.MaxDepth), .. builder._nodes.Skip(1)]);

        // Represent the list of enums as a union, with one case per property path and the path's hash as the tag. Every version of this
        // library compares union cases by tag and allows new cases, which is the check that the enums need.
        List<LayoutNode> nodes = [.. keys?.Nodes ?? [new(NodeKind.Roles, "", [])]];
        var paths = builder.Walk(root, "", []).Take(MaxPaths).Where(at => builder._nodes[at.Type] is { IsEnum: true, Size: not UsesNames }).ToArray();
        var enums = paths.Select(static at => at.Type).Distinct().ToList();
        var cases = paths.Select(at => (Tag: XxHash64.HashToUInt64(Encoding.UTF8.GetBytes(at.Path)), at.Type)).DistinctBy(static at => at.Tag)
            .Select(at => new LayoutMember(FormattableString.Invariant($"{at.Tag:x}"), nodes.Count + enums.IndexOf(at.Type), at.Tag)).ToImmutableArray();
        nodes.AddRange([.. enums.Select(index => builder._nodes[index]), new(NodeKind.Union, "enums", cases)]);

        // Omit the full schema if references are preserved, because it does not describe the $id and $ref properties.
        var hasReferences = type.Options.ReferenceHandler is { } handler && handler != ReferenceHandler.IgnoreCycles;
        return With(hasReferences ? null : schema.Encoded.ToArray()) ?? With(null) ?? keys;

        Layout? With(byte[]? encoded) =>
            new Layout([nodes[0] with { Members = nodes[0].Members.Add(new(Role, nodes.Count - 1) { Default = encoded }) }, .. nodes.Skip(1)]) is var layout
            && layout.Encoded.Length <= maxBytes && Layout.Decode(layout.Encoded.Span) is not null ? layout : null;
    }

    /// <summary>Extracts the full schema that <see cref="Extend"/> embedded in a layout. Returns null if there is none.</summary>
    public static Layout? SchemaOf(Layout? layout) =>
        layout?.FindRole(Role)?.Default is { } encoded && Layout.Decode(encoded) is { Roles.Length: 1 } schema ? schema : null;

    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "The trimmer keeps the fields of an enum.")]
    private static LayoutNode? DescribeEnum(JsonTypeInfo type)
    {
        if (type.HasCustomConverter() && type.Converter.GetType().Assembly != typeof(JsonLayout).Assembly)
            return null;
        var isFlags = type.Type.IsDefined(typeof(FlagsAttribute), inherit: false);
        var members = Enum.GetNames(type.Type).Zip(Enum.GetValuesAsUnderlyingType(type.Type).Cast<IConvertible>(), (name, number) =>
            (Name: name, Tag: number is ulong large ? large : (ulong)number.ToInt64(null), Json: JsonSerializer.SerializeToElement(Enum.ToObject(type.Type, number), type))).ToArray();
        var usesNames = Array.Exists(members, static member => member.Json.ValueKind == JsonValueKind.String);

        // If several enum members have the same value, keep the one that is declared first. The others are aliases, such as Latest, whose
        // value may change between releases.
        var declared = Array.ConvertAll(type.Type.GetFields(), static constant => constant.Name);
        members = [.. members.OrderBy(static member => member.Tag).ThenBy(member => Array.IndexOf(declared, member.Name)).DistinctBy(static member => member.Tag)];

        // For a numeric flags enum, omit combined members such as All, because their values change whenever a flag is added.
        return new(isFlags ? NodeKind.Flags : NodeKind.Enum, LayoutBuilder.NameOf(type.Type),
            [.. members.Where(member => usesNames || !isFlags || BitOperations.PopCount(member.Tag) <= 1)
                .Select(member => new LayoutMember(usesNames ? member.Json.ToString() : member.Name, LayoutMember.NoType, member.Tag))],
            usesNames ? UsesNames : 0);
    }

    private IEnumerable<(string Path, int Type)> Walk(int type, string path, ImmutableHashSet<int> outer)
    {
        var node = _nodes[type];
        var members = node.IsEnum || outer.Contains(type) || outer.Count > MaxDepth ? []
            : node.Kind == NodeKind.Map ? node.Members.Skip(1) // skip dictionary keys, because enum keys are serialized by name
            : node.Members.Where(member => node.Kind != NodeKind.Record || member.Tag != Computed);
        return members.SelectMany(member => Walk(member.Type, member.Name is "" ? path : $"{path}.{member.Name.ToUpperInvariant()}", outer.Add(type))).Prepend((path, type));
    }

    private int Add(JsonTypeInfo? type, bool isCase = false)
    {
        if (type is null)
            return Opaque;
        if (_indexes.TryGetValue((type.Type, isCase), out var index))
            return index;

        // Reserve the node index before describing the type, because a recursive type refers to its own index.
        _indexes[(type.Type, isCase)] = index = _nodes.Count;
        _nodes.Add(_nodes[Opaque]);
        if (Describe(type, isCase) is { } node)
            _nodes[index] = node;
        return index;
    }

    private LayoutMember Member(string name, JsonTypeInfo? type, bool isNullable, ulong tag = 0)
    {
        var index = Add(type);
        if (isNullable && _options.TryAdd(index, _nodes.Count))
            _nodes.Add(new(NodeKind.Option, "", [new("", index)]));
        return new(name, isNullable ? _options[index] : index, tag);
    }

    private LayoutNode? Describe(JsonTypeInfo type, bool isCase)
    {
        var (name, options) = (LayoutBuilder.NameOf(type.Type), type.Options);
        if (type.Type.IsEnum)
            return DescribeEnum(type);
        if (type.HasCustomConverter())
            return null;
        if (type.PolymorphismOptions is { } cases && !isCase)
        {
            // Name each derived type after its type discriminator, in JSON syntax. The base type has no discriminator and gets an empty
            // name.
            var named = cases.DerivedTypes.Where(static derived => derived.TypeDiscriminator is not null).Select(static derived =>
                (Name: derived.TypeDiscriminator is string text ? $"\"{text}\"" : FormattableString.Invariant($"{derived.TypeDiscriminator}"), Type: derived.DerivedType));
            return !type.HasProperties() ? null : new(NodeKind.Union, cases.TypeDiscriminatorPropertyName,
                [.. (type.Type.IsAbstract ? named : named.Append((Name: "", type.Type))).Select((derived, i) => new LayoutMember(derived.Name, Add(options.ContractOf(derived.Type), isCase: true), (ulong)i))]);
        }

        return type.Kind switch
        {
            JsonTypeInfoKind.None => new(NodeKind.Scalar, name, [], options.NumberHandling.HasFlag(JsonNumberHandling.AllowNamedFloatingPointLiterals) ? UsesNames : 0),
            JsonTypeInfoKind.Object when type.HasProperties() => new(NodeKind.Record, name, [.. type.Properties.Where(static property => !property.IsExtensionData).Select(Property)],
                type.Properties.Any(static property => property.IsExtensionData) ? KeepsUnknown
                : (type.UnmappedMemberHandling ?? options.UnmappedMemberHandling) == JsonUnmappedMemberHandling.Disallow ? RejectsUnknown : SkipsUnknown),
            _ when !type.Type.IsAssignableTo(typeof(System.Collections.IEnumerable)) => null,
            JsonTypeInfoKind.Dictionary => new(NodeKind.Map, "", [Member("", options.ContractOf(type.KeyType), isNullable: false), Element()]),
            _ => new(NodeKind.Sequence, "", [Element()]),
        };

        static bool AllowsNull(Type? declared) => declared is not { IsValueType: true } || Nullable.GetUnderlyingType(declared) is not null;

        LayoutMember Element() => Member("", type.Element(), AllowsNull(type.ElementType));

        LayoutMember Property(JsonPropertyInfo property) => !type.Reads(property) || (property.Get is null && property.Set is null) ? new(property.Name, Opaque, Computed) : Member(
            property.Name, property.Contract(), AllowsNull(property.PropertyType) && property.AcceptsNull(), property.IsRequired ? Required : Optional);
    }
}
