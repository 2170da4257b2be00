namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>Decides when a member agrees to unseal its group, and when all have agreed (docs/protocol/migrations.md#sealing).</summary>
internal sealed class SealRelease
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1), Validity = TimeSpan.FromSeconds(3);

    private int _holders;

    public TimeSpan NextDeadline { get; private set; } = TimeSpan.MaxValue;

    /// <summary>Whether a migration on this node needs the seal. Any thread may read it.</summary>
    public bool IsHeld => Volatile.Read(ref _holders) > 0;

    /// <summary>An absent voter may still run the migration, so its silence is no agreement.</summary>
    public static bool IsAgreed(VoterSet voters, GroupMember self, BondTable bonds, TimeSpan now)
    {
        foreach (var bond in bonds)
        {
            if (bond.IsVoter && !(now - bond.UnsealRequestedAt <= Validity))
                return false;
        }

        return voters.Members.All(voter => voter == self || bonds.Contains(voter));
    }

    /// <summary>Counts the migrations on this node that need the seal. Any thread may call it.</summary>
    public void AddHolders(int delta) => Interlocked.Add(ref _holders, delta);

    /// <summary>Whether to send the agreement now. The first one waits, because a migration opens its source before it holds the seal.</summary>
    public bool TakeRequest(bool isSealed, TimeSpan now)
    {
        var (agrees, isDue) = (isSealed && !IsHeld, now >= NextDeadline);
        NextDeadline = !agrees ? TimeSpan.MaxValue : isDue || NextDeadline == TimeSpan.MaxValue ? now + Interval : NextDeadline;
        return agrees && isDue;
    }
}
