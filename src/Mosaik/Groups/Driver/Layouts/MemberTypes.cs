using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Layouts;

/// <summary>
/// The members that cannot read all commands or queries of this release. It has at most one entry for each bond and voter. The group's loop
/// writes it, and any thread reads it.
/// </summary>
internal sealed class MemberTypes
{
    private volatile Member[] _members = [];

    /// <summary>Whether some member cannot read all commands.</summary>
    public bool HasGaps => Array.Exists(_members, static member => member.Gap is not null);

    /// <summary>The members that have an entry.</summary>
    public PeerId[] Peers => _members is [_, ..] members ? Array.ConvertAll(members, static member => member.Peer) : [];

    /// <summary>Replaces the entry of a member, or removes it if both are null.</summary>
    public void Set(PeerId peer, LayoutGap? gap, string? queryConflict)
    {
        var others = Array.FindAll(_members, member => member.Peer != peer);
        _members = gap is null && queryConflict is null ? others : [.. others, new Member(peer, gap, queryConflict)];
    }

    /// <summary>Names a member and the part of an encoded command that it does not know; null if all members can read the command.</summary>
    public string? FindUnknown(ReadOnlySpan<byte> command)
    {
        foreach (var member in _members)
        {
            if (member.Gap?.FindIn(command) is { } unknown)
                return $"{member.Peer:N} does not know {unknown}";
        }

        return null;
    }

    /// <summary>Why a member cannot answer this node's queries; null if it can.</summary>
    public string? FindQueryConflict(PeerId leader)
    {
        foreach (var member in _members)
        {
            if (member.Peer == leader)
                return member.QueryConflict;
        }

        return null;
    }

    private sealed record Member(PeerId Peer, LayoutGap? Gap, string? QueryConflict);
}
