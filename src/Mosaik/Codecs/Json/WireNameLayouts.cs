using System.Collections.Frozen;
using System.Net;
using System.Numerics;
using System.Text;
using System.Text.Json;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Json;

/// <summary>
/// Derives the layout (schema) of a built-in type from its wire name, the Rust-style name that identifies the type to other nodes. This is
/// needed because collections do not store layouts for built-in types.
/// </summary>
internal static class WireNameLayouts
{
    private const int MaxDepth = 16;

    private static readonly FrozenDictionary<string, Type> SimpleTypes = new[]
    {
        typeof(bool), typeof(byte), typeof(sbyte), typeof(short), typeof(ushort), typeof(int), typeof(uint), typeof(long), typeof(ulong),
        typeof(Int128), typeof(UInt128), typeof(float), typeof(double), typeof(decimal), typeof(BigInteger), typeof(string),
        typeof(Rune), typeof(Guid), typeof(TimeSpan), typeof(DateTime), typeof(DateTimeOffset), typeof(DateOnly), typeof(TimeOnly), typeof(Uri),
        typeof(Version), typeof(IPAddress), typeof(IPEndPoint), typeof(JsonElement),
    }.ToFrozenDictionary(WireNames.Of, StringComparer.Ordinal);

    private static readonly FrozenDictionary<string, NodeKind> GenericKinds = new Dictionary<string, NodeKind>(StringComparer.Ordinal)
    {
        ["alloc::vec::Vec"] = NodeKind.Sequence,
        ["core::option::Option"] = NodeKind.Option,
        ["std::collections::hash::set::HashSet"] = NodeKind.Set,
        ["alloc::collections::btree::set::BTreeSet"] = NodeKind.Set,
        ["std::collections::hash::map::HashMap"] = NodeKind.Map,
        ["alloc::collections::btree::map::BTreeMap"] = NodeKind.Map,
    }.ToFrozenDictionary(StringComparer.Ordinal);

    /// <summary>Returns a layout that describes the named type, or null if the type or one of its type arguments is not built in.</summary>
    public static Layout? Parse(string name)
    {
        // Reserve the root node. It lists the top-level types by their role, such as "key" or "value".
        List<LayoutNode> nodes = [new(NodeKind.Roles, "", [])];
        if (AddNode(name, nodes, depth: 0) is not { } type)
            return null;
        nodes[0] = new LayoutNode(NodeKind.Roles, "", [new LayoutMember("value", type)]);
        return new Layout([.. nodes]);
    }

    /// <summary>Splits a list of wire names at the commas that are outside of brackets.</summary>
    public static string[] SplitNames(string names)
    {
        List<string> parts = [];
        var (start, depth) = (0, 0);
        for (var i = 0; i < names.Length; i++)
        {
            depth += names[i] switch { '<' or '(' or '[' => 1, '>' or ')' or ']' => -1, _ => 0 };
            if (depth != 0 || !names.AsSpan(i).StartsWith(", "))
                continue;
            parts.Add(names[start..i]);
            start = i + 2;
        }

        return [.. parts, names[start..]];
    }

    // A layout is a flat list with one node per type. Appends the type arguments' nodes and then the type's own node, and returns its index.
    private static int? AddNode(string name, List<LayoutNode> nodes, int depth)
    {
        if (SimpleTypes.TryGetValue(name, out var simpleType))
        {
            nodes.Add(BuiltInLayouts.CreateNode(simpleType, new LayoutBuilder()));
            return nodes.Count - 1;
        }

        if (depth == MaxDepth || name.Split('<', 2) is not [var genericName, [.. var argumentNames, '>']]) // such as "alloc::vec::Vec<u8>"
            return null;
        if (!GenericKinds.TryGetValue(genericName, out var kind))
            return null;
        var arguments = Array.ConvertAll(SplitNames(argumentNames), argument => AddNode(argument, nodes, depth + 1));
        if (arguments.Length != (kind == NodeKind.Map ? 2 : 1) || Array.Exists(arguments, static type => type is null))
            return null;

        // Outside of a record there are no nullability annotations, so list elements and dictionary values may be null strings.
        // The last node describes the element or value type. For a string node, the Size field stores the nullability.
        if (kind is (NodeKind.Sequence or NodeKind.Map) && LayoutDecoder.IsScalar(nodes[^1], "string"))
            nodes[^1] = nodes[^1] with { Size = BuiltInLayouts.NullableString };
        nodes.Add(new LayoutNode(kind, "", [.. arguments.Select(static type => new LayoutMember("", type.GetValueOrDefault()))]));
        return nodes.Count - 1;
    }
}
