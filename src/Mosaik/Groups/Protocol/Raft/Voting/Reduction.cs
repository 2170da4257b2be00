namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// The quorum rules for a reduced voter set in Majority mode. A set is reduced if voters were removed without replacement, so that it is
/// below its target size (docs/protocol/groups.md#reduced-rosters).
/// </summary>
internal static class Reduction
{
    /// <summary>
    /// Whether the voter set is reduced. A set that is still growing after a recovery or a resize does not count as reduced; it uses
    /// Rebuild entries.
    /// </summary>
    public static bool IsReduced(this ConfigEntry entry) =>
        entry.Change is ConfigChangeKind.Add or ConfigChangeKind.Remove && entry.VoterSet.Count < entry.VoterSet.TargetSize;

    /// <summary>
    /// The number of voters that must store an application write. For a reduced set, it is still a majority of the target size.
    /// </summary>
    public static int WriteQuorum(this ConfigEntry entry) =>
        entry.IsReduced() && entry.VoterSet.TargetSize is { } size ? (size / 2) + 1 : entry.VoterSet.Quorum;

    /// <summary>Whether the voter set is too small for writes. Its leader only serves catch-ups and changes the membership.</summary>
    public static bool IsMinority(this ConfigEntry entry) => entry.VoterSet.Count < entry.WriteQuorum();

    /// <summary>
    /// The quorum size for elections and commits. It is always at least a majority of the set, so the quorums of consecutive sets overlap.
    /// </summary>
    public static int Quorum(this ConfigEntry entry) => entry.IsMinority() ? entry.VoterSet.Quorum : entry.WriteQuorum();
}
