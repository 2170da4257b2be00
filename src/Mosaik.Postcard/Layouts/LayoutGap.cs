using System.Numerics;

namespace Mosaik.Postcard.Layouts;

/// <summary>
/// The differences between this application release's schema (layout) and another release's schema. Detects whether an encoded value uses
/// an addition that the other release does not know: an appended field, a new enum member or union case, or a widened integer. Instances
/// are immutable.
/// </summary>
internal sealed class LayoutGap
{
    private const int None = LayoutMember.NoType;

    private readonly Layout _own;
    private readonly Layout _other;
    private readonly IReadOnlyList<PostcardConverter?> _converters;
    private readonly (int Local, int Other) _root;

    // The (local, other) node indexes of the types that differ between the layouts, directly or in a nested type. Values of all other types
    // are skipped without inspection.
    private readonly HashSet<(int, int)> _differing = [];

    private LayoutGap(Layout own, IReadOnlyList<PostcardConverter?> converters, Layout other, (int, int) root)
    {
        (_own, _converters, _other, _root) = (own, converters, other, root);
        var parents = new Dictionary<(int, int), List<(int, int)>> { [root] = [] };
        Queue<(int, int)> pending = new([root]), found = [];
        while (pending.TryDequeue(out var pair))
        {
            if (Differs(pair))
                found.Enqueue(pair);
            foreach (var child in ChildrenOf(pair))
            {
                if (parents.TryAdd(child, []))
                    pending.Enqueue(child);
                parents[child].Add(pair);
            }
        }

        while (found.TryDequeue(out var pair))
        {
            if (_differing.Add(pair))
                parents[pair].ForEach(found.Enqueue);
        }
    }

    /// <summary>
    /// Compares one top-level type in two layouts. Returns null if the other release can read every value of the type, or if the other
    /// layout does not include the type.
    /// </summary>
    /// <param name="own">This release's layout. It must not have been merged with another layout.</param>
    /// <param name="converters">The converters for <paramref name="own"/>, by node index.</param>
    /// <param name="other">
    /// The other release's layout. It must have passed <see cref="Layout.FindConflict"/>, whose complexity limit also bounds the cost of
    /// this method.
    /// </param>
    /// <param name="role">The name of the top-level type in the layouts, such as "key" or "value".</param>
    public static LayoutGap? Between(Layout own, IReadOnlyList<PostcardConverter?> converters, Layout other, string role) =>
        own.FindRole(role) is { } localRole && other.FindRole(role) is { IsRemoved: false } otherRole
        && new LayoutGap(own, converters, other, (localRole.Type, otherRole.Type)) is { _differing.Count: > 0 } gap ? gap : null;

    /// <summary>
    /// Returns the first part of a value that the other release does not know, such as "Order.Remark", or null if there is none.
    /// </summary>
    /// <param name="value">A value that this release has encoded.</param>
    public string? FindIn(ReadOnlySpan<byte> value)
    {
        var reader = new PostcardReader(value);
        return Walk(ref reader, _root, _own.Nodes[_root.Local].Name);
    }

    private static LayoutMember? Counterpart(LayoutNode mine, LayoutNode theirs, int position) => mine.IsTagged
        ? theirs.Members.FirstOrDefault(member => !member.IsRemoved && member.Tag == mine.Members[position].Tag)
        : position < theirs.Members.Length && !theirs.Members[position].IsRemoved ? theirs.Members[position] : null;

    private bool Differs((int Local, int Other) pair)
    {
        var (mine, theirs) = (_own.Nodes[pair.Local], _other.Nodes[pair.Other]);
        return mine.IsInteger ? mine.Size > theirs.Size
            : (mine.Kind == NodeKind.Flags && theirs.Kind == NodeKind.Enum)
                || Enumerable.Range(0, mine.Members.Length).Any(i => Counterpart(mine, theirs, i) is null);
    }

    private IEnumerable<(int, int)> ChildrenOf((int Local, int Other) pair)
    {
        var (mine, theirs) = (_own.Nodes[pair.Local], _other.Nodes[pair.Other]);
        for (var i = 0; i < mine.Members.Length && !mine.IsEnum; i++)
        {
            if (Counterpart(mine, theirs, i) is { } known)
                yield return (mine.Members[i].Type, known.Type);
        }
    }

