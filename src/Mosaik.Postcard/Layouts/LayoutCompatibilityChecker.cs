namespace Mosaik.Postcard.Layouts;

/// <summary>
/// Checks whether the schemas (layouts) of two application releases are compatible, and describes the first conflict. The check starts at
/// the roles, which are the named top-level types such as "key" and "value". A role's tag holds its <see cref="LayoutUse"/>. The rules are
/// in docs/guides/serialization.md#changing-a-postcard-type.
/// </summary>
/// <remarks>The other layout is untrusted, so the traversal is iterative and its work is bounded.</remarks>
/// <param name="localLayout">This release's layout.</param>
/// <param name="otherLayout">The layout that was stored with the data or received from a peer.</param>
internal sealed class LayoutCompatibilityChecker(Layout localLayout, Layout otherLayout)
{
    // The maximum number of member comparisons. Even the largest legitimate layouts stay far below this limit.
    private const int MaxComparisons = 1 << 18;

    private const string MigrationAdvice = "or move the data to a new name.";

    private readonly Queue<TypePair> _pendingPairs = new();
    private readonly HashSet<(int, int, LayoutUse, bool)> _visitedPairs = [];

    public string? FindConflict()
    {
        foreach (var role in localLayout.Roles)
        {
            if (otherLayout.FindRole(role.Name) is { } otherRole)
                EnqueueOnce(new TypePair(role.Type, otherRole.Type, (LayoutUse)role.Tag, IsOutermost: true, $"the {role.Name}"));
        }

        var comparisonCount = 0;
        while (_pendingPairs.TryDequeue(out var pair))
        {
            var (localNode, otherNode) = (localLayout.Nodes[pair.LocalType], otherLayout.Nodes[pair.OtherType]);
            comparisonCount += 1 + localNode.Members.Length + otherNode.Members.Length;
            if (comparisonCount > MaxComparisons)
                return $"The types are too complex to compare. Restore the previous types, {MigrationAdvice}";
            if (Compare(pair, localNode, otherNode) is { } conflict)
                return conflict;
        }

        return null;
    }

    private void EnqueueOnce(TypePair pair)
    {
        if (_visitedPairs.Add((pair.LocalType, pair.OtherType, pair.Use, pair.IsOutermost)))
            _pendingPairs.Enqueue(pair);
    }

    private string? Compare(TypePair pair, LayoutNode localNode, LayoutNode otherNode)
    {
        if (localNode.Kind != otherNode.Kind && !(localNode.IsEnum && otherNode.IsEnum))
            return pair.Use == LayoutUse.Message && TryMatchDifferentKinds(pair, localNode, otherNode) ? null : DescribeTypeChange(pair);
        if (localNode.IsTagged)
            return CompareTagged(pair, localNode, otherNode);
        if (localNode.Kind == NodeKind.Record)
            return CompareRecords(pair, localNode, otherNode);

        // Size is an inline array's length, which must match, or an integer's width, which may change except in a key.
        if (localNode.Kind == NodeKind.Scalar ? localNode.Name != otherNode.Name : localNode.Size != otherNode.Size && (!localNode.IsInteger || pair.Use == LayoutUse.Key))
            return DescribeTypeChange(pair);
        EnqueueElements(pair, localNode, otherNode);
        return null;
    }

    private void EnqueueElements(TypePair pair, LayoutNode localNode, LayoutNode otherNode)
    {
        for (var i = 0; i < localNode.Members.Length; i++)
            EnqueueOnce(pair with { LocalType = localNode.Members[i].Type, OtherType = otherNode.Members[i].Type, IsOutermost = false });
    }

