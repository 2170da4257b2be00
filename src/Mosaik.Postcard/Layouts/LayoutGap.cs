using System.Numerics;

namespace Mosaik.Postcard.Layouts;

/// <summary>
/// Detects whether an encoded value uses schema additions that another release does not know: appended members, added enum members or union
/// cases, and wider integers. Instances are immutable.
/// </summary>
internal sealed class LayoutGap
{
    private const int None = LayoutMember.NoType;

    private readonly Layout _own;
    private readonly Layout _other;
    private readonly IReadOnlyList<PostcardConverter?> _converters;
    private readonly (int Own, int Other) _root;

    // The pairs of types that have a difference at some depth. All other types are skipped as a whole.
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
    /// Compares two layouts for one role. Returns null if the other release can read every value, or does not describe the role.
    /// </summary>
    /// <param name="own">This release's layout, before any merge.</param>
    /// <param name="converters">The converters of its nodes.</param>
    /// <param name="other">A layout that has passed <see cref="Layout.FindConflict"/> against it, which bounds the work here too.</param>
    /// <param name="role">The role.</param>
    public static LayoutGap? Between(Layout own, IReadOnlyList<PostcardConverter?> converters, Layout other, string role) =>
        own.FindRole(role) is { } mine && other.FindRole(role) is { IsRemoved: false } theirs
        && new LayoutGap(own, converters, other, (mine.Type, theirs.Type)) is { _differing.Count: > 0 } gap ? gap : null;

    /// <summary>
    /// Returns the first part of a value that the other release does not know, such as "Order.Remark", or null if there is none.
    /// </summary>
    /// <param name="value">A value that this release has encoded.</param>
    public string? FindIn(ReadOnlySpan<byte> value)
    {
        var reader = new PostcardReader(value);
        return Walk(ref reader, _root, _own.Nodes[_root.Own].Name);
    }

    private static LayoutMember? Counterpart(LayoutNode mine, LayoutNode theirs, int position) => mine.IsTagged
        ? theirs.Members.FirstOrDefault(member => !member.IsRemoved && member.Tag == mine.Members[position].Tag)
        : position < theirs.Members.Length && !theirs.Members[position].IsRemoved ? theirs.Members[position] : null;

    private bool Differs((int Own, int Other) pair)
    {
        var (mine, theirs) = (_own.Nodes[pair.Own], _other.Nodes[pair.Other]);
        return mine.IsInteger ? mine.Size > theirs.Size
            : (mine.Kind == NodeKind.Flags && theirs.Kind == NodeKind.Enum)
                || Enumerable.Range(0, mine.Members.Length).Any(i => Counterpart(mine, theirs, i) is null);
    }

    private IEnumerable<(int, int)> ChildrenOf((int Own, int Other) pair)
    {
        var (mine, theirs) = (_own.Nodes[pair.Own], _other.Nodes[pair.Other]);
        for (var i = 0; i < mine.Members.Length && !mine.IsEnum; i++)
        {
            if (Counterpart(mine, theirs, i) is { } known)
                yield return (mine.Members[i].Type, known.Type);
        }
    }

    // Recursion is bounded by the writer's depth limit, because the value was just written. Unparsable bytes are reported as unknown.
    private string? Walk(ref PostcardReader reader, (int Own, int Other) pair, string path)
    {
        var mine = _own.Nodes[pair.Own];
        if (!_differing.Contains(pair))
            return Skip(ref reader, pair.Own) ? null : path;
        var theirs = _other.Nodes[pair.Other];
        switch (mine.Kind)
        {
            case NodeKind.Signed or NodeKind.Unsigned:
                // A zigzag varint fits a signed width exactly if it fits the same unsigned width.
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
        var known = theirs.Members.Where(static member => !member.IsRemoved).Select(static member => member.Tag);
        var unknown = theirs.Kind == NodeKind.Flags ? value & ~known.Aggregate(0UL, static (all, bit) => all | bit) : known.Contains(value) ? 0 : value;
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

            // A release without the member acts as if it had its default.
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

    // Only the option of a nullable reference has no converter.
    private bool Skip(ref PostcardReader reader, int node) => _converters[node] is { } converter
        ? converter.TrySkip(ref reader)
        : reader.TryReadOption(out var isSome) && (!isSome || Skip(ref reader, _own.Nodes[node].Members[0].Type));
}