    // Reads one value and returns the path of the first part that is unknown to the other release or cannot be parsed. The value was
    // encoded locally, so the writer's depth limit bounds the recursion.
    private string? Walk(ref PostcardReader reader, (int Local, int Other) pair, string path)
    {
        var mine = _own.Nodes[pair.Local];
        if (!_differing.Contains(pair))
            return Skip(ref reader, pair.Local) ? null : path;
        var theirs = _other.Nodes[pair.Other];
        switch (mine.Kind)
        {
            case NodeKind.Signed or NodeKind.Unsigned:
                // The same check works for signed integers: a value fits in n signed bits if and only if its zigzag encoding fits in n
                // bits.
                return reader.TryReadUInt128(out var number) && number >> theirs.Size == 0 ? null : $"values of {path} that do not fit {theirs.Name}";
            case NodeKind.Enum or NodeKind.Flags:
                return reader.TryReadUInt64(out var value) ? FindInEnum(mine, theirs, value) : path;
            case NodeKind.Union:
                return WalkUnion(ref reader, mine, theirs);
            case NodeKind.Record:
                return WalkRecord(ref reader, mine, theirs);
            default:
                return WalkElements(ref reader, mine, theirs, path);
        }
    }

    private static string? FindInEnum(LayoutNode mine, LayoutNode theirs, ulong value)
    {
        var knownTags = theirs.Members.Where(static member => !member.IsRemoved).Select(static member => member.Tag);
        var unknown = theirs.Kind == NodeKind.Flags ? value & ~knownTags.Aggregate(0UL, static (all, bit) => all | bit) : knownTags.Contains(value) ? 0 : value;
        if (unknown == 0)
            return null;
        var first = mine.Kind == NodeKind.Flags ? 1UL << BitOperations.TrailingZeroCount(unknown) : value;
        return $"{mine.Name}.{mine.Members.FirstOrDefault(member => member.Tag == first)?.Name ?? LayoutText.Number(value)}";
    }

    private string? WalkUnion(ref PostcardReader reader, LayoutNode mine, LayoutNode theirs)
    {
        if (!reader.TryReadUInt32(out var tag))
            return mine.Name;
        var position = mine.Members.TakeWhile(member => member.Tag != tag).Count();
        var member = mine.Members[position];
        return Counterpart(mine, theirs, position) is { } known ? Walk(ref reader, (member.Type, known.Type), member.Name) : $"{mine.Name}.{member.Name}";
    }

    private string? WalkRecord(ref PostcardReader reader, LayoutNode mine, LayoutNode theirs)
    {
        for (var i = 0; i < mine.Members.Length; i++)
        {
            var (member, known) = (mine.Members[i], Counterpart(mine, theirs, i));
            var (path, rest) = ($"{mine.Name}.{member.Name}", reader.Unread.Length);
            var bytes = reader.Unread;
            if (Walk(ref reader, (member.Type, known?.Type ?? None), path) is { } unknown)
                return unknown;

            // A field that the other release lacks is harmless only if it has its default value.
            if (known is null && !bytes[..(rest - reader.Unread.Length)].SequenceEqual(member.Default))
                return path;
        }

        return null;
    }

    private string? WalkElements(ref PostcardReader reader, LayoutNode mine, LayoutNode theirs, string path)
    {
        // An option's tag (0 or 1) is read as an element count.
        var count = (uint)mine.Size;
        if (mine.Kind != NodeKind.Array && !reader.TryReadUInt32(out count))
            return path;
        for (; count > 0; count--)
        {
            for (var i = 0; i < mine.Members.Length; i++)
            {
                if (Walk(ref reader, (mine.Members[i].Type, theirs.Members[i].Type), path) is { } unknown)
                    return unknown;
            }
        }

        return null;
    }

    // Skips one value. The only nodes without a converter are the Option nodes that wrap nullable references.
    private bool Skip(ref PostcardReader reader, int node) => _converters[node] is { } converter
        ? converter.TrySkip(ref reader)
        : reader.TryReadOption(out var isSome) && (!isSome || Skip(ref reader, _own.Nodes[node].Members[0].Type));
}
