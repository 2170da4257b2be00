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
/// Replicas use the layout to check that they agree on the numeric values of enums, and the CLI uses it to validate writes. A layout is a
/// list of nodes, one per type, that refer to each other by index. Node 0 lists the roles (named top-level items).
/// </summary>
internal sealed class JsonLayout
{
    public const string RoleName = "json";

    /// <summary>Values of <see cref="LayoutMember.Tag"/> for a record's members.</summary>
    public const ulong OptionalTag = 0, RequiredTag = 1, ComputedTag = 2;

    /// <summary>Values of <see cref="LayoutNode.Size"/> for a record, which specify how it handles unknown properties.</summary>
    public const int SkipsUnknown = 0, KeepsUnknown = 1, RejectsUnknown = 2;

    /// <summary>
    /// The <see cref="LayoutNode.Size"/> value that marks an enum as serialized by name, or a number as allowing named literals such as
    /// NaN.
    /// </summary>
    public const int UsesNames = 1;

    private const int MaxPaths = 4096, MaxDepth = 64, OpaqueNodeIndex = 1;

    private readonly List<LayoutNode> _nodes = [new(NodeKind.Roles, "", []), new(NodeKind.Opaque, "", [])];
    private readonly Dictionary<(Type, bool), int> _nodeIndexes = [];
    private readonly Dictionary<int, int> _optionNodeIndexes = [];

    /// <summary>
    /// Adds a role called <see cref="RoleName"/> to <paramref name="keyLayout"/>, the layout of a collection's key type. The role lists the
    /// enums of the JSON value type. Its Default field is reused for the encoded full schema, unless the result would exceed
    /// <paramref name="maxBytes"/>. In that schema, the Size of node 0 is reused for the JSON depth limit.
    /// </summary>
    public static Layout? Extend(Layout? keyLayout, JsonTypeInfo type, int maxBytes)
    {
        var builder = new JsonLayout();
        var root = builder.GetOrAddNode(type.Options.FindContract(type.Type));
        var schema = new Layout([new(NodeKind.Roles, "", [new("value", root)], type.Options.MaxDepth), .. builder._nodes.Skip(1)]);

        // Represent the list of enums as a union, with one case per property path and the path's hash as the tag. Every version of this
        // library compares union cases by tag and allows new cases, which is the check that the enums need.
        List<LayoutNode> nodes = [.. keyLayout?.Nodes ?? [new(NodeKind.Roles, "", [])]];
        var paths = builder.EnumeratePaths(root, "", []).Take(MaxPaths).Where(entry => builder._nodes[entry.Type] is { IsEnum: true, Size: not UsesNames }).ToArray();
        var enums = paths.Select(static entry => entry.Type).Distinct().ToList();
        var cases = paths.Select(entry => (Tag: XxHash64.HashToUInt64(Encoding.UTF8.GetBytes(entry.Path)), entry.Type)).DistinctBy(static entry => entry.Tag)
            .Select(entry => new LayoutMember(FormattableString.Invariant($"{entry.Tag:x}"), nodes.Count + enums.IndexOf(entry.Type), entry.Tag)).ToImmutableArray();
        nodes.AddRange([.. enums.Select(index => builder._nodes[index]), new(NodeKind.Union, "enums", cases)]);

        // Omit the full schema if references are preserved, because it does not describe the $id and $ref properties.
        var hasReferences = type.Options.ReferenceHandler is { } handler && handler != ReferenceHandler.IgnoreCycles;
        return BuildLayout(hasReferences ? null : schema.Encoded.ToArray()) ?? BuildLayout(null) ?? keyLayout;

        Layout? BuildLayout(byte[]? encoded) =>
            new Layout([nodes[0] with { Members = nodes[0].Members.Add(new(RoleName, nodes.Count - 1) { Default = encoded }) }, .. nodes.Skip(1)]) is var layout
            && layout.Encoded.Length <= maxBytes && Layout.Decode(layout.Encoded.Span) is not null ? layout : null;
    }

