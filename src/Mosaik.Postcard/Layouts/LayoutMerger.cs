using System.Collections.Immutable;

namespace Mosaik.Postcard.Layouts;

/// <summary>
/// Merges the compatible schemas (layouts) of two application releases, so that the result describes the stored values of both. A member
/// that exists only in the other layout is added and marked IsRemoved. A record field that is missing from either layout is marked
/// MayBeAbsent.
/// </summary>
/// <param name="localLayout">This release's layout, which supplies the names and integer widths.</param>
/// <param name="otherLayout">
/// The other release's layout. It must have passed <see cref="LayoutCompatibilityChecker"/>, whose complexity limit also bounds the cost of the merge.
/// </param>
internal sealed class LayoutMerger(Layout localLayout, Layout otherLayout)
{
    private const int None = LayoutMember.NoType;

    private readonly List<(int Local, int Other)> _sourcePairs = [(0, 0)];
    private readonly Dictionary<(int, int), int> _mergedIndexByPair = [];

    public Layout Run()
    {
        var nodes = ImmutableArray.CreateBuilder<LayoutNode>();
        // Merged node i is built from pair i of source node indexes. Building a node appends the pairs of its members' types.
        while (nodes.Count < _sourcePairs.Count)
        {
            var (localType, otherType) = _sourcePairs[nodes.Count];
            nodes.Add(otherType == None ? Copy(localLayout.Nodes[localType], isLocal: true)
                : localType == None ? Copy(otherLayout.Nodes[otherType], isLocal: false)
                : Merge(localLayout.Nodes[localType], otherLayout.Nodes[otherType]));
        }

        return new Layout(nodes.ToImmutable());
    }

    private int GetOrAddNodeIndex(int localType, int otherType)
    {
        // A type without members needs no merging, so all its uses share one node.
        if (localType != None && otherType != None && localLayout.Nodes[localType].Members.IsEmpty && otherLayout.Nodes[otherType].Members.IsEmpty)
            otherType = None;
        if (localType == None && otherType == None)
            return None;
        if (_mergedIndexByPair.TryAdd((localType, otherType), _sourcePairs.Count))
            _sourcePairs.Add((localType, otherType));
        return _mergedIndexByPair[(localType, otherType)];
    }

    private LayoutMember Copy(LayoutMember member, bool isLocal) => member with { Type = isLocal ? GetOrAddNodeIndex(member.Type, None) : GetOrAddNodeIndex(None, member.Type) };

    private LayoutNode Copy(LayoutNode node, bool isLocal) => node with { Members = [.. node.Members.Select(member => Copy(member, isLocal))] };

    private LayoutNode Merge(LayoutNode localType, LayoutNode otherType)
    {
        if (localType.Kind != otherType.Kind && !(localType.IsEnum && otherType.IsEnum))
            return Copy(localType, isLocal: true); // only message types can differ in kind; messages are never stored, so no merge is needed
        var otherMembersByKey = otherType.Members.Select((member, i) => (Key: GetMemberKey(otherType, member, i), member)).ToLookup(static x => x.Key, static x => x.member);
        var keys = localType.Members.Select((member, i) => GetMemberKey(localType, member, i)).ToList();
        var members = localType.Members.Select((member, i) => otherMembersByKey[keys[i]].FirstOrDefault() is { } counterpart
            ? member with { Type = GetOrAddNodeIndex(member.Type, counterpart.Type), MayBeAbsent = member.MayBeAbsent || counterpart.MayBeAbsent }
            : Copy(member, isLocal: true) with { MayBeAbsent = localType.Kind == NodeKind.Record });
        var localKeys = keys.ToHashSet();
        var removedMembers = otherMembersByKey.Where(group => !localKeys.Contains(group.Key)).SelectMany(static group => group)
            .Select(member => Copy(member, isLocal: false) with { MayBeAbsent = localType.Kind == NodeKind.Record, IsRemoved = true });
        return localType with { Members = [.. members, .. removedMembers] };
    }

    /// <summary>
    /// Returns the key that identifies a member across releases: the name of a role (a top-level type), the tag of an enum member or union
    /// case, and otherwise the position.
    /// </summary>
    private static (ulong Number, string Role) GetMemberKey(LayoutNode node, LayoutMember member, int position) =>
        node.Kind == NodeKind.Roles ? (0, member.Name) : (node.IsTagged ? member.Tag : (ulong)position, "");
}
