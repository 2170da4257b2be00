namespace Mosaik.Groups.Protocol.Histories;

/// <summary>
/// Decides whether two members of a Raft group have related logs, and if not, which log wins (docs/protocol/histories.md#comparing-claims).
/// The rules are symmetric, so both members agree on the outcome.
/// </summary>
/// <remarks>
/// <para>Each bootstrap, restore from a backup, or recovery from a lost quorum starts an independent log with its own id: a <i>history</i>.
/// Raft cannot reconcile two histories, so members first exchange <i>claims</i>, which summarize their history, last term and voter set.</para>
/// <para>A new member belongs to no history yet (<c>BelongsToHistory</c> is false).</para>
/// <para>Old directories have no history ids. A member with such a directory belongs to a history, but its claim's
/// <c>History</c> is null. After an upgrade, the group gives itself a random (<i>retroactive</i>) id.</para>
/// </remarks>
internal static class HistoryRule
{
    public static HistoryRelation Compare(HistoryClaim local, GroupMember self, HistoryClaim other, GroupMember peer)
    {
        if (!local.BelongsToHistory)
            return CanJoin(local, self, other) ? HistoryRelation.Compatible : HistoryRelation.LocalLoses;
        if (!other.BelongsToHistory)
            return CanJoin(other, peer, local) ? HistoryRelation.Compatible : HistoryRelation.LocalWins;
        if (local.Id == other.Id)
            return local.History is null ? HistoryRelation.Compatible : HistoryRelation.Same;
        if (IsAbandonedLoad(local, other))
            return HistoryRelation.LocalSuperseded;
        if (IsAbandonedLoad(other, local))
            return HistoryRelation.LocalWins;

        // Each voter has a random incarnation id that is used with only one log. A voter in both voter sets therefore proves that the logs
        // are related.
        var sharesVoter = local.Voters.Intersect(other.Voters).Any();
        var isOlder = local.History is null || (other.History is { } otherHistory && local.History.IsOlderThan(otherHistory));

        // A history that explicitly replaces the other history wins. If each replaces the other, the older history wins.
        var localSupersedes = Supersedes(local, other, sharesVoter);
        var otherSupersedes = Supersedes(other, local, sharesVoter);
        if (localSupersedes && otherSupersedes)
            return isOlder ? HistoryRelation.LocalWins : HistoryRelation.LocalSuperseded;
        if (localSupersedes || otherSupersedes)
            return localSupersedes ? HistoryRelation.LocalWins : HistoryRelation.LocalSuperseded;
        if (sharesVoter && (HasMissingOrRetroactiveId(local) || HasMissingOrRetroactiveId(other)))
            return HistoryRelation.Same;

        // A member that was offline when its upgraded group got an id cannot prove that it shares the history. Let it rejoin anyway.
        if (HasMissingOrRetroactiveId(local) && HasMissingOrRetroactiveId(other) && (local.History is null || other.History is null))
            return HistoryRelation.Compatible;

        // The histories are unrelated. If both contain application data (HasWrites), neither may be discarded automatically.
        if (local.HasWrites && other.HasWrites)
            return isOlder ? HistoryRelation.LocalIsOlder : HistoryRelation.LocalIsYounger;

        // A history with writes wins. If neither has writes, the history with a quorum wins, so that a node with an old, unused data
        // directory cannot replace a running group. Otherwise the older history wins.
        var localWins = local.HasWrites != other.HasWrites ? local.HasWrites
            : local.IsEmptyWithQuorum != other.IsEmptyWithQuorum ? local.IsEmptyWithQuorum
            : isOlder;
        return localWins ? HistoryRelation.LocalWins : HistoryRelation.LocalLoses;
    }

    // A member was cut off while it loaded a restore point, and the operator has undone or completed that restore without the member.
    // The loaded history has never served a call, whereas the released history may have acknowledged writes.
    private static bool IsAbandonedLoad(HistoryClaim claim, HistoryClaim other) => claim.History?.Hold is { IsUnused: true } hold
        && other.History?.Hold is { } otherHold && otherHold.RestoreId == hold.RestoreId && otherHold.Version > hold.Version;

