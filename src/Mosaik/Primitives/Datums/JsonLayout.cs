using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.IO.Hashing;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Primitives;

/// <summary>
/// Builds the <see cref="Layout"/> (schema description) of a type that is serialized as JSON (docs/protocol/layouts.md#json-values).
/// Replicas and the CLI use layouts to check values without having the application's types.
/// </summary>
/// <remarks>
/// <para>A layout is a list of nodes, one per type, that refer to each other by index. Node 0 lists the <i>roles</i>: the named top-level
/// items, such as a map's "key". This class adds the role "json", which has two parts.</para>
/// <para>The role's type lists the enums that are serialized as numbers. Replicas compare these lists, so that 1 cannot mean Paid on one
/// replica and Canceled on another.</para>
/// <para>The role's Default field holds the full schema, encoded as a separate layout. The CLI validates writes against it. The Size
/// of its node 0 is the JSON depth limit.</para>
/// </remarks>
/// <param name="recordsDefaults">Whether the schema is for a <see cref="JsonHistory"/>, which also needs the defaults of properties.</param>
internal sealed class JsonLayout(bool recordsDefaults)
{
    public const string RoleName = "json";

    // The layout format has no fields for JSON details, so the fields Tag and Size are reused for the following constants.

    /// <summary>Values of <see cref="LayoutMember.Tag"/> for a record's members. A computed member is never deserialized.</summary>
    public const ulong OptionalTag = 0, RequiredTag = 1, ComputedTag = 2;

    /// <summary>The <see cref="LayoutNode.Size"/> of an option whose property is not nullable in C#, although the serializer accepts null.</summary>
    public const int AnnotatedNotNull = 1;

    /// <summary>Values of <see cref="LayoutNode.Size"/> for a record, which specify how it handles unknown properties.</summary>
    public const int SkipsUnknown = 0, KeepsUnknown = 1, RejectsUnknown = 2;

    /// <summary>The <see cref="LayoutNode.Size"/> of an enum that is serialized by name, or of a number that allows literals such as NaN.</summary>
    public const int UsesNames = 1;

    /// <summary>The tags of the role of a schema that has defaults, which specify how its release matches property names.</summary>
    public const ulong MatchesCaseTag = 1, IgnoresCaseTag = 2;

    private const int MaxPaths = 4096, MaxDepth = 64; // limit the search for enums
    private const int OpaqueNodeIndex = 1; // stands for a type that cannot be described, for example because of a custom converter

    // Finding the defaults runs the application's constructors, which should happen only once.
    private static readonly ConditionalWeakTable<JsonTypeInfo, Layout> SchemasWithDefaults = [];

    private readonly List<LayoutNode> _nodes = [new(NodeKind.Roles, "", []), new(NodeKind.Opaque, "", [])];
    private readonly Dictionary<(Type Type, bool IsUnionCase), int> _nodeIndexes = [];
    private readonly Dictionary<int, int> _optionNodeIndexes = []; // from a type's node to the node of its nullable form

    /// <summary>
    /// Adds the role for a JSON value type to <paramref name="keyLayout"/>, the layout of a collection's key type. If the result would exceed
    /// <paramref name="maxBytes"/>, omits the full schema, and if necessary the enums. Pass the result to <see cref="SchemaLog.WarnIfOmitted"/>.
    /// </summary>
    public static Layout? Extend(Layout? keyLayout, JsonTypeInfo type, int maxBytes, ulong roleTag = 0)
    {
        var builder = new JsonLayout(recordsDefaults: false);
        var schema = builder.BuildSchema(type, roleTag);

        List<LayoutNode> nodes = [.. keyLayout?.Nodes ?? [new(NodeKind.Roles, "", [])]];
        List<LayoutNode> nodesWithoutEnums = [.. nodes, new(NodeKind.Union, "enums", [])];
        builder.AppendEnumList(nodes, schema.Roles[0].Type);

        // Omit the full schema if references are preserved, because it does not describe the $id and $ref properties.
        var hasReferences = type.Options.ReferenceHandler is { } handler && handler != ReferenceHandler.IgnoreCycles;
        return BuildIfValid(nodes, hasReferences ? null : schema.Encoded.ToArray(), isComplete: true) ?? BuildIfValid(nodes) ?? BuildIfValid(nodesWithoutEnums) ?? keyLayout;

        // The last node lists the enums.
        Layout? BuildIfValid(List<LayoutNode> parts, byte[]? encodedSchema = null, bool isComplete = false)
        {
            var role = new LayoutMember(RoleName, parts.Count - 1) { Default = encodedSchema };
            var layout = new Layout([parts[0] with { Members = parts[0].Members.Add(role) }, .. parts.Skip(1)]) { OmittedType = isComplete ? null : type.Type.GetDisplayName() };
            return layout.Encoded.Length <= maxBytes && Layout.Decode(layout.Encoded.Span) is not null ? layout : null;
        }
    }

