namespace Mosaik.Postcard.Layouts;

/// <summary>
/// Checks whether the schemas (layouts) of two application releases are compatible, and describes the first conflict. The rules are in
/// docs/guides/postcard.md#changing-a-postcard-type.
/// </summary>
/// <remarks>
/// <para>A layout has one node per type. The check pairs the roles, which are the named top-level types such as "key" and "value", and then
/// the types nested in them. The other layout is untrusted, so the traversal is iterative and its work is bounded.</para>
/// <para>Each role has a <see cref="LayoutUse"/>, which selects the rules. A Key must keep its encoding. A Value is stored, so
/// each release must be able to read the other's data. A Message is sent by the other release, so only this release must read it.</para>
/// <para>Fields are encoded by position, without names. For example, a stored Order(Id) may become Order(Id, Note = null), but not
/// Order(Note, Id). Only the outermost record can gain or lose fields, because only the end of the data reveals a missing field.</para>
/// <para>A member <c>IsRemoved</c> if only other releases had it, and <c>MayBeAbsent</c> if some release lacked it.</para>
/// </remarks>
/// <param name="localLayout">This release's layout.</param>
/// <param name="otherLayout">The layout that was stored with the data or received from a peer.</param>
/// <param name="keysMayGrow">Whether a key may gain or lose enum members and subclasses, and change the width of its integers.</param>
internal sealed class LayoutCompatibilityChecker(Layout localLayout, Layout otherLayout, bool keysMayGrow)
{
    // The maximum number of member comparisons. Even the largest legitimate layouts stay far below this limit.
    private const int MaxComparisons = 1 << 18;

    private const string MigrationAdvice = "or move the data to a new name.";
    private const string MessageAdvice = "or use the new type under a new name."; // messages leave no data to move
    private const string KeyAdvice = $"A key is compared by its bytes, so its encoding must not change. Restore the type, {MigrationAdvice}";
    private const string FixedKeyAdvice = $"A key of a cache, or a priority, can only be renamed. Restore the type, {MigrationAdvice}";

    private readonly Queue<TypePair> _pendingPairs = new();
    private readonly HashSet<(int, int, LayoutUse, bool, bool)> _visitedPairs = [];

    public string? FindConflict()
    {
        foreach (var role in localLayout.Roles)
        {
            // A role stores its use in the Tag field. A priority cannot grow, because every replica must decode it to sort the entries.
            var isFixed = (LayoutUse)role.Tag == LayoutUse.Key && (!keysMayGrow || role.Name == "priority");
            if (otherLayout.FindRole(role.Name) is { } otherRole)
                EnqueueOnce(new TypePair(role.Type, otherRole.Type, (LayoutUse)role.Tag, IsOutermost: true, isFixed, $"the {role.Name}"));
        }

        var comparisonCount = 0;
        while (_pendingPairs.TryDequeue(out var pair))
        {
            var (localNode, otherNode) = (localLayout.Nodes[pair.LocalType], otherLayout.Nodes[pair.OtherType]);
            comparisonCount += 1 + localNode.Members.Length + otherNode.Members.Length;
            if (comparisonCount > MaxComparisons)
                return $"The types are too complex to compare. Restore the previous types, {MigrationAdvice}";
            if (Compare(pair, localNode, otherNode) is { } conflict)
                return pair.Use == LayoutUse.Message ? conflict.Replace(MigrationAdvice, MessageAdvice, StringComparison.Ordinal) : conflict;
        }

        return null;
    }

    private void EnqueueOnce(TypePair pair)
    {
        if (_visitedPairs.Add((pair.LocalType, pair.OtherType, pair.Use, pair.IsOutermost, pair.IsFixed)))
            _pendingPairs.Enqueue(pair);
    }

