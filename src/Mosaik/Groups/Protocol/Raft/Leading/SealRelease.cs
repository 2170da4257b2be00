namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Coordinates unsealing a group that a migration has sealed (made read-only). Each member periodically sends an unseal request while no
/// local migration needs the seal, and the leader unseals the group once all voters agree (docs/protocol/migrations.md#sealing).
/// </summary>
internal sealed class SealRelease
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1), Validity = TimeSpan.FromSeconds(3);

    public TimeSpan NextDeadline { get; private set; } = TimeSpan.MaxValue;

    /// <summary>
    /// Returns whether all other voters are connected and have recently requested unsealing. A disconnected voter prevents unsealing,
    /// because it may still be running the migration.
    /// </summary>
    public static bool IsAgreed(VoterSet voters, GroupMember self, BondTable bonds, TimeSpan now)
    {
        foreach (var bond in bonds)
        {
            if (bond.IsVoter && !(now - bond.UnsealRequestedAt <= Validity))
                return false;
        }

        return voters.Members.All(voter => voter == self || bonds.Contains(voter));
    }

    /// <summary>
    /// Returns whether to send an unseal request now. The first request is delayed by one interval, because a migration opens its source
    /// group shortly before it registers as a holder of the seal.
    /// </summary>
    public bool TakeRequest(bool isSealed, bool isHeld, TimeSpan now)
    {
        var (agrees, isDue) = (isSealed && !isHeld, now >= NextDeadline);
        NextDeadline = !agrees ? TimeSpan.MaxValue : isDue || NextDeadline == TimeSpan.MaxValue ? now + Interval : NextDeadline;
        return agrees && isDue;
    }
}
