using System.Collections.Immutable;

namespace Mosaik.Postcard.Layouts;

/// <summary>
/// Builds a <see cref="Layout"/>, a schema that lets two application versions check whether they can read each other's data. It has one node
/// per type. Node 0 is the root, which lists the <i>roles</i>: named top-level types, such as a map's key and value. The schema is derived
/// from the converters (serializers), so it always matches the actual encoding.
/// </summary>
internal sealed class LayoutBuilder
{
    private readonly Dictionary<PostcardConverter, int> _indexes = new(ReferenceEqualityComparer.Instance);
    private readonly Dictionary<int, int> _optionNodeIndexes = []; // maps a type's node to the Option (nullable) node that wraps it
    private readonly List<LayoutNode?> _nodes = [null];

    /// <summary>The converters, by node index. The root node and the Option nodes that wrap nullable references have no converter.</summary>
    public List<PostcardConverter?> Converters { get; } = [null];

    public static string GetTypeName(Type type) => LayoutCodec.TruncateName(type.Name.Split('`')[0]);

    public Layout Build(ReadOnlySpan<(string Role, LayoutUse Use, PostcardConverter Converter)> roles)
    {
        var members = ImmutableArray.CreateBuilder<LayoutMember>();
        foreach (var (role, use, converter) in roles)
        {
            members.Add(CreateMember(role, converter, tag: (ulong)use)); // a role's tag says whether it is a value, a key or a message
            // Keys are compared by their bytes, so they cannot gain fields and need no defaults. A member's Type is a node index.
            if (use != LayoutUse.Key)
                AddDefaults(members[^1].Type, visitedNodes: []);
        }

        _nodes[0] = new LayoutNode(NodeKind.Roles, "", members.ToImmutable());
        return new Layout([.. _nodes.OfType<LayoutNode>()]);
    }

    public LayoutMember CreateMember(string name, PostcardConverter converter, ulong tag = 0) =>
        new(LayoutCodec.TruncateName(name), GetOrAddNode(converter), tag);

    /// <summary>Creates the node for a collection or option type. The node's members describe the element types.</summary>
    public LayoutNode CreateContainer(NodeKind kind, params PostcardConverter[] elements) =>
        new(kind, Name: "", [.. elements.Select(element => CreateMember(name: "", element))]);

    /// <summary>Describes a record's member. With <paramref name="isOption"/>, wraps its type in an Option node.</summary>
    public LayoutMember CreateMember(string name, PostcardConverter converter, bool isOption)
    {
        var member = CreateMember(name, converter);
        if (!isOption)
            return member;
        if (_optionNodeIndexes.TryAdd(member.Type, _nodes.Count))
        {
            _nodes.Add(new LayoutNode(NodeKind.Option, "", [new LayoutMember("", member.Type)]));
            Converters.Add(null);
        }

        return member with { Type = _optionNodeIndexes[member.Type] };
    }

    private int GetOrAddNode(PostcardConverter converter)
    {
        while (converter.Inner is { } inner) // a wrapper shares the node of the converter that it wraps
            converter = inner;
        if (_indexes.TryGetValue(converter, out var index))
            return index;

        // Reserve the node index before describing the type, because a recursive type refers to its own index.
        _indexes[converter] = index = _nodes.Count;
        _nodes.Add(null);
        Converters.Add(converter);
        var node = converter.Describe(this);
        _nodes[index] = node;
        return index;
    }

    // Records the default values, which a reader uses for members that older data lacks. Only top-level records can use defaults. Nested
    // records are skipped, because evaluating defaults runs application constructors.
    private void AddDefaults(int index, HashSet<int> visitedNodes)
    {
        if (!visitedNodes.Add(index))
            return;
        var node = _nodes[index]!; // all nodes are complete
        if (node.Kind == NodeKind.Union)
        {
            foreach (var member in node.Members)
                AddDefaults(member.Type, visitedNodes);
        }
        else if (Converters[index]?.Defaults is { } defaults)
        {
            _nodes[index] = node with { Members = [.. node.Members.Select((member, i) => member with { Default = defaults[i] })] };
        }
    }
}
