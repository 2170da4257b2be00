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
    public static FeatureLevelBlocker? Find(int level, RaftSettings settings, BondTable bonds, ConfigLog configs)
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

        // A disconnected voter may come back with an older release, so the level that it announced earlier cannot be trusted.
        foreach (var voter in voterSet.Members)
        {
            if (voter != settings.Member && !bonds.Contains(voter))
                return new($"the voter {voter.PeerId:N} is not connected, so its release is unknown", NeedsUpgrade: false);
        }

        return null;
    }
}
