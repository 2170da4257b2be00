using System.Numerics;

namespace Mosaik.Postcard.Layouts;

/// <summary>
/// The differences between this application release's schema (layout) and another release's schema. Detects whether an encoded value uses
/// an addition that the other release does not know: an appended field, a new enum member or union case, or a widened integer. Instances
/// are immutable.
/// </summary>
internal sealed class LayoutDifference
{
    private const int NoType = LayoutMember.NoType;

    private readonly Layout _localLayout;
    private readonly Layout _otherLayout;
    private readonly IReadOnlyList<PostcardConverter?> _converters;
    private readonly (int Local, int Other) _root;

    // The (local, other) node indexes of the types that differ between the layouts, directly or in a nested type. Values of all other types
    // are skipped without inspection.
    private readonly HashSet<(int, int)> _differingPairs = [];

    private LayoutDifference(Layout localLayout, IReadOnlyList<PostcardConverter?> converters, Layout otherLayout, (int, int) root)
    {
        (_localLayout, _converters, _otherLayout, _root) = (localLayout, converters, otherLayout, root);
        var parents = new Dictionary<(int, int), List<(int, int)>> { [root] = [] };
        Queue<(int, int)> pending = new([root]), pairsToPropagate = [];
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
    public static LayoutDifference? Compute(Layout localLayout, IReadOnlyList<PostcardConverter?> converters, Layout otherLayout, string role) =>
        localLayout.FindRole(role) is { } localRole && otherLayout.FindRole(role) is { IsRemoved: false } otherRole
        && new LayoutDifference(localLayout, converters, otherLayout, (localRole.Type, otherRole.Type)) is { _differingPairs.Count: > 0 } difference ? difference : null;

    /// <summary>
    /// Returns the first part of a value that the other release does not know, such as "Order.Remark", or null if there is none.
    /// </summary>
    /// <param name="value">A value that this release has encoded.</param>
    public string? FindUnknownPart(ReadOnlySpan<byte> value)
    {
        var reader = new PostcardReader(value);
        return Walk(ref reader, _root, _localLayout.Nodes[_root.Local].Name);
    }

    private static LayoutMember? FindCounterpart(LayoutNode localNode, LayoutNode otherNode, int position) => localNode.IsTagged
        ? otherNode.Members.FirstOrDefault(member => !member.IsRemoved && member.Tag == localNode.Members[position].Tag)
        : position < otherNode.Members.Length && !otherNode.Members[position].IsRemoved ? otherNode.Members[position] : null;

    private bool Differs((int Local, int Other) pair)
    {
        var (localNode, otherNode) = (_localLayout.Nodes[pair.Local], _otherLayout.Nodes[pair.Other]);
        return localNode.IsInteger ? localNode.Size > otherNode.Size
            : (localNode.Kind == NodeKind.Flags && otherNode.Kind == NodeKind.Enum)
                || Enumerable.Range(0, localNode.Members.Length).Any(i => FindCounterpart(localNode, otherNode, i) is null);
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
                // The same check works for signed integers: a value fits in n signed bits if and only if its zigzag encoding fits in n
                // bits.
                return reader.TryReadUInt128(out var number) && number >> otherNode.Size == 0 ? null : $"values of {path} that do not fit {otherNode.Name}";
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
        var unknownPart = otherNode.Kind == NodeKind.Flags ? value & ~knownTags.Aggregate(0UL, static (mask, bit) => mask | bit) : knownTags.Contains(value) ? 0 : value;
        if (unknownPart == 0)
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
        return FindCounterpart(localNode, otherNode, position) is { } counterpart ? Walk(ref reader, (member.Type, counterpart.Type), member.Name) : $"{localNode.Name}.{member.Name}";
    }

    private string? WalkRecord(ref PostcardReader reader, LayoutNode localNode, LayoutNode otherNode)
    {
        for (var i = 0; i < localNode.Members.Length; i++)
        {
            var (member, counterpart) = (localNode.Members[i], FindCounterpart(localNode, otherNode, i));
            var (path, remainingBefore) = ($"{localNode.Name}.{member.Name}", reader.Unread.Length);
            var bytes = reader.Unread;
            if (Walk(ref reader, (member.Type, counterpart?.Type ?? NoType), path) is { } unknownPart)
                return unknownPart;

            // A field that the other release lacks is harmless only if it has its default value.
            if (counterpart is null && !bytes[..(remainingBefore - reader.Unread.Length)].SequenceEqual(member.Default))
                return path;
        }

        return null;
    }

    private string? WalkElements(ref PostcardReader reader, LayoutNode localNode, LayoutNode otherNode, string path)
    {
        // An option's tag (0 or 1) is read as an element count.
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
