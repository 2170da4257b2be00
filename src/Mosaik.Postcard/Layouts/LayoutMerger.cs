using System.Collections.Immutable;

namespace Mosaik.Postcard.Layouts;

/// <summary>
/// Merges the compatible schemas (layouts) of two application releases, so that the result describes the stored values of both.
/// </summary>
/// <remarks>
/// A layout is a graph with one node per type. A node has members, such as fields or enum values, and a member's Type is the index of a
/// node. A member that exists only in the other layout is added and marked IsRemoved. A record field that is missing from either layout
/// is marked MayBeAbsent. So is such an enum member or union case of a key, which tells two additions with one number from a rename.
/// </remarks>
/// <param name="localLayout">This release's layout, which supplies the names and integer widths.</param>
/// <param name="otherLayout">
/// The other release's layout. It must have passed <see cref="LayoutCompatibilityChecker"/>, whose complexity limit also bounds the cost of the merge.
/// </param>
internal sealed class LayoutMerger(Layout localLayout, Layout otherLayout)
{
    private const int None = LayoutMember.NoType;

    // Entry i holds the indexes of the two nodes that merged node i is built from, or None for a layout that lacks the type. Entry 0
    // pairs the two root nodes.
    private readonly List<(int Local, int Other)> _sourcePairs = [(0, 0)];
    private readonly Dictionary<(int, int), int> _mergedIndexByPair = [];

    private readonly HashSet<LayoutNode> _keyNodes = new(ReferenceEqualityComparer.Instance);

    public Layout Run()
    {
        FindKeyNodes();
        var nodes = ImmutableArray.CreateBuilder<LayoutNode>();
        // _sourcePairs grows during the loop, because building a node appends the pairs of its members' types.
        while (nodes.Count < _sourcePairs.Count)
        {
            var (localType, otherType) = _sourcePairs[nodes.Count];
            if (otherType == None)
                nodes.Add(Copy(localLayout.Nodes[localType], isLocal: true));
            else if (localType == None)
                nodes.Add(Copy(otherLayout.Nodes[otherType], isLocal: false));
            else
                nodes.Add(Merge(localLayout.Nodes[localType], otherLayout.Nodes[otherType]));
        }

        return new Layout(nodes.ToImmutable());
    }

    private void FindKeyNodes()
    {
        var pending = new Stack<LayoutMember>(localLayout.Roles.Where(static role => (LayoutUse)role.Tag == LayoutUse.Key));
        while (pending.TryPop(out var member))
        {
            if (member.Type == None || !_keyNodes.Add(localLayout.Nodes[member.Type]))
                continue;
            foreach (var child in localLayout.Nodes[member.Type].Members)
                pending.Push(child);
        }
    }

    private int GetOrAddNodeIndex(int localType, int otherType)
    {
        // A type without members needs no merging, so all its uses share one node.
        var isInBothLayouts = localType != None && otherType != None;
        if (isInBothLayouts && localLayout.Nodes[localType].Members.IsEmpty && otherLayout.Nodes[otherType].Members.IsEmpty)
            otherType = None;
        if (localType == None && otherType == None)
            return None;
        if (_mergedIndexByPair.TryAdd((localType, otherType), _sourcePairs.Count))
            _sourcePairs.Add((localType, otherType));
        return _mergedIndexByPair[(localType, otherType)];
    }

    private LayoutMember Copy(LayoutMember member, bool isLocal) =>
        member with { Type = isLocal ? GetOrAddNodeIndex(member.Type, None) : GetOrAddNodeIndex(None, member.Type) };

    private LayoutNode Copy(LayoutNode node, bool isLocal) => node with { Members = [.. node.Members.Select(member => Copy(member, isLocal))] };

    private LayoutNode Merge(LayoutNode localNode, LayoutNode otherNode)
    {
        if (localNode.Kind != otherNode.Kind && !(localNode.IsEnum && otherNode.IsEnum))
            return Copy(localNode, isLocal: true); // only message types can differ in kind; messages are never stored, so no merge is needed
        var tracksAbsence = localNode.Kind == NodeKind.Record || _keyNodes.Contains(localNode);
        var otherMembersByKey = Enumerable.Range(0, otherNode.Members.Length).ToLookup(i => GetMemberKey(otherNode, i), i => otherNode.Members[i]);
        var localKeys = Enumerable.Range(0, localNode.Members.Length).Select(i => GetMemberKey(localNode, i)).ToHashSet();

        var members = new List<LayoutMember>();
        foreach (var (position, member) in localNode.Members.Index())
        {
            if (otherMembersByKey[GetMemberKey(localNode, position)].FirstOrDefault() is { } other)
                members.Add(member with { Type = GetOrAddNodeIndex(member.Type, other.Type), MayBeAbsent = member.MayBeAbsent || other.MayBeAbsent });
            else
                members.Add(Copy(member, isLocal: true) with { MayBeAbsent = tracksAbsence });
        }

        var removedMembers = otherMembersByKey.Where(group => !localKeys.Contains(group.Key)).SelectMany(static group => group);
        foreach (var member in removedMembers)
            members.Add(Copy(member, isLocal: false) with { MayBeAbsent = tracksAbsence, IsRemoved = true });
        return localNode with { Members = [.. members] };
    }

    /// <summary>Returns the key that identifies a member across releases.</summary>
    private static (ulong Number, string Name) GetMemberKey(LayoutNode node, int position) => node switch
    {
        { Kind: NodeKind.Roles } => (0UL, node.Members[position].Name), // a named top-level type, such as "key"
        { IsTagged: true } => (node.Members[position].Tag, ""), // an enum member or union case
        _ => ((ulong)position, ""),
    };
}
