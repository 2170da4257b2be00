using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Watching;

/// <summary>The part of a member's published status against which the change feed checks a reader's position.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct FeedView
{
    public bool RequiresQuorum { get; init; }

    public bool IsOnline { get; init; }

    public bool IsLeader { get; init; }

    public Term Term { get; init; }

    public LogCursor Applied { get; init; }

    public LogIndex LastLogIndex { get; init; }

    /// <summary>Identifies the bootstrap: the origin of the history, or the lineage in Available mode. It is 0 if it is unknown.</summary>
    public ulong BootstrapId { get; init; }

    /// <summary>Identifies the last bootstrap, restore or recovery. It is 0 if it is unknown, and in Available mode.</summary>
    public ulong HistoryId { get; init; }

    public static FeedView Create(in RaftStatus status, UniqueId? lineage, bool requiresQuorum) => new()
    {
        RequiresQuorum = requiresQuorum,
        IsOnline = status.IsOnline,
        IsLeader = status.IsLeader,
        Term = status.Term,
        Applied = status.Committed,
        LastLogIndex = status.LastLogEntry.Index,
        BootstrapId = Shorten(requiresQuorum ? status.History?.Origin : lineage),
        HistoryId = Shorten(status.History?.Id),
    };

    /// <summary>Returns the id that makes a term unique among all logs that the group has had.</summary>
    /// <remarks>
    /// In Available mode, only term 1 is ambiguous. With a quorum, a restore or recovery skips 2^20 terms, so all lower terms belong to
    /// the bootstrap. Higher terms are ambiguous, because two restores of one backup use the same terms.
    /// </remarks>
    public ulong GetLogId(Term term)
    {
        if (!RequiresQuorum)
            return term == Term.One ? BootstrapId : 0;
        return term < RaftCore.GetRecoveryTerm(Term.Zero) ? BootstrapId : HistoryId;
    }

    private static ulong Shorten(UniqueId? id) => id is { } value ? BinaryPrimitives.ReadUInt64LittleEndian(value.AsSpan()) : 0;
}
