namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>What this node knows about one voter of a Raft group that requires a quorum.</summary>
/// <param name="Member">The voter.</param>
/// <param name="Name">The voter's node name, or null if it is unknown.</param>
/// <param name="HasDisk">Whether the voter stores its log on disk, or null if that is unknown.</param>
/// <param name="IsPresent">Whether the voter is this node, or is connected with the voter role.</param>
internal sealed record VoterRecord(GroupMember Member, string? Name, bool? HasDisk, bool IsPresent = false)
{
    /// <summary>The highest feature level that another voter supported when it was last connected, or 1 if that is unknown.</summary>
    public int MaxLevel { get; init; } = 1;

    /// <summary>Returns a message suffix such as "; missing: a, b", or an empty string if no voter is missing.</summary>
    public static string DescribeMissing(IEnumerable<VoterRecord> voters) =>
        string.Join(", ", voters.Where(static voter => !voter.IsPresent).Select(static voter => voter.ToString()).Order(StringComparer.Ordinal))
            is { Length: > 0 } list ? $"; missing: {list}" : "";

    public override string ToString() =>
        $"{Name ?? Member.PeerId.ToString("S", null)} ({HasDisk switch { true => "with a disk", false => "without a disk", null => "disk unknown" }})";
}