    private string? Compare(TypePair pair, LayoutNode localNode, LayoutNode otherNode)
    {
        if (localNode.Kind != otherNode.Kind && !(localNode.IsEnum && otherNode.IsEnum))
        {
            var hasSameEncoding = pair.Use == LayoutUse.Message && TryMatchDifferentKinds(pair, localNode, otherNode);
            return hasSameEncoding ? null : DescribeTypeChange(pair);
        }

        if (localNode.IsTagged)
            return CompareTagged(pair, localNode, otherNode);
        if (localNode.Kind == NodeKind.Record)
            return CompareRecords(pair, localNode, otherNode);

        // Size is an inline array's length, which must match, or an integer's width, which does not affect its encoding.
        var maySizeChange = localNode.IsInteger && !pair.IsFixed;
        var isCompatible = localNode.Kind == NodeKind.Scalar
            ? localNode.Name == otherNode.Name
            : localNode.Size == otherNode.Size || maySizeChange;
        if (!isCompatible)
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
    // different types as long as the encoding is the same. A record with one field is encoded like that field, and a set like a sequence.
    // An opaque type has a custom converter, so its encoding cannot be checked.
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
        $"The type of {pair.Path} is {LayoutText.FormatTypeName(localLayout, pair.LocalType)} in this release "
        + $"and {LayoutText.FormatTypeName(otherLayout, pair.OtherType)} in the other. "
        + (pair.Use == LayoutUse.Key ? KeyAdvice : $"Restore the type and append a new nullable member for the new one, {MigrationAdvice}");

    private string? CompareRecords(TypePair pair, LayoutNode localNode, LayoutNode otherNode) =>
        FindMovedField(localNode, otherNode) ?? CompareCommonFields(pair, localNode, otherNode) ?? CheckExtraFields(pair, localNode, otherNode);

    private static string? FindMovedField(LayoutNode localNode, LayoutNode otherNode)
    {
        var otherPositions = new Dictionary<string, int>(StringComparer.Ordinal);
        for (var i = otherNode.Members.Length - 1; i >= 0; i--) // backwards, so that a duplicate name keeps its first position
            otherPositions[otherNode.Members[i].Name] = i;
        for (var i = 0; i < localNode.Members.Length; i++)
        {
            var name = localNode.Members[i].Name;
            var isAtSamePosition = i < otherNode.Members.Length && otherNode.Members[i].Name == name;
            if (!isAtSamePosition && otherPositions.TryGetValue(name, out var position))
                return DescribeMove(localNode, otherNode, i, position);
        }

        return null;
    }

    private string? CompareCommonFields(TypePair pair, LayoutNode localNode, LayoutNode otherNode)
    {
        var commonCount = Math.Min(localNode.Members.Length, otherNode.Members.Length);
        for (var i = 0; i < commonCount; i++)
        {
            var (member, otherMember) = (localNode.Members[i], otherNode.Members[i]);
            if (member.IsRemoved != otherMember.IsRemoved && !member.IsSameField(otherMember))
                return DescribeReuse(localNode, member, otherMember);

            // Different programs name the fields of a message as they like, and the fields of a key cannot be replaced, because it cannot grow.
            if (pair.Use == LayoutUse.Value && !member.IsRemoved && !member.IsSameField(otherMember))
            {
                return $"{localNode.Name}.{member.Name} has the position of {otherMember.Name} in the other release, and would get its values. If it is the same "
                    + $"member, add [FormerName(\"{otherMember.Name}\")] to it. Otherwise keep {otherMember.Name} and add {member.Name} at the end, {MigrationAdvice}";
            }

            var mayReadDefault = (member.MayBeAbsent || otherMember.MayBeAbsent) && pair is { Use: LayoutUse.Value, IsOutermost: true };
            if (mayReadDefault && !HaveSameDefault(member, otherMember))
            {
                return $"The default of {localNode.Name}.{member.Name} differs between the releases, or a required member follows it. Values that "
                    + $"were written without this member would change their meaning. Restore the default, {MigrationAdvice}";
            }

            EnqueueOnce(new TypePair(member.Type, otherMember.Type, pair.Use, IsOutermost: false, pair.IsFixed, $"{localNode.Name}.{member.Name}"));
        }

        return null;
    }

    private static bool HaveSameDefault(LayoutMember member, LayoutMember otherMember) =>
        member.Default is not null && otherMember.Default is not null && member.Default.AsSpan().SequenceEqual(otherMember.Default);

    // Checks the trailing fields that only one release has.
    private static string? CheckExtraFields(TypePair pair, LayoutNode localNode, LayoutNode otherNode)
    {
        if (localNode.Members.Length == otherNode.Members.Length)
            return null;
        var commonCount = Math.Min(localNode.Members.Length, otherNode.Members.Length);
        var isExtraLocal = localNode.Members.Length > commonCount;
        var extraMembers = (isExtraLocal ? localNode : otherNode).Members[commonCount..];
        if (pair.Use == LayoutUse.Key)
            return $"{DescribeExtra(extraMembers[0])} {KeyAdvice}";
        if (!pair.IsOutermost)
        {
            return $"{DescribeExtra(extraMembers[0])} {localNode.Name} is nested in {pair.Path}, and only the outermost record can gain or lose members. "
                + $"Restore {localNode.Name} and append the member to the outermost record, {MigrationAdvice}";
        }

        if (pair.Use == LayoutUse.Message && !isExtraLocal)
            return null; // the receiver ignores the sender's trailing fields

        // Every extra field needs a default. Default is null for a required field and for all fields before it, so report the last null.
        if (extraMembers.LastOrDefault(static member => member.Default is null) is not { } requiredMember)
            return null;
        return $"{DescribeExtra(requiredMember)} It is neither nullable nor has a constant default, "
            + "so the release that has it could not read the other's values. "
            + (isExtraLocal ? $"Make it nullable or give it a constant default, {MigrationAdvice}" : $"Keep the member, {MigrationAdvice}");

        string DescribeExtra(LayoutMember member) => $"{localNode.Name}.{member.Name} exists only in {(isExtraLocal ? "this" : "the other")} release.";
    }

    private static string DescribeMove(LayoutNode localNode, LayoutNode otherNode, int localIndex, int otherIndex)
    {
        var cause = "";
        if (localIndex < otherIndex && !localNode.Members.Any(member => member.Name == otherNode.Members[localIndex].Name))
            cause = $", which has {otherNode.Members[localIndex].Name} before it";
        else if (localIndex > otherIndex && !otherNode.Members.Any(member => member.Name == localNode.Members[otherIndex].Name))
            cause = $", which lacks {localNode.Members[otherIndex].Name}";
        var path = $"{localNode.Name}.{localNode.Members[localIndex].Name}";
        return FormattableString.Invariant($"{path} is member {localIndex + 1} in this release and member {otherIndex + 1} in the other{cause}. ")
            + $"Members are encoded by position, so values would be misread. Restore the order and add members only at the end, {MigrationAdvice}";
    }

    private static string DescribeReuse(LayoutNode localNode, LayoutMember member, LayoutMember otherMember)
    {
        var (removedMember, addedMember) = member.IsRemoved ? (member, otherMember) : (otherMember, member);
        return $"{localNode.Name}.{addedMember.Name} takes the place of {removedMember.Name}, which was removed but may still be stored, and would get its values. "
            + $"Declare {removedMember.Name} again and add {addedMember.Name} after it, {MigrationAdvice}";
    }

    // Compares enums or unions, whose members are encoded by number (tag). A name must keep its tag, and a removed tag must not be reused.
    private string? CompareTagged(TypePair pair, LayoutNode localNode, LayoutNode otherNode)
    {
        var otherByTag = otherNode.Members.ToLookup(static member => member.Tag);
        var otherNamesAndTags = otherNode.Members.Select(static member => (member.Name, member.Tag)).ToHashSet();
        var otherTagsByName = otherNode.Members.DistinctBy(static member => member.Name, StringComparer.Ordinal)
            .ToDictionary(static m => m.Name, static m => m.Tag, StringComparer.Ordinal);

        // Several enum names can share a tag. A tag counts as unchanged if any of its names is the same in both releases.
        var unchangedMembers = localNode.Members.Where(member => otherNamesAndTags.Contains((member.Name, member.Tag))).ToList();
        var unchangedNames = unchangedMembers.Select(static m => m.Name).ToHashSet(StringComparer.Ordinal);
        var unchangedTags = unchangedMembers.Select(static m => m.Tag).ToHashSet();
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
            if (!unchangedTags.Contains(member.Tag) && pair.Use == LayoutUse.Key && (member.MayBeAbsent || otherMember.MayBeAbsent))
            {
                return $"{localNode.Name}.{member.Name} has the number {LayoutText.FormatTag(member.Tag)}, which the other release has added as {otherMember.Name}, "
                    + $"so their keys would be confused. Give {member.Name} an unused number. To rename an enum member, declare both names for one release.";
            }

            if (localNode.Kind == NodeKind.Union)
                EnqueueOnce(pair with { LocalType = member.Type, OtherType = otherMember.Type });
        }

        return pair.IsFixed ? FindUnmatchedKeyTag(localNode, otherNode) : null;
    }

    // An enum or union in a fixed key may neither gain nor lose a tag.
    private static string? FindUnmatchedKeyTag(LayoutNode localNode, LayoutNode otherNode)
    {
        var otherTags = otherNode.Members.Select(static member => member.Tag).ToHashSet();
        var localTags = localNode.Members.Select(static member => member.Tag).ToHashSet();
        if (localNode.Members.FirstOrDefault(member => !otherTags.Contains(member.Tag)) is { } addedMember)
            return $"{localNode.Name}.{addedMember.Name} exists only in this release. {FixedKeyAdvice}";
        if (otherNode.Members.FirstOrDefault(member => !localTags.Contains(member.Tag)) is { } removedMember)
            return $"{localNode.Name}.{removedMember.Name} exists only in the other release. {FixedKeyAdvice}";
        return null;
    }

    /// <summary>Two corresponding types to compare, as a node index in each layout. Path names their location, such as "Order.Lines".</summary>
    private readonly record struct TypePair(int LocalType, int OtherType, LayoutUse Use, bool IsOutermost, bool IsFixed, string Path);
}