    /// <summary>Extracts the full schema that <see cref="Extend"/> embedded in a layout. Returns null if there is none.</summary>
    public static Layout? ExtractSchema(Layout? layout) =>
        layout?.FindRole(RoleName)?.Default is { } encoded && Layout.Decode(encoded) is { Roles.Length: 1 } schema ? schema : null;

    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "The trimmer keeps the fields of an enum.")]
    private static LayoutNode? DescribeEnum(JsonTypeInfo type)
    {
        if (type.HasCustomConverter() && type.Converter.GetType().Assembly != typeof(JsonLayout).Assembly)
            return null;
        var isFlags = type.Type.IsDefined(typeof(FlagsAttribute), inherit: false);
        var members = Enum.GetNames(type.Type).Zip(Enum.GetValuesAsUnderlyingType(type.Type).Cast<IConvertible>(), (name, number) =>
            (Name: name, Tag: number is ulong unsignedValue ? unsignedValue : (ulong)number.ToInt64(null), Json: JsonSerializer.SerializeToElement(Enum.ToObject(type.Type, number), type))).ToArray();
        var usesNames = Array.Exists(members, static member => member.Json.ValueKind == JsonValueKind.String);

        // If several enum members have the same value, keep the one that is declared first. The others are aliases, such as Latest, whose
        // value may change between releases.
        var declared = Array.ConvertAll(type.Type.GetFields(), static constant => constant.Name);
        members = [.. members.OrderBy(static member => member.Tag).ThenBy(member => Array.IndexOf(declared, member.Name)).DistinctBy(static member => member.Tag)];

        // For a numeric flags enum, omit combined members such as All, because their values change whenever a flag is added.
        return new(isFlags ? NodeKind.Flags : NodeKind.Enum, LayoutBuilder.GetTypeName(type.Type),
            [.. members.Where(member => usesNames || !isFlags || BitOperations.PopCount(member.Tag) <= 1)
                .Select(member => new LayoutMember(usesNames ? member.Json.ToString() : member.Name, LayoutMember.NoType, member.Tag))],
            usesNames ? UsesNames : 0);
    }

    private IEnumerable<(string Path, int Type)> EnumeratePaths(int type, string path, ImmutableHashSet<int> ancestors)
    {
        var node = _nodes[type];
        var members = node.IsEnum || ancestors.Contains(type) || ancestors.Count > MaxDepth ? []
            : node.Kind == NodeKind.Map ? node.Members.Skip(1) // skip dictionary keys, because enum keys are serialized by name
            : node.Members.Where(member => node.Kind != NodeKind.Record || member.Tag != ComputedTag);
        return members.SelectMany(member => EnumeratePaths(member.Type, member.Name is "" ? path : $"{path}.{member.Name.ToUpperInvariant()}", ancestors.Add(type))).Prepend((path, type));
    }

    private int GetOrAddNode(JsonTypeInfo? type, bool isUnionCase = false)
    {
        if (type is null)
            return OpaqueNodeIndex;
        if (_nodeIndexes.TryGetValue((type.Type, isUnionCase), out var index))
            return index;

        // Reserve the node index before describing the type, because a recursive type refers to its own index.
        _nodeIndexes[(type.Type, isUnionCase)] = index = _nodes.Count;
        _nodes.Add(_nodes[OpaqueNodeIndex]);
        if (Describe(type, isUnionCase) is { } node)
            _nodes[index] = node;
        return index;
    }

    private LayoutMember CreateMember(string name, JsonTypeInfo? type, bool isNullable, ulong tag = 0)
    {
        var index = GetOrAddNode(type);
        if (isNullable && _optionNodeIndexes.TryAdd(index, _nodes.Count))
            _nodes.Add(new(NodeKind.Option, "", [new("", index)]));
        return new(name, isNullable ? _optionNodeIndexes[index] : index, tag);
    }

    private LayoutNode? Describe(JsonTypeInfo type, bool isUnionCase)
    {
        var (name, options) = (LayoutBuilder.GetTypeName(type.Type), type.Options);
        if (type.Type.IsEnum)
            return DescribeEnum(type);
        if (type.HasCustomConverter())
            return null;
        if (type.PolymorphismOptions is { } cases && !isUnionCase)
        {
            // Name each derived type after its type discriminator, in JSON syntax. The base type has no discriminator and gets an empty
            // name.
            var namedCases = cases.DerivedTypes.Where(static derived => derived.TypeDiscriminator is not null).Select(static derived =>
                (Name: derived.TypeDiscriminator is string text ? $"\"{text}\"" : FormattableString.Invariant($"{derived.TypeDiscriminator}"), Type: derived.DerivedType));
            return !type.HasProperties() ? null : new(NodeKind.Union, cases.TypeDiscriminatorPropertyName,
                [.. (type.Type.IsAbstract ? namedCases : namedCases.Append((Name: "", type.Type))).Select((derived, i) => new LayoutMember(derived.Name, GetOrAddNode(options.FindContract(derived.Type), isUnionCase: true), (ulong)i))]);
        }

        return type.Kind switch
        {
            JsonTypeInfoKind.None => new(NodeKind.Scalar, name, [], options.NumberHandling.HasFlag(JsonNumberHandling.AllowNamedFloatingPointLiterals) ? UsesNames : 0),
            JsonTypeInfoKind.Object when type.HasProperties() => new(NodeKind.Record, name, [.. type.Properties.Where(static property => !property.IsExtensionData).Select(CreatePropertyMember)],
                type.Properties.Any(static property => property.IsExtensionData) ? KeepsUnknown
                : (type.UnmappedMemberHandling ?? options.UnmappedMemberHandling) == JsonUnmappedMemberHandling.Disallow ? RejectsUnknown : SkipsUnknown),
            _ when !type.Type.IsAssignableTo(typeof(System.Collections.IEnumerable)) => null,
            JsonTypeInfoKind.Dictionary => new(NodeKind.Map, "", [CreateMember("", options.FindContract(type.KeyType), isNullable: false), CreateElementMember()]),
            _ => new(NodeKind.Sequence, "", [CreateElementMember()]),
        };

        static bool AllowsNull(Type? declared) => declared is not { IsValueType: true } || Nullable.GetUnderlyingType(declared) is not null;

        LayoutMember CreateElementMember() => CreateMember("", type.GetElementContract(), AllowsNull(type.ElementType));

        LayoutMember CreatePropertyMember(JsonPropertyInfo property) => !type.IsDeserialized(property) || (property.Get is null && property.Set is null) ? new(property.Name, OpaqueNodeIndex, ComputedTag) : CreateMember(
            property.Name, property.GetValueContract(), AllowsNull(property.PropertyType) && property.AcceptsNull(), property.IsRequired ? RequiredTag : OptionalTag);
    }
}