    /// <summary>Like <see cref="Extend"/>, but for <see cref="MessageLayouts"/>, which must know whether a receiver ignores the case of names.</summary>
    public static Layout? ExtendForMessages(Layout? keyLayout, JsonTypeInfo type) =>
        Extend(keyLayout, type, LayoutCodec.MaxBytes, type.Options.PropertyNameCaseInsensitive ? IgnoresCaseTag : 0);

    /// <summary>Like <see cref="Extend"/>, but for stored values: the layout also has a <see cref="JsonHistory"/> of this one release.</summary>
    public static Layout? ExtendWithHistory(Layout? keyLayout, JsonTypeInfo type, int maxBytes)
    {
        var layout = Extend(keyLayout, type, maxBytes);
        if (layout is null || ExtractSchema(layout) is null)
            return layout;
        var schema = SchemasWithDefaults.GetValue(type, static contract =>
            new JsonLayout(recordsDefaults: true).BuildSchema(contract, contract.Options.PropertyNameCaseInsensitive ? IgnoresCaseTag : MatchesCaseTag));
        return new JsonHistory([schema], schema) { Renames = [.. type.GetRenames()] }.AddTo(layout, maxBytes);
    }

    /// <summary>
    /// Returns the layout of a group's commands, with a <see cref="JsonDefaultTable"/> and a <see cref="JsonHistory"/>. That history lists the
    /// schema without defaults, by which every version of this library recognizes a release.
    /// </summary>
    public static Layout? CreateForCommands(JsonTypeInfo type, int maxBytes)
    {
        var layout = Extend(keyLayout: null, type, maxBytes);
        return layout is not null && ExtractSchema(layout) is { } schema
            ? new JsonHistory([schema], schema).AddTo(JsonDefaultTable.AddTo(layout, type, maxBytes), maxBytes)
            : layout;
    }

    /// <summary>Whether a schema was built for a <see cref="JsonHistory"/>.</summary>
    public static bool HasDefaults(Layout schema) => schema.Roles[0].Tag != 0;

    /// <summary>Extracts the full schema that <see cref="Extend"/> embedded in a layout. Returns null if there is none.</summary>
    public static Layout? ExtractSchema(Layout? layout) =>
        layout?.FindRole(RoleName)?.Default is { } encoded && Layout.Decode(encoded) is { Roles.Length: 1 } schema ? schema : null;

