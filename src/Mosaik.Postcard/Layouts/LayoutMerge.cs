using System.Collections.Immutable;

namespace Mosaik.Postcard.Layouts;

/// <summary>
/// Merges the compatible schemas (layouts) of two application releases, so that the result describes the stored values of both. A member
/// that exists only in the other layout is added and marked IsRemoved. A record field that is missing from either layout is marked
/// MayBeAbsent.
/// </summary>
/// <param name="own">This release's layout, which supplies the names and integer widths.</param>
/// <param name="other">
/// The other release's layout. It must have passed <see cref="LayoutCheck"/>, whose complexity limit also bounds the cost of the merge.
/// </param>
internal sealed class LayoutMerge(Layout own, Layout other)
{
    private const int None = LayoutMember.NoType;

    private readonly List<(int Local, int Other)> _pairs = [(0, 0)];
    private readonly Dictionary<(int, int), int> _indexes = [];

    public Layout Run()
    {
        var nodes = ImmutableArray.CreateBuilder<LayoutNode>();
        while (nodes.Count < _pairs.Count)
        {
            var (mine, theirs) = _pairs[nodes.Count];
            nodes.Add(theirs == None ? Copy(own.Nodes[mine], isOwn: true)
                : mine == None ? Copy(other.Nodes[theirs], isOwn: false)
                : Merge(own.Nodes[mine], other.Nodes[theirs]));
        }

        return new Layout(nodes.ToImmutable());
    }

    private int IndexOf(int mine, int theirs)
    {
        // A type without members needs no merging, so all its uses share one node.
        if (mine != None && theirs != None && own.Nodes[mine].Members.IsEmpty && other.Nodes[theirs].Members.IsEmpty)
            theirs = None;
        if (mine == None && theirs == None)
            return None;
        if (_indexes.TryAdd((mine, theirs), _pairs.Count))
            _pairs.Add((mine, theirs));
        return _indexes[(mine, theirs)];
    }

    private LayoutMember Copy(LayoutMember member, bool isOwn) => member with { Type = isOwn ? IndexOf(member.Type, None) : IndexOf(None, member.Type) };

    private LayoutNode Copy(LayoutNode node, bool isOwn) => node with { Members = [.. node.Members.Select(member => Copy(member, isOwn))] };

    private LayoutNode Merge(LayoutNode mine, LayoutNode theirs)
    {
        if (mine.Kind != theirs.Kind && !(mine.IsEnum && theirs.IsEnum))
            return Copy(mine, isOwn: true); // only message types can differ in kind; messages are never stored, so no merge is needed
        var known = theirs.Members.Select((member, i) => (Key: KeyOf(theirs, member, i), member)).ToLookup(static x => x.Key, static x => x.member);
        var keys = mine.Members.Select((member, i) => KeyOf(mine, member, i)).ToList();
        var members = mine.Members.Select((member, i) => known[keys[i]].FirstOrDefault() is { } same
            ? member with { Type = IndexOf(member.Type, same.Type), MayBeAbsent = member.MayBeAbsent || same.MayBeAbsent }
            : Copy(member, isOwn: true) with { MayBeAbsent = mine.Kind == NodeKind.Record });
        var ownKeys = keys.ToHashSet();
        var removed = known.Where(group => !ownKeys.Contains(group.Key)).SelectMany(static group => group)
            .Select(member => Copy(member, isOwn: false) with { MayBeAbsent = mine.Kind == NodeKind.Record, IsRemoved = true });
        return mine with { Members = [.. members, .. removed] };
    }

    /// <summary>Returns the key that identifies a member across releases.</summary>
    private static (ulong Number, string Role) KeyOf(LayoutNode node, LayoutMember member, int position) =>
        node.Kind == NodeKind.Roles ? (0, member.Name) : (node.IsTagged ? member.Tag : (ulong)position, "");
}
