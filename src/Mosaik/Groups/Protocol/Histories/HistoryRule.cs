namespace Mosaik.Groups.Protocol.Histories;

/// <summary>Decides how the logs of two members relate (docs/protocol/histories.md#comparing-claims). Both members reach mirrored results.</summary>
internal static class HistoryRule
{
    public static HistoryRelation Compare(HistoryClaim own, GroupMember self, HistoryClaim other, GroupMember peer)
    {
        if (!own.IsEstablished)
            return CanJoin(own, self, other) ? HistoryRelation.Compatible : HistoryRelation.Unused;
        if (!other.IsEstablished)
            return CanJoin(other, peer, own) ? HistoryRelation.Compatible : HistoryRelation.Prevails;
        if (own.Id == other.Id)
            return own.History is null ? HistoryRelation.Compatible : HistoryRelation.Same;

        // An incarnation is random and belongs to one log, so a common voter proves a common history.
        var sharesVoter = own.Voters.Intersect(other.Voters).Any();
        var isOlder = own.History is null || (other.History is { } rival && own.History.IsOlderThan(rival));
        var (wins, loses) = (Supersedes(own, other, sharesVoter), Supersedes(other, own, sharesVoter));
        if (wins || loses)
            return (wins == loses ? isOlder : wins) ? HistoryRelation.Prevails : HistoryRelation.Superseded;
        if (sharesVoter && (PredatesIds(own) || PredatesIds(other)))
            return HistoryRelation.Same;

        // A member that was absent while its group got an id cannot prove that it belongs to the group, and must still be able to return.
        if (PredatesIds(own) && PredatesIds(other) && (own.History is null || other.History is null))
            return HistoryRelation.Compatible;
        if (own.HasWrites && other.HasWrites)
            return isOlder ? HistoryRelation.Older : HistoryRelation.Younger;

        // If neither history has writes, a forgotten disk must not displace a group that works.
        var prevails = own.HasWrites != other.HasWrites ? own.HasWrites : own.HasQuorum != other.HasQuorum ? own.HasQuorum : isOlder;
        return prevails ? HistoryRelation.Prevails : HistoryRelation.Unused;
    }

    private static bool PredatesIds(HistoryClaim claim) => claim.History is null or { IsAssigned: true };

    // A voter whose bootstrap entry has lost an ordinary race cannot be elected, and Raft replaces that entry.
    // The origin of a group that predates ids is not a hash, so it proves nothing against a log with writes.
    private static bool CanJoin(HistoryClaim joining, GroupMember member, HistoryClaim group) =>
        joining.Candidate is not { } candidate || group.History is null || candidate == group.History.Origin
        || (joining.HasWrites && group.History.CreatedAt == 0)
        || (group.Voters.Contains(member) && (joining.LastTerm < group.LastTerm || PredatesIds(group)));

    private static bool Supersedes(HistoryClaim one, HistoryClaim other, bool sharesVoter)
    {
        if (one.History is not { } history)
            return false;

        // A restore that is started beside a healthy cluster, for example as a rehearsal, must not roll that cluster back.
        if (history.IsUnconfirmedRestore && (history.FencedBy == other.Id || (other.ServingSince > 0 && other.ServingSince < history.StartedAt)))
            return false;

        // A predecessor that had no id, or has lost it in a rollback, is recognized by its term, which a recovery leaves far behind.
        var isBeforeRecovery = (history.CreatedAt == 0 || sharesVoter) && other.LastTerm < history.RecoveryTerm;
        var supersedesUnnamed = history.Superseded.Contains(GroupHistory.Unnamed);
        return other.History is null
            ? isBeforeRecovery || (supersedesUnnamed && !sharesVoter && history.RecoveryTerm.IsZero)
            : history.Superseded.Contains(other.Id) || ((supersedesUnnamed || sharesVoter) && isBeforeRecovery && other.History.IsAssigned);
    }
}

/// <summary>How the local history relates to that of a peer. Raft connects the two members only in the first two cases.</summary>
internal enum HistoryRelation
{
    /// <summary>One of the members has no history yet, or nothing shows that the histories differ.</summary>
    Compatible,

    /// <summary>The members have the same history.</summary>
    Same,

    /// <summary>The peer has to yield.</summary>
    Prevails,

    /// <summary>The local member has to yield, because the peer's history has replaced its own.</summary>
    Superseded,

    /// <summary>The local member has to yield, because its history has no writes.</summary>
    Unused,

    /// <summary>Both histories have writes, and the local one keeps serving.</summary>
    Older,

    /// <summary>Both histories have writes, and the local one is fenced.</summary>
    Younger,
}
