namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// The quorum rules for a reduced voter set in Majority mode. A set is reduced if voters were removed without replacement, so that it is
/// below its target size (docs/protocol/groups.md#reduced-rosters).
/// </summary>
internal static class ReducedVoterSetRules
{
    /// <summary>
    /// Whether the voter set is reduced. A set that is still growing after a recovery or a resize does not count as reduced. Its changes
    /// have the kind Rebuild instead of Add or Remove.
    /// </summary>
    public static bool IsReduced(this ConfigEntry entry) =>
        entry.Change is ConfigChangeKind.Add or ConfigChangeKind.Remove && entry.VoterSet.Count < entry.VoterSet.TargetSize;

    /// <summary>
    /// The number of voters that must store an application write. For a reduced set, it is still a majority of the target size.
    /// </summary>
    public static int GetWriteQuorumSize(this ConfigEntry entry) =>
        entry.IsReduced() && entry.VoterSet.TargetSize is { } size ? (size / 2) + 1 : entry.VoterSet.QuorumSize;

    /// <summary>Whether the voter set is too small for writes. Its leader only serves catch-ups and changes the membership.</summary>
    public static bool IsBelowMajority(this ConfigEntry entry) => entry.VoterSet.Count < entry.GetWriteQuorumSize();

    /// <summary>
    /// The quorum size for elections and commits. It is always at least a majority of the set, so the quorums of consecutive sets overlap.
    /// </summary>
    public static int GetQuorumSize(this ConfigEntry entry) => entry.IsBelowMajority() ? entry.VoterSet.QuorumSize : entry.GetWriteQuorumSize();
}
