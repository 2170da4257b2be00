namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Coordinates unsealing a group that a migration has sealed (made read-only). Each member periodically sends an unseal request while no
/// local migration needs the seal, and the leader unseals the group once all voters agree (docs/protocol/migrations.md#sealing).
/// </summary>
internal sealed class UnsealCoordinator
{
    private static readonly TimeSpan RequestInterval = TimeSpan.FromSeconds(1), RequestLifetime = TimeSpan.FromSeconds(3);

    public TimeSpan NextDeadline { get; private set; } = TimeSpan.MaxValue;

    /// <summary>
    /// Returns whether all other voters are connected and have recently requested unsealing. Connected standbys (members that are ready to
    /// become voters) must have requested it too. A disconnected voter prevents unsealing, because it may still be running the migration.
    /// </summary>
    public static bool HaveAllVotersAgreed(VoterSet voters, GroupMember self, BondTable bonds, TimeSpan now) =>
        // The comparison is negated so that it also catches a member without any request (null).
        !bonds.Any(bond => bond.IsVoterOrStandby && !(now - bond.UnsealRequestedAt <= RequestLifetime))
        && voters.Members.All(voter => voter == self || bonds.Contains(voter));

    /// <summary>
    /// Returns whether to send an unseal request now. The first request is delayed by one interval, because a migration opens its source
    /// group shortly before it reports that it needs the seal.
    /// </summary>
    public bool TryStartRequest(bool isSealed, bool isSealNeededLocally, TimeSpan now)
    {
        var wantsUnseal = isSealed && !isSealNeededLocally;
        var isDue = now >= NextDeadline;
        var isTimerStopped = NextDeadline == TimeSpan.MaxValue;
        if (!wantsUnseal)
            NextDeadline = TimeSpan.MaxValue;
        else if (isDue || isTimerStopped)
            NextDeadline = now + RequestInterval;
        return wantsUnseal && isDue;
    }
}
