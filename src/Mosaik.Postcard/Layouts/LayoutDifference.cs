using System.Numerics;

namespace Mosaik.Postcard.Layouts;

/// <summary>
/// The differences between this application release's schema (layout) and another release's schema. Detects whether an encoded value uses
/// an addition that the other release does not know: an appended field, a new enum member or union case, or a widened integer.
/// </summary>
/// <remarks>
/// A layout is a list of nodes, one per type. A "pair" identifies a type by its index in the local layout and its index in the other layout.
/// The constructor finds the types that differ. <see cref="FindUnknownPart"/> then parses a value and skips all other types. Immutable.
/// </remarks>
internal sealed class LayoutDifference
{
    private readonly Layout _localLayout;
    private readonly Layout _otherLayout;
    private readonly IReadOnlyList<PostcardConverter?> _converters;
    private readonly (int Local, int Other) _root;

    // The types that differ between the layouts, directly or in a nested type.
    private readonly HashSet<(int, int)> _differingPairs = [];

    private LayoutDifference(Layout localLayout, IReadOnlyList<PostcardConverter?> converters, Layout otherLayout, (int, int) root)
    {
        _localLayout = localLayout;
        _converters = converters;
        _otherLayout = otherLayout;
        _root = root;

        // Visit every reachable pair, and collect the pairs that differ directly.
        var parents = new Dictionary<(int, int), List<(int, int)>> { [root] = [] };
        var pending = new Queue<(int, int)>([root]);
        var pairsToPropagate = new Queue<(int, int)>();
        while (pending.TryDequeue(out var pair))
        {
            if (Differs(pair))
                pairsToPropagate.Enqueue(pair);
            foreach (var child in GetChildren(pair))
            {
                if (parents.TryAdd(child, []))
                    pending.Enqueue(child);
                parents[child].Add(pair);
            }
        }

        // A type that contains a differing type also differs.
        while (pairsToPropagate.TryDequeue(out var pair))
        {
            if (_differingPairs.Add(pair))
                parents[pair].ForEach(pairsToPropagate.Enqueue);
        }
    }

    /// <summary>
    /// Compares one top-level type in two layouts. Returns null if the other release can read every value of the type, or if the other
    /// layout does not include the type.
    /// </summary>
    /// <param name="localLayout">This release's layout. It must not have been merged with another layout.</param>
    /// <param name="converters">The converters for <paramref name="localLayout"/>, by node index.</param>
    /// <param name="otherLayout">
    /// The other release's layout. It must have passed <see cref="Layout.FindConflict"/>, whose complexity limit also bounds the cost of
    /// this method.
    /// </param>
    /// <param name="role">The name of the top-level type in the layouts, such as "key" or "value".</param>
    public static LayoutDifference? Compute(Layout localLayout, IReadOnlyList<PostcardConverter?> converters, Layout otherLayout, string role)
    {
        if (localLayout.FindRole(role) is not { } localRole || otherLayout.FindRole(role) is not { IsRemoved: false } otherRole)
            return null;
        var difference = new LayoutDifference(localLayout, converters, otherLayout, (localRole.Type, otherRole.Type));
        return difference._differingPairs.Count > 0 ? difference : null;
    }

    /// <summary>
    /// Returns the first part of a value that the other release does not know, such as "Order.Remark", or null if there is none.
    /// </summary>
    /// <param name="value">A value that this release has encoded.</param>
    public string? FindUnknownPart(ReadOnlySpan<byte> value)
    {
        var reader = new PostcardReader(value);
        return Walk(ref reader, _root, _localLayout.Nodes[_root.Local].Name);
    }

    // Finds a local member in the other release: an enum member or union case by its tag, and any other member by its position.
    private static LayoutMember? FindCounterpart(LayoutNode localNode, LayoutNode otherNode, int position)
    {
        if (localNode.IsTagged)
            return otherNode.Members.FirstOrDefault(member => !member.IsRemoved && member.Tag == localNode.Members[position].Tag);
        return position < otherNode.Members.Length && !otherNode.Members[position].IsRemoved ? otherNode.Members[position] : null;
    }

    private bool Differs((int Local, int Other) pair)
    {
        var (localNode, otherNode) = (_localLayout.Nodes[pair.Local], _otherLayout.Nodes[pair.Other]);
        if (localNode.IsInteger)
            return localNode.Size > otherNode.Size; // Size is the width in bits
        if (localNode.Kind == NodeKind.Flags && otherNode.Kind == NodeKind.Enum)
            return true; // the other release does not know combinations of flags
        return Enumerable.Range(0, localNode.Members.Length).Any(i => FindCounterpart(localNode, otherNode, i) is null);
    }

