namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>Majority: what this node knows about one voter.</summary>
/// <param name="Member">The voter.</param>
/// <param name="Name">The name of its node; null if it is unknown.</param>
/// <param name="HasDisk">Whether it keeps its log on a disk; null if that is unknown.</param>
/// <param name="IsPresent">Whether it is this node, or is bonded as a voter.</param>
internal sealed record VoterRecord(GroupMember Member, string? Name, bool? HasDisk, bool IsPresent = false)
{
    /// <summary>A clause that starts with a semicolon and lists the missing voters; empty if none is missing.</summary>
    public static string DescribeMissing(IEnumerable<VoterRecord> voters) =>
        string.Join(", ", voters.Where(static voter => !voter.IsPresent).Select(static voter => voter.ToString()).Order(StringComparer.Ordinal))
            is { Length: > 0 } list ? $"; missing: {list}" : "";

    public override string ToString() =>
        $"{Name ?? Member.PeerId.ToString("S", null)} ({HasDisk switch { true => "with a disk", false => "without a disk", null => "disk unknown" }})";
}
