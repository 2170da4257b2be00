namespace Mosaik.Postcard.Layouts;

/// <summary>Finds out whether a release with a compatible layout would read all of a value that this release has encoded.</summary>
internal sealed class ValueCheck
{
    private readonly Layout _own;
    private readonly List<PostcardConverter?> _converters;

    /// <param name="role">The role of the values, such as "command".</param>
    /// <param name="converter">Their converter.</param>
    public ValueCheck(string role, PostcardConverter converter)
    {
        var builder = new LayoutBuilder();
        _own = builder.Build([(role, LayoutUse.Value, converter)]);
        _converters = builder.Converters;
    }

    /// <summary>Whether the other release reads every value of this one, so that none needs to be checked.</summary>
    public bool IsAllReadBy(Layout other)
    {
        if (other.FindRole(_own.Roles[0].Name) is not { IsRemoved: false } role)
            return true;
        var open = new Stack<(int Own, int Other)>([(_own.Roles[0].Type, role.Type)]);
        var seen = open.ToHashSet();
        while (open.TryPop(out var pair))
        {
            var (mine, theirs) = (_own.Nodes[pair.Own], other.Nodes[pair.Other]);
            if (mine.Size > theirs.Size || (mine.Kind == NodeKind.Flags && theirs.Kind != NodeKind.Flags))
                return false;
            for (var i = 0; i < mine.Members.Length; i++)
            {
                if (Counterpart(mine, i, theirs) is not { } known)
                    return false;
                if (!mine.IsEnum && seen.Add((mine.Members[i].Type, known.Type)))
                    open.Push((mine.Members[i].Type, known.Type));
            }
        }

        return true;
    }

    /// <summary>What the value uses that the other release lacks, such as "Order.Remark"; null if that release reads all of it.</summary>
    /// <param name="value">Bytes that the converter has written.</param>
    /// <param name="other">A layout without a conflict with this release's.</param>
    public string? FindUnreadable(ReadOnlySpan<byte> value, Layout other)
    {
        var reader = new PostcardReader(value);
        var role = _own.Roles[0];
        return other.FindRole(role.Name) is { IsRemoved: false } theirs ? Walk(ref reader, role.Type, other, theirs.Type, $"the {role.Name}") : null;
    }

    private static LayoutMember? Counterpart(LayoutNode mine, int index, LayoutNode theirs) =>
        (mine.IsTagged ? Tagged(theirs, mine.Members[index].Tag) : theirs.Members.ElementAtOrDefault(index)) is { IsRemoved: false } known ? known : null;

    private static LayoutMember? Tagged(LayoutNode node, ulong tag) => node.Members.FirstOrDefault(member => member.Tag == tag && !member.IsRemoved);

    // The recursion follows the value, which the writer has limited to PostcardReader.MaxDepth. Reads of those bytes do not fail.
    private string? Walk(ref PostcardReader reader, int own, Layout other, int type, string place)
    {
        var (mine, theirs) = (_own.Nodes[own], other.Nodes[type]);
        if (mine.IsInteger)
            return reader.TryReadUInt128(out var number) && theirs.Size < 128 && number >> theirs.Size != 0 ? $"a value beyond {theirs.Name} in {place}" : null;
        if (mine.IsTagged)
            return WalkTagged(ref reader, mine, other, theirs, place);
        if (mine.Kind == NodeKind.Record)
            return WalkRecord(ref reader, mine, other, theirs);
        if (mine.Members.IsEmpty)
        {
            _converters[own]!.Skip(ref reader); // a type without members has a converter
            return null;
        }

        // The tag of an option is a count of 0 or 1.
        var count = (ulong)mine.Size;
        if (mine.Kind != NodeKind.Array && !reader.TryReadUInt64(out count))
            return null;
        for (; count > 0 && reader.Error == PostcardError.None; count--)
        {
            for (var i = 0; i < mine.Members.Length; i++)
            {
                if (Walk(ref reader, mine.Members[i].Type, other, theirs.Members[i].Type, place) is { } unreadable)
                    return unreadable;
            }
        }

        return null;
    }

    private string? WalkTagged(ref PostcardReader reader, LayoutNode mine, Layout other, LayoutNode theirs, string place)
    {
        if (!reader.TryReadUInt64(out var tag))
            return null;
        if (mine.Kind == NodeKind.Union)
        {
            var member = mine.Members.First(member => member.Tag == tag);
            return Tagged(theirs, tag) is { } known ? Walk(ref reader, member.Type, other, known.Type, place) : $"{mine.Name}.{member.Name}";
        }

        var unknown = theirs.Kind == NodeKind.Flags
            ? theirs.Members.Where(static member => !member.IsRemoved).Aggregate(tag, static (rest, member) => rest & ~member.Tag)
            : Tagged(theirs, tag) is null ? tag : 0;
        return unknown == 0 ? null : $"{mine.Name}.{Tagged(mine, unknown)?.Name ?? LayoutText.Number(unknown)}";
    }

    private string? WalkRecord(ref PostcardReader reader, LayoutNode mine, Layout other, LayoutNode theirs)
    {
        for (var i = 0; i < mine.Members.Length; i++)
        {
            var member = mine.Members[i];
            var place = $"{mine.Name}.{member.Name}";
            if (Counterpart(mine, i, theirs) is { } known)
            {
                if (Walk(ref reader, member.Type, other, known.Type, place) is { } unreadable)
                    return unreadable;
            }
            else if (member.Default is { } unused && reader.Unread.StartsWith(unused))
            {
                reader.Advance(unused.Length); // no encoding is a prefix of another of the same type
            }
            else
            {
                return place;
            }
        }

        return null;
    }
}
