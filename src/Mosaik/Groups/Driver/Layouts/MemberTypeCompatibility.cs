using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Layouts;

/// <summary>
/// Tracks the group members that cannot decode all of this node's commands or queries. During a rolling update, for example, an older
/// release may not know a new kind of command. There is at most one entry per connected member or voter. Only the group's event loop writes
/// to this class; any thread may read it.
/// </summary>
internal sealed class MemberTypeCompatibility
{
    private volatile Member[] _members = [];

    /// <summary>Whether some member cannot read all commands.</summary>
    public bool HasUndecodableCommands => Array.Exists(_members, static member => member.UndecodableParts is not null);

    public PeerId[] Peers => _members is [_, ..] members ? Array.ConvertAll(members, static member => member.Peer) : [];

    /// <summary>
    /// Records which parts of the command type a member cannot decode (<paramref name="undecodableParts"/>) and why it cannot answer queries
    /// (<paramref name="queryConflict"/>). Removes the member if both arguments are null.
    /// </summary>
    public void Set(PeerId peer, LayoutDifference? undecodableParts, string? queryConflict)
    {
        var others = Array.FindAll(_members, member => member.Peer != peer);
        _members = undecodableParts is null && queryConflict is null ? others : [.. others, new Member(peer, undecodableParts, queryConflict)];
    }

    /// <summary>
    /// Checks whether all members can decode a command. Returns null if they can, or otherwise a message that names a member and the part
    /// of the command that this member cannot decode.
    /// </summary>
    public string? FindDecodingProblem(ReadOnlySpan<byte> command)
    {
        foreach (var member in _members)
        {
            if (member.UndecodableParts?.FindUnknownPart(command) is { } unknownPart)
                return $"{member.Peer:N} does not know {unknownPart}";
        }

        return null;
    }

    /// <summary>Returns the reason why the leader cannot answer this node's queries, or null if the query types are compatible.</summary>
    public string? FindQueryConflict(PeerId leader)
    {
        foreach (var member in _members)
        {
            if (member.Peer == leader)
                return member.QueryConflict;
        }

        return null;
    }

    private sealed record Member(PeerId Peer, LayoutDifference? UndecodableParts, string? QueryConflict);
}
