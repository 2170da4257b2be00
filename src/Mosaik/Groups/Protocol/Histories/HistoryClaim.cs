using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Histories;

/// <summary>
/// A member's description of its log history, which it sends in the handshake and after every change (docs/protocol/histories.md#claims).
/// </summary>
/// <param name="History">The identity of its history; null if it has none yet.</param>
/// <param name="Candidate">The id that its uncommitted bootstrap entry would give the history; null if it has no such entry.</param>
/// <param name="HasWrites">Whether the history has, or may have, a write of the application.</param>
/// <param name="HasQuorum">Whether the member reaches a quorum. It is reported only for a history without writes.</param>
/// <param name="LastTerm">The term of its last log entry.</param>
/// <param name="Voters">Its last committed voter set.</param>
internal sealed record HistoryClaim(
    GroupHistory? History, UniqueId? Candidate, bool HasWrites, bool HasQuorum, Term LastTerm, IReadOnlyList<GroupMember> Voters)
{
    private const int MaxVoters = 64;

    public static HistoryClaim Empty { get; } = new(null, null, HasWrites: false, HasQuorum: false, Term.Zero, []);

    /// <summary>Since when the history has had a quorum, as far as the member knows, in Unix milliseconds; 0 if it has none.</summary>
    public long ServingSince { get; init; }

    /// <summary>Whether the member belongs to a history, which may still lack an id.</summary>
    public bool IsEstablished => History is not null || Voters.Count > 0;

    public UniqueId Id => History?.Id ?? GroupHistory.Unnamed;

    /// <summary>Reads a claim; null if it is malformed. Bytes after the last field are left to later releases.</summary>
    public static HistoryClaim? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes);
        var history = reader.ReadBytes();
        var claim = new HistoryClaim(
            GroupHistory.Decode(history),
            reader.ReadBool() ? reader.ReadId() : default(UniqueId?),
            reader.ReadBool(),
            reader.ReadBool(),
            new Term(reader.ReadUInt64(RaftWire.NumberLimit - 1)),
            reader.ReadList(MaxVoters, static (ref r) => r.Require(GroupMember.TryRead(ref r, out var voter)) ? voter : default, GroupMember.Length))
        {
            ServingSince = (long)reader.ReadUInt64(long.MaxValue),
        };
        return reader.Require(history.IsEmpty || claim.History is not null) ? claim : null;
    }

    public byte[] Encode()
    {
        var writer = new PostcardWriter([]);
        writer.WriteBytes(History?.Encode());
        writer.WriteBool(Candidate is not null);
        writer.WriteRaw(Candidate?.ToByteArray());
        writer.WriteBool(HasWrites);
        writer.WriteBool(HasQuorum);
        LastTerm.Write(ref writer);
        writer.WriteCount(Math.Min(Voters.Count, MaxVoters));
        foreach (var voter in Voters.Take(MaxVoters))
            voter.Write(ref writer);
        writer.WriteUInt64((ulong)ServingSince);
        return writer.Finish();
    }

    public SharedFrame ToFrame()
    {
        var bytes = Encode();
        var frame = SharedFrame.Rent(RaftWire.Overhead + bytes.Length);
        var writer = RaftFrames.Begin(frame, RaftMessageKind.History);
        writer.WriteRaw(bytes);
        return RaftFrames.Seal(frame, ref writer);
    }
}