    private IEnumerable<(int, int)> GetChildren((int Local, int Other) pair)
    {
        var (localNode, otherNode) = (_localLayout.Nodes[pair.Local], _otherLayout.Nodes[pair.Other]);
        for (var i = 0; i < localNode.Members.Length && !localNode.IsEnum; i++)
        {
            if (FindCounterpart(localNode, otherNode, i) is { } counterpart)
                yield return (localNode.Members[i].Type, counterpart.Type);
        }
    }

    // Reads one value and returns the path of the first part that is unknown to the other release or cannot be parsed. The value was
    // encoded locally, so the writer's depth limit bounds the recursion.
    private string? Walk(ref PostcardReader reader, (int Local, int Other) pair, string path)
    {
        var localNode = _localLayout.Nodes[pair.Local];
        if (!_differingPairs.Contains(pair))
            return TrySkip(ref reader, pair.Local) ? null : path;
        var otherNode = _otherLayout.Nodes[pair.Other];
        switch (localNode.Kind)
        {
            case NodeKind.Signed or NodeKind.Unsigned:
                // A signed value fits in n bits if and only if its zigzag encoding does, so one check serves both kinds.
                var fits = reader.TryReadUInt128(out var number) && number >> otherNode.Size == 0;
                return fits ? null : $"values of {path} that do not fit {otherNode.Name}";
            case NodeKind.Enum or NodeKind.Flags:
                return reader.TryReadUInt64(out var value) ? FindUnknownEnumMember(localNode, otherNode, value) : path;
            case NodeKind.Union:
                return WalkUnion(ref reader, localNode, otherNode);
            case NodeKind.Record:
                return WalkRecord(ref reader, localNode, otherNode);
            default:
                return WalkElements(ref reader, localNode, otherNode, path);
        }
    }

    private static string? FindUnknownEnumMember(LayoutNode localNode, LayoutNode otherNode, ulong value)
    {
        var knownTags = otherNode.Members.Where(static member => !member.IsRemoved).Select(static member => member.Tag);
        var unknownPart = value;
        if (otherNode.Kind == NodeKind.Flags)
            unknownPart &= ~knownTags.Aggregate(0UL, static (mask, bit) => mask | bit);
        else if (knownTags.Contains(value))
            return null;
        if (unknownPart == 0) // every enum accepts 0, even without such a member
            return null;
        var firstUnknownTag = localNode.Kind == NodeKind.Flags ? 1UL << BitOperations.TrailingZeroCount(unknownPart) : value;
        return $"{localNode.Name}.{localNode.Members.FirstOrDefault(member => member.Tag == firstUnknownTag)?.Name ?? LayoutText.FormatTag(value)}";
    }

    private string? WalkUnion(ref PostcardReader reader, LayoutNode localNode, LayoutNode otherNode)
    {
        if (!reader.TryReadUInt32(out var tag))
            return localNode.Name;
        var position = localNode.Members.TakeWhile(member => member.Tag != tag).Count();
        var member = localNode.Members[position];
        if (FindCounterpart(localNode, otherNode, position) is not { } counterpart)
            return $"{localNode.Name}.{member.Name}";
        return Walk(ref reader, (member.Type, counterpart.Type), member.Name);
    }

    private string? WalkRecord(ref PostcardReader reader, LayoutNode localNode, LayoutNode otherNode)
    {
        for (var i = 0; i < localNode.Members.Length; i++)
        {
            var member = localNode.Members[i];
            var counterpart = FindCounterpart(localNode, otherNode, i);
            var path = $"{localNode.Name}.{member.Name}";
            var start = reader.Position;
            // A pair with NoType is never in _differingPairs, so Walk skips a field that has no counterpart.
            if (Walk(ref reader, (member.Type, counterpart?.Type ?? LayoutMember.NoType), path) is { } unknownPart)
                return unknownPart;

            // A field that the other release lacks is harmless only if it has its default value.
            if (counterpart is null && !reader.Slice(start, reader.Position).SequenceEqual(member.Default))
                return path;
        }

        return null;
    }

    private string? WalkElements(ref PostcardReader reader, LayoutNode localNode, LayoutNode otherNode, string path)
    {
        // An inline array has a fixed count. Other containers start with their count, which for an option is its tag (0 or 1).
        var count = (uint)localNode.Size;
        if (localNode.Kind != NodeKind.Array && !reader.TryReadUInt32(out count))
            return path;
        for (; count > 0; count--)
        {
            for (var i = 0; i < localNode.Members.Length; i++)
            {
                if (Walk(ref reader, (localNode.Members[i].Type, otherNode.Members[i].Type), path) is { } unknownPart)
                    return unknownPart;
            }
        }

        return null;
    }

    // Skips one value. The only nodes without a converter are the Option nodes that wrap nullable references.
    private bool TrySkip(ref PostcardReader reader, int node) => _converters[node] is { } converter
        ? converter.TrySkip(ref reader)
        : reader.TryReadOption(out var isSome) && (!isSome || TrySkip(ref reader, _localLayout.Nodes[node].Members[0].Type));
}
