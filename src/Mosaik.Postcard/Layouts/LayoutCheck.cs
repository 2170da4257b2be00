namespace Mosaik.Postcard.Layouts;

/// <summary>
/// Checks whether the schemas (layouts) of two application releases are compatible, and describes the first conflict. The rules are in
/// docs/guides/serialization.md#changing-a-postcard-type.
/// </summary>
/// <remarks>The other layout is untrusted, so the traversal is iterative and its work is bounded.</remarks>
/// <param name="own">This release's layout.</param>
/// <param name="other">The layout that was stored with the data or received from a peer.</param>
internal sealed class LayoutCheck(Layout own, Layout other)
{
    // The maximum number of member comparisons. Even the largest legitimate layouts stay far below this limit.
    private const int MaxWork = 1 << 18;

    private const string MigrationAdvice = "or move the data to a new name.";

    private readonly Queue<Pair> _pending = new();
    private readonly HashSet<(int, int, LayoutUse, bool)> _seen = [];

    public string? Run()
    {
        foreach (var role in own.Roles)
        {
            if (other.FindRole(role.Name) is { } otherRole)
                Visit(new Pair(role.Type, otherRole.Type, (LayoutUse)role.Tag, IsOutermost: true, $"the {role.Name}"));
        }

        var work = 0;
        while (_pending.TryDequeue(out var pair))
        {
            var (mine, theirs) = (own.Nodes[pair.Own], other.Nodes[pair.Other]);
            work += 1 + mine.Members.Length + theirs.Members.Length;
            if (work > MaxWork)
                return $"The types are too complex to compare. Restore the previous types, {MigrationAdvice}";
            if (Compare(pair, mine, theirs) is { } conflict)
                return conflict;
        }

        return null;
    }

    private void Visit(Pair pair)
    {
        if (_seen.Add((pair.Own, pair.Other, pair.Use, pair.IsOutermost)))
            _pending.Enqueue(pair);
    }

    private string? Compare(Pair pair, LayoutNode mine, LayoutNode theirs)
    {
        if (mine.Kind != theirs.Kind && !(mine.IsEnum && theirs.IsEnum))
            return pair.Use == LayoutUse.Message && TryCompareMessage(pair, mine, theirs) ? null : DescribeTypeChange(pair);
        if (mine.IsTagged)
            return CompareTagged(pair, mine, theirs);
        if (mine.Kind == NodeKind.Record)
            return CompareRecords(pair, mine, theirs);
        if (mine.Kind == NodeKind.Scalar ? mine.Name != theirs.Name : mine.Size != theirs.Size && (!mine.IsInteger || pair.Use == LayoutUse.Key))
            return DescribeTypeChange(pair);
        VisitElements(pair, mine, theirs);
        return null;
    }

    private void VisitElements(Pair pair, LayoutNode mine, LayoutNode theirs)
    {
        for (var i = 0; i < mine.Members.Length; i++)
            Visit(pair with { Own = mine.Members[i].Type, Other = theirs.Members[i].Type, IsOutermost = false });
    }

    // Applies the more lenient rules for stream messages. The producer and the consumer may be different programs, so they may use
    // different types as long as the encoding is the same.
    private bool TryCompareMessage(Pair pair, LayoutNode mine, LayoutNode theirs)
    {
        if (mine.Kind == NodeKind.Opaque || theirs.Kind == NodeKind.Opaque)
            return true;
        if (mine is { Kind: NodeKind.Record, Members: [var wrapped] })
            Visit(pair with { Own = wrapped.Type });
        else if (theirs is { Kind: NodeKind.Record, Members: [var sent] })
            Visit(pair with { Other = sent.Type });
        else if (mine.Kind is NodeKind.Sequence or NodeKind.Set && theirs.Kind is NodeKind.Sequence or NodeKind.Set)
            VisitElements(pair, mine, theirs);
        else
            return false;
        return true;
    }

    private string DescribeTypeChange(Pair pair) =>
        $"The type of {pair.Path} is {LayoutText.NameOf(own, pair.Own)} in this release and {LayoutText.NameOf(other, pair.Other)} in the other. "
        + (pair.Use == LayoutUse.Key ? KeyAdvice : $"Restore the type and append a new nullable member for the new one, {MigrationAdvice}");

    private static string KeyAdvice => $"A key is compared by its bytes, so only its names may change. Restore the type, {MigrationAdvice}";

