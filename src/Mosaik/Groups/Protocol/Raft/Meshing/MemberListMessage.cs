using System.Diagnostics.CodeAnalysis;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Meshing;

/// <summary>The leader's member list, or a change of that list (docs/protocol/groups.md#members-without-a-vote).</summary>
/// <param name="Term">The leader's term.</param>
/// <param name="IsComplete">Whether the message replaces the list.</param>
/// <param name="Added">The members that are new or have changed.</param>
/// <param name="Removed">The members whose bonds with the leader have closed.</param>
internal sealed record MemberListMessage(Term Term, bool IsComplete, List<ListedMember> Added, List<PeerId> Removed)
{
    /// <summary>The limit for the length of the list. Any further members keep the full mesh.</summary>
    public const int MaxMembers = 4096;

    /// <summary>Reads the body of a message, and ignores trailing bytes.</summary>
    public static bool TryRead(ReadOnlySpan<byte> body, [NotNullWhen(true)] out MemberListMessage? message)
    {
        message = null;
        var reader = new PostcardReader(body);
        if (!Term.TryRead(ref reader, out var term) || !RaftWire.IsInRange(term) || !reader.TryReadBool(out var isComplete) || !TryReadCount(ref reader, out var count))
            return false;
        List<ListedMember> added = new(count);
        while (added.Count < count)
        {
            if (!reader.TryReadRaw(PeerId.Length, out var peer) || !reader.TryReadBool(out var canVote) || !reader.TryReadUInt64(out var release))
                return false;
            added.Add(new(PeerId.FromRawUnchecked(peer), canVote, release)); // the id is only compared, never used as a public key
        }

        if (!TryReadCount(ref reader, out count))
            return false;
        List<PeerId> removed = new(count);
        while (removed.Count < count)
        {
            if (!reader.TryReadRaw(PeerId.Length, out var peer))
                return false;
            removed.Add(PeerId.FromRawUnchecked(peer));
        }

        message = new(term, isComplete, added, removed);
        return true;
    }

    public byte[] Encode()
    {
        var writer = new PostcardWriter([]);
        Term.Write(ref writer);
        writer.WriteBool(IsComplete);
        writer.WriteCount(Added.Count);
        foreach (var member in Added)
        {
            writer.WriteRaw(member.Peer.AsSpan());
            writer.WriteBool(member.CanVote);
            writer.WriteUInt64(member.Release);
        }

        writer.WriteCount(Removed.Count);
        foreach (var peer in Removed)
            writer.WriteRaw(peer.AsSpan());
        return writer.ToArrayAndDispose();
    }

    private static bool TryReadCount(ref PostcardReader reader, out int count) => reader.TryReadCount(PeerId.Length, out count) && count <= MaxMembers;
}