    /// <summary>Whether a property is a non-nullable constructor parameter without a default. The flag has no other use in a JSON schema.</summary>
    public static bool IsExpected(LayoutMember property) => property.MayBeAbsent;

    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "The trimmer keeps the fields of an enum.")]
    private static LayoutNode? DescribeEnum(JsonTypeInfo type)
    {
        // The output of an application's converter is unknown, unlike that of this library's own enum converter.
        if (type.HasCustomConverter() && type.Converter.GetType().Assembly != typeof(JsonLayout).Assembly)
            return null;
        var isFlags = type.Type.IsDefined(typeof(FlagsAttribute), inherit: false);
        var members = Enum.GetNames(type.Type).Zip(Enum.GetValuesAsUnderlyingType(type.Type).Cast<IConvertible>(), (name, number) =>
            (Name: name,
             Tag: number is ulong unsignedValue ? unsignedValue : (ulong)number.ToInt64(provider: null),
             Json: JsonSerializer.SerializeToElement(Enum.ToObject(type.Type, number), type))).ToArray();
        var usesNames = Array.Exists(members, static member => member.Json.ValueKind == JsonValueKind.String);

        // If several enum members have the same value, keep the one that is declared first. The others are aliases, such as Latest, whose
        // value may change between releases.
        var declared = Array.ConvertAll(type.Type.GetFields(), static constant => constant.Name);
        var withoutAliases = members.OrderBy(static member => member.Tag).ThenBy(member => Array.IndexOf(declared, member.Name))
            .DistinctBy(static member => member.Tag);

        // For a numeric flags enum, omit combined members such as All, because their values change whenever a flag is added.
        var cases = withoutAliases.Where(member => usesNames || !isFlags || BitOperations.PopCount(member.Tag) <= 1)
            .Select(member => new LayoutMember(usesNames ? member.Json.ToString() : member.Name, LayoutMember.NoType, member.Tag));
        return new(isFlags ? NodeKind.Flags : NodeKind.Enum, LayoutBuilder.GetTypeName(type.Type), [.. cases], Size: usesNames ? UsesNames : 0);
    }

    private Layout BuildSchema(JsonTypeInfo type, ulong roleTag)
    {
        var root = GetOrAddNode(type.Options.FindContract(type.Type));
        var roles = new LayoutNode(NodeKind.Roles, Name: "", [new("value", root, roleTag)], Size: type.Options.MaxDepth);
        return new Layout([roles, .. _nodes.Skip(1)]); // replaces the empty placeholder at index 0
    }

    /// <summary>Appends the numeric enums below <paramref name="root"/> and then a node that lists them.</summary>
    private void AppendEnumList(List<LayoutNode> destination, int root)
    {
        var enumPaths = EnumeratePaths(root, path: "", ancestors: []).Take(MaxPaths)
            .Where(entry => _nodes[entry.Node] is { IsEnum: true, Size: not UsesNames }).ToArray();
        var enums = enumPaths.Select(static entry => entry.Node).Distinct().ToList();
        var firstEnumIndex = destination.Count;
        destination.AddRange(enums.Select(index => _nodes[index]));

        // Two releases must agree on the enum at each property path that both have. Layouts already compare unions in that way: by tag,
        // allowing new cases. So store the list as a union, with one case per path and the path's hash as the tag.
        var cases = enumPaths.Select(static entry => (Tag: XxHash64.HashToUInt64(Encoding.UTF8.GetBytes(entry.Path)), entry.Node))
            .DistinctBy(static entry => entry.Tag)
            .Select(entry => new LayoutMember(FormattableString.Invariant($"{entry.Tag:x}"), firstEnumIndex + enums.IndexOf(entry.Node), entry.Tag));
        destination.Add(new(NodeKind.Union, "enums", [.. cases]));
    }

    /// <summary>Yields the index of a node and of every node below it, each with its property path, such as ".ORDER.STATUS".</summary>
    private IEnumerable<(string Path, int Node)> EnumeratePaths(int index, string path, ImmutableHashSet<int> ancestors)
    {
        yield return (path, index);
        var node = _nodes[index];
        if (node.IsEnum || ancestors.Contains(index) || ancestors.Count > MaxDepth)
            yield break;
        var members = node.Kind == NodeKind.Map
            ? node.Members.Skip(1) // skip dictionary keys, because enum keys are serialized by name
            : node.Members.Where(member => node.Kind != NodeKind.Record || member.Tag != ComputedTag);
        foreach (var child in members)
        {
            var childPath = child.Name is "" ? path : $"{path}.{child.Name.ToUpperInvariant()}";
            foreach (var entry in EnumeratePaths(child.Type, childPath, ancestors.Add(index)))
                yield return entry;
        }
    }

    private int GetOrAddNode(JsonTypeInfo? type, bool isUnionCase = false)
    {
        if (type is null)
            return OpaqueNodeIndex;
        if (_nodeIndexes.TryGetValue((type.Type, isUnionCase), out var index))
            return index;

        // Reserve the node index before describing the type, because a recursive type refers to its own index.
        index = _nodes.Count;
        _nodeIndexes[(type.Type, isUnionCase)] = index;
        _nodes.Add(_nodes[OpaqueNodeIndex]);
        if (Describe(type, isUnionCase) is { } node)
            _nodes[index] = node;
        return index;
    }

    private LayoutMember CreateMember(string name, JsonTypeInfo? type, bool isNullable, ulong tag = 0)
    {
        var index = GetOrAddNode(type);
        if (!isNullable)
            return new(name, index, tag);
        if (_optionNodeIndexes.TryAdd(index, _nodes.Count))
            _nodes.Add(new(NodeKind.Option, Name: "", [new(Name: "", index)]));
        return new(name, _optionNodeIndexes[index], tag);
    }

    // Returns null for an opaque type. A polymorphic type is a union, unless isUnionCase asks for the type's own properties.
    private LayoutNode? Describe(JsonTypeInfo type, bool isUnionCase)
    {
        var name = LayoutBuilder.GetTypeName(type.Type);
        if (type.Type.IsEnum)
            return DescribeEnum(type);
        if (type.HasCustomConverter())
            return null;
        if (type.PolymorphismOptions is { } polymorphism && !isUnionCase)
            return type.HasProperties() ? DescribeUnion(type, polymorphism) : null;

        var allowsNamedLiterals = type.Options.NumberHandling.HasFlag(JsonNumberHandling.AllowNamedFloatingPointLiterals);
        return type.Kind switch
        {
            JsonTypeInfoKind.None => new(NodeKind.Scalar, name, [], Size: allowsNamedLiterals ? UsesNames : 0),
            JsonTypeInfoKind.Object when type.HasProperties() => recordsDefaults ? DescribeRecord(type, name) : AddNullability(type, DescribeRecord(type, name)),
            _ when !type.Type.IsAssignableTo(typeof(System.Collections.IEnumerable)) => null,
            JsonTypeInfoKind.Dictionary => new(NodeKind.Map, "", [CreateKeyMember(), CreateElementMember()]),
            _ => new(NodeKind.Sequence, "", [CreateElementMember()]),
        };

        LayoutMember CreateKeyMember() => CreateMember("", type.Options.FindContract(type.KeyType), isNullable: false);
        LayoutMember CreateElementMember() => CreateMember("", type.GetElementContract(), AllowsNull(type.ElementType));
    }

    // The serializer enforces neither of these marks, so only the CLI reads them, and a history omits them.
    private LayoutNode AddNullability(JsonTypeInfo type, LayoutNode record) => record with
    {
        Members = [.. record.Members.Select(member =>
        {
            if (member.Tag == ComputedTag || type.FindProperty(member.Name) is not { IsSetNullable: false } property)
                return member;
            var isOmitted = property.PropertyType.IsValueType && (property.GetIgnoreCondition() ?? type.Options.DefaultIgnoreCondition) == JsonIgnoreCondition.WhenWritingDefault;
            var isExpected = property.AssociatedParameter is { HasDefaultValue: false, IsMemberInitializer: false, IsNullable: false } && !isOmitted && !type.IsIgnored(property);
            if (_nodes[member.Type] is not { Kind: NodeKind.Option } option)
                return member with { MayBeAbsent = isExpected };
            if (_optionNodeIndexes.TryAdd(~member.Type, _nodes.Count)) // the complement stands for the marked form of an option
                _nodes.Add(option with { Size = AnnotatedNotNull });
            return member with { Type = _optionNodeIndexes[~member.Type], MayBeAbsent = isExpected };
        })],
    };

    private LayoutNode DescribeUnion(JsonTypeInfo type, JsonPolymorphismOptions polymorphism)
    {
        // Name each case after its type discriminator, in JSON syntax. The base type has no discriminator and gets an empty name.
        var cases = polymorphism.DerivedTypes.Where(static derived => derived.TypeDiscriminator is not null).Select(static derived =>
            (Name: derived.TypeDiscriminator is string text ? $"\"{text}\"" : FormattableString.Invariant($"{derived.TypeDiscriminator}"),
             Type: derived.DerivedType));
        if (!type.Type.IsAbstract)
            cases = cases.Append((Name: "", type.Type));
        var members = cases.Select((unionCase, i) =>
            new LayoutMember(unionCase.Name, GetOrAddNode(type.Options.FindContract(unionCase.Type), isUnionCase: true), Tag: (ulong)i));
        return new(NodeKind.Union, polymorphism.TypeDiscriminatorPropertyName, [.. members]);
    }

    private LayoutNode DescribeRecord(JsonTypeInfo type, string name)
    {
        var defaults = recordsDefaults ? new JsonDefaults(type) : null;
        var members = type.Properties.Where(static property => !property.IsExtensionData).Select(CreatePropertyMember).ToImmutableArray();

        // The flag IsRemoved marks an intended change. A property that was removed on purpose is listed as one that is not read.
        var intended = type.GetIntendedChanges().ToList();
        var removed = intended.Except(members.Select(static member => member.Name), StringComparer.Ordinal)
            .Select(static property => new LayoutMember(property, OpaqueNodeIndex, ComputedTag));
        members = [.. members.Concat(removed).Select(member => member with { IsRemoved = intended.Contains(member.Name) })];
        if (type.Properties.Any(static property => property.IsExtensionData))
            return new(NodeKind.Record, name, members, KeepsUnknown);
        var handling = type.UnmappedMemberHandling ?? type.Options.UnmappedMemberHandling;
        return new(NodeKind.Record, name, members, handling == JsonUnmappedMemberHandling.Disallow ? RejectsUnknown : SkipsUnknown);

        LayoutMember CreatePropertyMember(JsonPropertyInfo property)
        {
            if (!type.IsDeserialized(property) || (property.Get is null && property.Set is null))
                return new(property.Name, OpaqueNodeIndex, ComputedTag) { Default = Encode(recordsDefaults && property.Get is null ? JsonDefaults.Unwritten : null) };
            var tag = property.IsRequired ? RequiredTag : OptionalTag;
            var member = CreateMember(property.Name, property.GetValueContract(), AllowsNull(property.PropertyType) && property.AcceptsNull(), tag);
            return member with { Default = Encode(defaults?.Find(property)) };
        }

        static byte[]? Encode(string? json) => json is null ? null : Encoding.UTF8.GetBytes(json);
    }

    private static bool AllowsNull(Type? declared) => declared is not { IsValueType: true } || Nullable.GetUnderlyingType(declared) is not null;
}