    // Applies the more lenient rules for stream messages. The producer and the consumer may be different programs, so they may use
    // different types as long as the encoding is the same.
    private bool TryMatchDifferentKinds(TypePair pair, LayoutNode localNode, LayoutNode otherNode)
    {
        if (localNode.Kind == NodeKind.Opaque || otherNode.Kind == NodeKind.Opaque)
            return true;
        if (localNode is { Kind: NodeKind.Record, Members: [var localField] })
            EnqueueOnce(pair with { LocalType = localField.Type });
        else if (otherNode is { Kind: NodeKind.Record, Members: [var otherField] })
            EnqueueOnce(pair with { OtherType = otherField.Type });
        else if (localNode.Kind is NodeKind.Sequence or NodeKind.Set && otherNode.Kind is NodeKind.Sequence or NodeKind.Set)
            EnqueueElements(pair, localNode, otherNode);
        else
            return false;
        return true;
    }

    private string DescribeTypeChange(TypePair pair) =>
        $"The type of {pair.Path} is {LayoutText.FormatTypeName(localLayout, pair.LocalType)} in this release and {LayoutText.FormatTypeName(otherLayout, pair.OtherType)} in the other. "
        + (pair.Use == LayoutUse.Key ? KeyAdvice : $"Restore the type and append a new nullable member for the new one, {MigrationAdvice}");

    private static string KeyAdvice => $"A key is compared by its bytes, so only its names may change. Restore the type, {MigrationAdvice}";

    private string? CompareRecords(TypePair pair, LayoutNode localNode, LayoutNode otherNode)
    {
        var otherPositions = new Dictionary<string, int>(StringComparer.Ordinal);
        for (var i = otherNode.Members.Length - 1; i >= 0; i--)
            otherPositions[otherNode.Members[i].Name] = i;
        for (var i = 0; i < localNode.Members.Length; i++)
        {
            var name = localNode.Members[i].Name;
            if (otherPositions.TryGetValue(name, out var position) && (i >= otherNode.Members.Length || otherNode.Members[i].Name != name))
                return DescribeMove(localNode, otherNode, i, position);
        }

        var commonCount = Math.Min(localNode.Members.Length, otherNode.Members.Length);
        for (var i = 0; i < commonCount; i++)
        {
            var (member, otherMember) = (localNode.Members[i], otherNode.Members[i]);
            if (member.Name != otherMember.Name && member.IsRemoved != otherMember.IsRemoved)
                return DescribeReuse(localNode, member, otherMember);
            if ((member.MayBeAbsent || otherMember.MayBeAbsent) && pair is { Use: LayoutUse.Value, IsOutermost: true }
                && (member.Default is null || otherMember.Default is null || !member.Default.AsSpan().SequenceEqual(otherMember.Default)))
            {
                return $"The default of {localNode.Name}.{member.Name} differs between the releases, or a required member follows it. Values that "
                    + $"were written without this member would change their meaning. Restore the default, {MigrationAdvice}";
            }

            EnqueueOnce(new TypePair(member.Type, otherMember.Type, pair.Use, IsOutermost: false, $"{localNode.Name}.{member.Name}"));
        }

        if (localNode.Members.Length == otherNode.Members.Length)
            return null;
        var isExtraLocal = localNode.Members.Length > commonCount;
        var extraMembers = (isExtraLocal ? localNode : otherNode).Members[commonCount..];
        if (pair.Use == LayoutUse.Key)
            return $"{DescribeExtra(extraMembers[0])} {KeyAdvice}";
        if (!pair.IsOutermost)
        {
            return $"{DescribeExtra(extraMembers[0])} {localNode.Name} is nested in {pair.Path}, and only the outermost record can gain or lose members. "
                + $"Restore {localNode.Name} and append the member to the outermost record, {MigrationAdvice}";
        }

        // Report the last extra member that has no default. Earlier members may be valid themselves: a default is recorded only if no
        // required member follows it.
        if ((pair.Use == LayoutUse.Message && !isExtraLocal) || extraMembers.LastOrDefault(static member => member.Default is null) is not { } requiredMember)
            return null;
        return $"{DescribeExtra(requiredMember)} It is neither nullable nor has a constant default, so the release that has it could not read the other's values. "
            + (isExtraLocal ? $"Make it nullable or give it a constant default, {MigrationAdvice}" : $"Keep the member, {MigrationAdvice}");

        string DescribeExtra(LayoutMember member) => $"{localNode.Name}.{member.Name} exists only in {(isExtraLocal ? "this" : "the other")} release.";
    }

