using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Explains why a group cannot yet activate a feature level, which is a version of its state machine's behavior
/// (docs/protocol/groups.md#feature-levels).
/// </summary>
/// <param name="Reason">The reason, as a sentence fragment for error messages.</param>
/// <param name="NeedsUpgrade">Whether a member must be upgraded first. If so, callers fail immediately instead of waiting.</param>
internal sealed record FeatureLevelBlocker(string Reason, bool NeedsUpgrade)
{
    /// <summary>Returns the first blocker, or null if all voters and all connected members are known to support the level.</summary>
    public static FeatureLevelBlocker? Find(int level, RaftSettings settings, BondTable bonds, ConfigLog configs, IReadOnlyList<VoterRecord> voters)
    {
        foreach (var bond in bonds)
        {
            if (bond.Profile.MaxLevel < level)
                return new($"{bond.Peer:N} does not support feature level {level}", NeedsUpgrade: true);
        }

        // Do not interrupt a multi-step membership change. Its next step is derived from the last configuration entry, and activation
        // appends a new one.
        if (configs.Current is not { } voterSet || voterSet.Count != settings.GetTargetSize(voterSet))
            return new("the voter set is incomplete or changing", NeedsUpgrade: false);

        // A disconnected voter that returns with an older release is refused until it is upgraded, so the others must have a quorum without it.
        var absentVoters = voters.Where(voter => voter.Member != settings.Member && !bonds.Contains(voter.Member)).ToList();
        var hasQuorum = 2 * absentVoters.Count < voterSet.Count;
        return absentVoters.Find(voter => !hasQuorum || voter.MaxLevel < level) is { } missing
            ? new($"the voter {missing.Member.PeerId:N} is not connected, and is not known to support feature level {level}", NeedsUpgrade: false)
            : null;
    }
}