    private static bool HasMissingOrRetroactiveId(HistoryClaim claim) => claim.History is null or { HasRetroactiveId: true };

    // Whether the group was created without an id. Unlike HasRetroactiveId, this stays true after a recovery has given the group a new id.
    private static bool PredatesHistoryIds(GroupHistory history) => history.CreatedAt == 0;

    // Whether a member without a history may keep its log when it joins. The only obstacle is an uncommitted bootstrap entry whose hash
    // (ProvisionalId) differs from the hash of the group's committed bootstrap entry (Origin).
    private static bool CanJoin(HistoryClaim joining, GroupMember member, HistoryClaim group)
    {
        if (joining.ProvisionalId is not { } provisionalId || group.History is null || provisionalId == group.History.Origin)
            return true;
        if (joining.HasWrites && PredatesHistoryIds(group.History))
            return true; // such a group's origin is random, so the mismatch proves nothing

        // A voter whose entry lost the race to bootstrap this group is harmless: it cannot win an election, and Raft overwrites its entry.
        return group.Voters.Contains(member) && (joining.LastTerm < group.LastTerm || HasMissingOrRetroactiveId(group));
    }

    // Whether the claim's history explicitly replaces the other history, through a restore, a recovery or an operator's decision.
    private static bool Supersedes(HistoryClaim claim, HistoryClaim other, bool sharesVoter)
    {
        if (claim.History is not { } history)
            return false;

        // A restore that no operator has confirmed, such as a test of the backup, must not roll back an original cluster that is still
        // serving. The other history is such a cluster if it has already forced the restored history to stop (FencedBy), or has had a quorum
        // since before the restore (ServingSince, which is 0 without a quorum).
        if (history.IsUnconfirmedRestore
            && (history.FencedBy == other.Id || (other.ServingSince > 0 && other.ServingSince < history.StartedAt)))
            return false;

        // A history normally lists those that it replaces in SupersededIds. That fails if its predecessor never had an id, or if an old
        // directory has lost that id. Compare terms then: a recovery jumps to RecoveryTerm, far above the predecessor's last term.
        var mayBePredecessor = PredatesHistoryIds(history) || sharesVoter;
        var isBeforeRecovery = mayBePredecessor && other.LastTerm < history.RecoveryTerm;
        var supersedesHistoryWithoutId = history.SupersededIds.Contains(GroupHistory.NoId);
        var isKeptByOperator = supersedesHistoryWithoutId && history.RecoveryTerm.IsZero; // without a recovery, only an operator supersedes
        if (other.History is null)
            return isBeforeRecovery || (isKeptByOperator && !sharesVoter);
        if (history.SupersededIds.Contains(other.Id))
            return true;

        // The predecessor may have received a retroactive id that the recovered member never learned.
        return other.History.HasRetroactiveId && isBeforeRecovery && (supersedesHistoryWithoutId || sharesVoter);
    }
}

/// <summary>
/// How the local history relates to a peer's history. The members exchange Raft messages only for <see cref="Compatible"/> and
/// <see cref="Same"/>.
/// </summary>
internal enum HistoryRelation
{
    /// <summary>One of the members has no history yet, or nothing shows that the histories differ.</summary>
    Compatible,

    /// <summary>The members are known to share one history.</summary>
    Same,

    /// <summary>The local history wins, and the peer must discard its log.</summary>
    LocalWins,

    /// <summary>The local member must discard its log, because the peer's history explicitly replaces the local history.</summary>
    LocalSuperseded,

    /// <summary>
    /// The peer's history wins, and the local member must discard its log. That log has no writes, or its bootstrap entry is not known to
    /// be committed.
    /// </summary>
    LocalLoses,

    /// <summary>Both histories have writes. The local history is older and keeps serving.</summary>
    LocalIsOlder,

    /// <summary>Both histories have writes. The local history is younger and must stop serving (it is fenced).</summary>
    LocalIsYounger,
}
