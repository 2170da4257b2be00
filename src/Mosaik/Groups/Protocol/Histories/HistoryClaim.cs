using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Histories;

/// <summary>
/// A summary of a member's log, which the member sends in the handshake and after every change (docs/protocol/histories.md#claims).
/// Two members share a <i>history</i> if their logs began with the same bootstrap, restore or recovery. Members compare their claims to
/// detect different histories (a split brain), and to decide which history wins.
/// </summary>
/// <param name="History">The identity of the member's history, or null if it has no id yet.</param>
/// <param name="ProvisionalId">
/// The id that the history will get if the member's uncommitted bootstrap entry commits. Null if there is no such entry.
/// </param>
/// <param name="HasWrites">Whether the history may contain application data. A history with writes wins over one without.</param>
/// <param name="IsEmptyWithQuorum">
/// Whether the history has no writes and the member can reach a quorum. It is the tie-break between two histories without writes.
/// </param>
/// <param name="LastTerm">The term of the member's last log entry.</param>
/// <param name="Voters">The member's last committed voter set.</param>
internal sealed record HistoryClaim(
    GroupHistory? History, UniqueId? ProvisionalId, bool HasWrites, bool IsEmptyWithQuorum, Term LastTerm, IReadOnlyList<GroupMember> Voters)
{
    private const int MaxVoters = 64;

    public static HistoryClaim Empty { get; } = new(null, null, HasWrites: false, IsEmptyWithQuorum: false, Term.Zero, []);

    /// <summary>
    /// The time since which the history has continuously had a quorum, in Unix milliseconds; 0 if the member knows of no quorum.
    /// It keeps a test restore of a backup from replacing the original cluster while that cluster is still serving.
    /// </summary>
    public long ServingSince { get; init; }

    /// <summary>Whether the member has joined a history. A group in an old directory has voters, but may have no history id yet.</summary>
    public bool BelongsToHistory => History is not null || Voters.Count > 0;

    public UniqueId Id => History?.Id ?? GroupHistory.NoId;

    /// <summary>
    /// Decodes a claim, or returns null if it is malformed. Trailing bytes are ignored, so that later releases can add fields.
    /// </summary>
    public static HistoryClaim? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes);
        var history = reader.ReadBytes();
        var claim = new HistoryClaim(
            GroupHistory.Decode(history),
            ProvisionalId: reader.ReadBool() ? reader.ReadId() : default(UniqueId?),
            HasWrites: reader.ReadBool(),
            IsEmptyWithQuorum: reader.ReadBool(),
            LastTerm: reader.ReadTerm(),
            reader.ReadList(MaxVoters, static (ref r) => r.Require(GroupMember.TryRead(ref r, out var voter)) ? voter : default, GroupMember.Length))
        {
            ServingSince = (long)reader.ReadUInt64(long.MaxValue),
        };

        // Require also returns false if any read above has failed.
        return reader.Require(history.IsEmpty || claim.History is not null) ? claim : null;
    }

    public byte[] Encode()
    {
        var writer = new PostcardWriter([]);
        writer.WriteBytes(History?.Encode());
        writer.WriteBool(ProvisionalId is not null);
        writer.WriteRaw(ProvisionalId?.ToByteArray());
        writer.WriteBool(HasWrites);
        writer.WriteBool(IsEmptyWithQuorum);
        LastTerm.Write(ref writer);
        writer.WriteCount(Math.Min(Voters.Count, MaxVoters));
        foreach (var voter in Voters.Take(MaxVoters))
            voter.Write(ref writer);
        writer.WriteUInt64((ulong)ServingSince);
        return writer.ToArrayAndDispose();
    }

    public SharedFrame ToFrame() => RaftFrames.Encode(RaftMessageKind.History, Encode());
}