    private string? CompareRecords(Pair pair, LayoutNode mine, LayoutNode theirs)
    {
        var positions = new Dictionary<string, int>(StringComparer.Ordinal);
        for (var i = theirs.Members.Length - 1; i >= 0; i--)
            positions[theirs.Members[i].Name] = i;
        for (var i = 0; i < mine.Members.Length; i++)
        {
            var name = mine.Members[i].Name;
            if (positions.TryGetValue(name, out var position) && (i >= theirs.Members.Length || theirs.Members[i].Name != name))
                return DescribeMove(mine, theirs, i, position);
        }

        var shared = Math.Min(mine.Members.Length, theirs.Members.Length);
        for (var i = 0; i < shared; i++)
        {
            var (member, known) = (mine.Members[i], theirs.Members[i]);
            if (member.Name != known.Name && member.IsRemoved != known.IsRemoved)
                return DescribeReuse(mine, member, known);
            if ((member.MayBeAbsent || known.MayBeAbsent) && pair is { Use: LayoutUse.Value, IsOutermost: true }
                && (member.Default is null || known.Default is null || !member.Default.AsSpan().SequenceEqual(known.Default)))
            {
                return $"The default of {mine.Name}.{member.Name} differs between the releases, or a required member follows it. Values that "
                    + $"were written without this member would change their meaning. Restore the default, {MigrationAdvice}";
            }

            Visit(new Pair(member.Type, known.Type, pair.Use, IsOutermost: false, $"{mine.Name}.{member.Name}"));
        }

        if (mine.Members.Length == theirs.Members.Length)
            return null;
        var isOwn = mine.Members.Length > shared;
        var extra = (isOwn ? mine : theirs).Members[shared..];
        if (pair.Use == LayoutUse.Key)
            return $"{DescribeExtra(extra[0])} {KeyAdvice}";
        if (!pair.IsOutermost)
        {
            return $"{DescribeExtra(extra[0])} {mine.Name} is nested in {pair.Path}, and only the outermost record can gain or lose members. "
                + $"Restore {mine.Name} and append the member to the outermost record, {MigrationAdvice}";
        }

        // Report the last extra member that has no default. Earlier members may be valid themselves: a default is recorded only if no
        // required member follows it.
        if ((pair.Use == LayoutUse.Message && !isOwn) || extra.LastOrDefault(static member => member.Default is null) is not { } required)
            return null;
        return $"{DescribeExtra(required)} It is neither nullable nor has a constant default, so the release that has it could not read the other's values. "
            + (isOwn ? $"Make it nullable or give it a constant default, {MigrationAdvice}" : $"Keep the member, {MigrationAdvice}");

        string DescribeExtra(LayoutMember member) => $"{mine.Name}.{member.Name} exists only in {(isOwn ? "this" : "the other")} release.";
    }

    private static string DescribeMove(LayoutNode mine, LayoutNode theirs, int ownIndex, int otherIndex)
    {
        var first = Math.Min(ownIndex, otherIndex);
        var cause = ownIndex < otherIndex && !mine.Members.Any(member => member.Name == theirs.Members[first].Name)
            ? $", which has {theirs.Members[first].Name} before it"
            : ownIndex > otherIndex && !theirs.Members.Any(member => member.Name == mine.Members[first].Name)
            ? $", which lacks {mine.Members[first].Name}"
            : "";
        return FormattableString.Invariant(
            $"{mine.Name}.{mine.Members[ownIndex].Name} is member {ownIndex + 1} in this release and member {otherIndex + 1} in the other{cause}. ")
            + $"Members are encoded by position, so values would be misread. Restore the order and add members only at the end, {MigrationAdvice}";
    }

    private static string DescribeReuse(LayoutNode mine, LayoutMember member, LayoutMember known)
    {
        var (removed, added) = member.IsRemoved ? (member, known) : (known, member);
        return $"{mine.Name}.{added.Name} takes the place of {removed.Name}, which was removed but may still be stored, and would get its values. "
            + $"Declare {removed.Name} again and add {added.Name} after it, {MigrationAdvice}";
    }

    private string? CompareTagged(Pair pair, LayoutNode mine, LayoutNode theirs)
    {
        var otherByTag = theirs.Members.ToLookup(static member => member.Tag);
        var named = theirs.Members.Select(static member => (member.Name, member.Tag)).ToHashSet();
        var tags = theirs.Members.DistinctBy(static member => member.Name, StringComparer.Ordinal)
            .ToDictionary(static m => m.Name, static m => m.Tag, StringComparer.Ordinal);
        var kept = mine.Members.Where(member => named.Contains((member.Name, member.Tag))).ToList();
        var (keptNames, keptTags) = (kept.Select(static m => m.Name).ToHashSet(StringComparer.Ordinal), kept.Select(static m => m.Tag).ToHashSet());
        foreach (var member in mine.Members)
        {
            if (!keptNames.Contains(member.Name) && tags.TryGetValue(member.Name, out var tag))
            {
                return $"{mine.Name}.{member.Name} has the number {LayoutText.Number(member.Tag)} in this release and {LayoutText.Number(tag)} in "
                    + $"the other, so values would be misread. Restore the number and give new members unused numbers, {MigrationAdvice}";
            }

            if (otherByTag[member.Tag].FirstOrDefault() is not { } same)
                continue;
            if (!keptTags.Contains(member.Tag) && member.IsRemoved != same.IsRemoved)
                return DescribeReuse(mine, member, same);
            if (mine.Kind == NodeKind.Union)
                Visit(pair with { Own = member.Type, Other = same.Type });
        }

        if (pair.Use != LayoutUse.Key)
            return null;
        var ownTags = mine.Members.Select(static member => member.Tag).ToHashSet();
        return mine.Members.FirstOrDefault(member => !otherByTag.Contains(member.Tag)) is { } added
            ? $"{mine.Name}.{added.Name} exists only in this release. {KeyAdvice}"
            : theirs.Members.FirstOrDefault(member => !ownTags.Contains(member.Tag)) is { } removed
            ? $"{mine.Name}.{removed.Name} exists only in the other release. {KeyAdvice}"
            : null;
    }

    /// <summary>Two corresponding types to compare, as a node index in each layout. Path names their location, such as "Order.Lines".</summary>
    private readonly record struct Pair(int Own, int Other, LayoutUse Use, bool IsOutermost, string Path);
}
