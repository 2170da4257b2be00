namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>Why a feature level cannot be activated now (docs/protocol/groups.md#feature-levels).</summary>
/// <param name="Reason">The reason, as a clause.</param>
/// <param name="NeedsUpgrade">Whether only a deployment can remove the obstacle, so that callers do not wait.</param>
internal sealed record LevelObstacle(string Reason, bool NeedsUpgrade)
{
    /// <summary>Returns null if all voters and all bonded members are known to support the level.</summary>
    public static LevelObstacle? Find(int level, RaftSettings settings, BondTable bonds, ConfigLog configs)
    {
        foreach (var bond in bonds)
        {
            if (bond.Profile.MaxLevel < level)
                return new($"{bond.Peer:N} does not support feature level {level}", NeedsUpgrade: true);
        }

        // The next step of a membership change is derived from the last configuration entry, so no other entry may interrupt it.
        if (configs.Current is not { } voterSet || voterSet.Count != settings.TargetSizeOf(voterSet))
            return new("the voter set is incomplete or changing", NeedsUpgrade: false);

        // An absent voter may be restarting with an older release, whatever it has announced before.
        foreach (var voter in voterSet.Members)
        {
            if (voter != settings.Member && !bonds.Contains(voter))
                return new($"the voter {voter.PeerId:N} is not connected, so its release is unknown", NeedsUpgrade: false);
        }

        return null;
    }
}