    private static string DescribeMove(LayoutNode localNode, LayoutNode otherNode, int localIndex, int otherIndex)
    {
        var first = Math.Min(localIndex, otherIndex);
        var cause = localIndex < otherIndex && !localNode.Members.Any(member => member.Name == otherNode.Members[first].Name)
            ? $", which has {otherNode.Members[first].Name} before it"
            : localIndex > otherIndex && !otherNode.Members.Any(member => member.Name == localNode.Members[first].Name)
            ? $", which lacks {localNode.Members[first].Name}"
            : "";
        return FormattableString.Invariant(
            $"{localNode.Name}.{localNode.Members[localIndex].Name} is member {localIndex + 1} in this release and member {otherIndex + 1} in the other{cause}. ")
            + $"Members are encoded by position, so values would be misread. Restore the order and add members only at the end, {MigrationAdvice}";
    }

    private static string DescribeReuse(LayoutNode localNode, LayoutMember member, LayoutMember otherMember)
    {
        var (removedMember, addedMember) = member.IsRemoved ? (member, otherMember) : (otherMember, member);
        return $"{localNode.Name}.{addedMember.Name} takes the place of {removedMember.Name}, which was removed but may still be stored, and would get its values. "
            + $"Declare {removedMember.Name} again and add {addedMember.Name} after it, {MigrationAdvice}";
    }

    private string? CompareTagged(TypePair pair, LayoutNode localNode, LayoutNode otherNode)
    {
        var otherByTag = otherNode.Members.ToLookup(static member => member.Tag);
        var otherNamesAndTags = otherNode.Members.Select(static member => (member.Name, member.Tag)).ToHashSet();
        var otherTagsByName = otherNode.Members.DistinctBy(static member => member.Name, StringComparer.Ordinal)
            .ToDictionary(static m => m.Name, static m => m.Tag, StringComparer.Ordinal);
        var unchangedMembers = localNode.Members.Where(member => otherNamesAndTags.Contains((member.Name, member.Tag))).ToList();
        var (unchangedNames, unchangedTags) = (unchangedMembers.Select(static m => m.Name).ToHashSet(StringComparer.Ordinal), unchangedMembers.Select(static m => m.Tag).ToHashSet());
        foreach (var member in localNode.Members)
        {
            if (!unchangedNames.Contains(member.Name) && otherTagsByName.TryGetValue(member.Name, out var tag))
            {
                return $"{localNode.Name}.{member.Name} has the number {LayoutText.FormatTag(member.Tag)} in this release and {LayoutText.FormatTag(tag)} in "
                    + $"the other, so values would be misread. Restore the number and give new members unused numbers, {MigrationAdvice}";
            }

            if (otherByTag[member.Tag].FirstOrDefault() is not { } otherMember)
                continue;
            if (!unchangedTags.Contains(member.Tag) && member.IsRemoved != otherMember.IsRemoved)
                return DescribeReuse(localNode, member, otherMember);
            if (localNode.Kind == NodeKind.Union)
                EnqueueOnce(pair with { LocalType = member.Type, OtherType = otherMember.Type });
        }

        if (pair.Use != LayoutUse.Key)
            return null;
        var localTags = localNode.Members.Select(static member => member.Tag).ToHashSet();
        return localNode.Members.FirstOrDefault(member => !otherByTag.Contains(member.Tag)) is { } addedMember
            ? $"{localNode.Name}.{addedMember.Name} exists only in this release. {KeyAdvice}"
            : otherNode.Members.FirstOrDefault(member => !localTags.Contains(member.Tag)) is { } removedMember
            ? $"{localNode.Name}.{removedMember.Name} exists only in the other release. {KeyAdvice}"
            : null;
    }

    /// <summary>Two corresponding types to compare, as a node index in each layout. Path names their location, such as "Order.Lines".</summary>
    private readonly record struct TypePair(int LocalType, int OtherType, LayoutUse Use, bool IsOutermost, string Path);
}
