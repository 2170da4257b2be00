namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>Majority: the quorum rules after voters without disks were removed without replacements (docs/protocol/groups.md#reduced-rosters).</summary>
internal static class Reduction
{
    /// <summary>Whether the voter set is reduced. A set that is small after a recovery or a resize grows by Rebuild entries, and is not.</summary>
    public static bool IsReduced(this ConfigEntry entry) =>
        entry.Change is ConfigChangeKind.Add or ConfigChangeKind.Remove && entry.VoterSet.Count < entry.VoterSet.TargetSize;

    /// <summary>The number of voters that must have a write. A reduction does not lower it.</summary>
    public static int WriteQuorum(this ConfigEntry entry) =>
        entry.IsReduced() && entry.VoterSet.TargetSize is { } size ? (size / 2) + 1 : entry.VoterSet.Quorum;

    /// <summary>Whether the voter set is too small for writes. Its leader only serves catch-ups and changes the membership.</summary>
    public static bool IsMinority(this ConfigEntry entry) => entry.VoterSet.Count < entry.WriteQuorum();

    /// <summary>The quorum of elections and commits. It is at least a majority of the set, so the quorums of consecutive sets intersect.</summary>
    public static int Quorum(this ConfigEntry entry) => entry.IsMinority() ? entry.VoterSet.Quorum : entry.WriteQuorum();
}
