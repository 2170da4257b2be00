using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Layouts;

/// <summary>
/// Tracks the group members whose commands or queries differ from those of this node. During a rolling update, for example, an older
/// release may not know a new kind of command. There is at most one entry per connected member or voter. Only the group's event loop writes
/// to this class; any thread may read it.
/// </summary>
internal sealed class MemberTypeCompatibility
{
    private volatile Member[] _members = [];

    /// <summary>Whether some member may be unable to read a command.</summary>
    public bool HasUndecodableCommands => Array.Exists(_members, static member => member.Postcard is not null || member.Json is not null);

    /// <summary>Whether some member may send a command with a part that this node skips.</summary>
    public bool HasOtherWriters => Array.Exists(_members, static member => member.HasOtherFields || member.Json is not null);

    public ReadOnlySpan<Member> All => _members;

    /// <summary>Replaces the entry of a member. A member without differences needs no entry.</summary>
    public void Set(Member member)
    {
        var others = Array.FindAll(_members, other => other.Peer != member.Peer);
        _members = member is { Postcard: null, Json: null, QueryConflict: null, PostcardQueries: null, JsonQueries: null, HasOtherFields: false, MayHaveOtherQueries: false }
            ? others
            : [.. others, member];
    }

    public void Remove(PeerId peer) => _members = Array.FindAll(_members, member => member.Peer != peer);

    public Member? Find(PeerId peer)
    {
        foreach (var member in _members)
        {
            if (member.Peer == peer)
                return member;
        }

        return null;
    }

    /// <summary>
    /// Returns a member and the part of a command that this member does not know, or null if all members know the whole command. A member
    /// that would stop at the part takes precedence over a member that would skip it.
    /// </summary>
    /// <param name="command">A command without headers. This release must have encoded a postcard command.</param>
    /// <param name="onlyConnected">Whether to ignore absent voters, which is possible only on the loop.</param>
    public (PeerId Peer, UnknownPart Part)? FindUnknownPart(ReadOnlySpan<byte> command, bool onlyConnected = false)
    {
        (PeerId, UnknownPart)? skipped = null;
        (JsonDifference? Difference, UnknownPart? Part) last = default; // most members of a large group run the same release
        foreach (var member in _members)
        {
            if (onlyConnected && !member.IsConnected)
                continue;
            if (member.Postcard?.FindUnknownPart(command) is { } name)
                return (member.Peer, new(name, IsUnreadable: true));
            if (member.Json is not { } json)
                continue;
            if (!json.HasSameReader(last.Difference))
                last = (json, json.FindUnknownPart(command));
            if (last.Part is not { } part)
                continue;
            if (part.IsUnreadable || member.RefusesSkippedValues)
                return (member.Peer, part with { IsUnreadable = true });
            skipped ??= (member.Peer, part);
        }

        return skipped;
    }

    /// <summary>Returns the reason why the leader cannot answer this node's queries, or null if the query types are compatible.</summary>
    public string? FindQueryConflict(PeerId leader) => Find(leader)?.QueryConflict;

    /// <summary>Returns the part of an encoded query that the leader's release does not know, or null.</summary>
    public string? FindUnknownQueryPart(PeerId leader, ReadOnlySpan<byte> query) => Find(leader) switch
    {
        { MayHaveOtherQueries: true } => "how to announce its query type",
        var member => member?.PostcardQueries?.FindUnknownPart(query) ?? member?.JsonQueries?.FindUnknownPart(query)?.Name,
    };

    /// <summary>What one member has announced in its last handshake.</summary>
    /// <param name="peer">The member.</param>
    /// <param name="processStart">The start time of the member's process.</param>
    internal sealed class Member(PeerId peer, long processStart)
    {
        public PeerId Peer => peer;

        public long ProcessStart => processStart;

        /// <summary>The parts of postcard commands that the member cannot read, or null.</summary>
        public LayoutDifference? Postcard { get; init; }

        /// <summary>The difference from the member's JSON commands, or null if the schemas are equal or unknown.</summary>
        public JsonDifference? Json { get; init; }

        /// <summary>Whether the member's postcard commands have other fields than those of this node.</summary>
        public bool HasOtherFields { get; init; }

        /// <summary>Whether the member stops at a value that it would have to skip.</summary>
        public bool RefusesSkippedValues { get; init; }

        /// <summary>Why the member cannot answer this node's queries, or null.</summary>
        public string? QueryConflict { get; init; }

        /// <summary>The parts of postcard queries that the member does not know, or null.</summary>
        public LayoutDifference? PostcardQueries { get; init; }

        /// <summary>The difference from the member's JSON queries, or null if the schemas are equal or unknown.</summary>
        public JsonDifference? JsonQueries { get; init; }

        /// <inheritdoc cref="Protocol.Layouts.GroupLayouts.MayHaveOtherQueries"/>
        public bool MayHaveOtherQueries { get; init; }

        public bool IsConnected { get; set; } = true;

        /// <summary>Whether the member has said that it leaves, which a member whose group fails does not.</summary>
        public bool HasDeparted { get; set; }
    }
}
