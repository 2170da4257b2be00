using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Placing;

/// <summary>Decides which members should vote and lead, as the next step from the current placement (docs/protocol/groups.md#placement).</summary>
/// <remarks>
/// The steps cannot cycle. Each swap improves the voter set in an order that depends neither on the leader nor on any measurement, because
/// latencies and preferences can only forbid a swap. Each transfer keeps the voters, and at least halves the write latency or leaves a full disk.
/// </remarks>
internal static class Placement
{
    /// <summary>Smaller differences between latencies are never a reason to move, nor a reason to stay.</summary>
    public static readonly TimeSpan Tolerance = TimeSpan.FromMilliseconds(5);

    /// <summary>Orders the names of members. A member that does not share its name sorts last.</summary>
    public static readonly Comparer<string?> NameOrder = Comparer<string?>.Create(static (first, second) =>
        first is null || second is null ? (first is null).CompareTo(second is null) : NaturalOrder.Compare(first, second));

    /// <summary>Returns the next step, or null if the placement is the desired one.</summary>
    /// <param name="members">All voters, including the leader, and the standbys. Their order decides between equal steps.</param>
    /// <param name="leaderId">The leader.</param>
    public static PlacementStep? FindNextStep(IReadOnlyList<PlacementMember> members, GroupMember leaderId)
    {
        PlacementMember[] voters = [.. members.Where(static member => member.IsVoter)];
        var leader = voters.First(voter => voter.Id == leaderId);

        // A leader with a full disk refuses the writes of its own leader-only services.
        if (leader.IsDiskFull && Array.FindAll(voters, voter => MaySucceed(voter, leader)) is { Length: > 0 } successors)
            return new PlacementStep.Transfer(successors.OrderBy(static voter => voter.Reluctance).ThenBy(static voter => voter.WriteLatency).First().Id);

        // A slow leader must go first. It would otherwise consider its own neighbors near, and move the votes to them.
        var fasterVoters = voters.Where(voter => MaySucceed(voter, leader) && IsMuchSlower(leader.WriteLatency, voter.WriteLatency)).ToList();
        if (fasterVoters.Count > 0)
        {
            var fastest = fasterVoters.Min(static voter => voter.WriteLatency);
            return new PlacementStep.Transfer(FirstByName(fasterVoters.Where(voter => !IsMuchSlower(voter.WriteLatency, fastest))));
        }

        if (!Array.TrueForAll(voters, static voter => voter.IsStable))
            return null;
        var improvements =
            from standby in members
            where standby is { IsVoter: false, IsStable: true }
            from voter in voters
            let cost = GetCostOfSwap(standby, voter, voters)
            where cost == default ? HasLowerOrdinal(standby.Name, voter.Name) : cost.CompareTo(default) < 0
            select (Standby: standby, Voter: voter, Cost: cost);
        return improvements
            .OrderBy(static swap => swap.Cost).ThenBy(static swap => swap.Standby.Name, NameOrder)
            .ThenByDescending(static swap => swap.Voter.Name, NameOrder).ThenBy(swap => swap.Voter.Id == leaderId)
            .Select(swap => CreateSwapIfAllowed(swap.Standby, swap.Voter, isOnlyByName: swap.Cost == default, voters, leader))
            .FirstOrDefault(static swap => swap is not null);
    }

    /// <summary>
    /// What a member's vote adds to the number of voters without a disk, of pairs of voters in one zone, and of pairs on one host. Every choice
    /// of a voter minimizes this cost, so no choice undoes another.
    /// </summary>
    public static (int Diskless, int SameZone, int SameHost) GetCost(
        bool hasDisk, (string? Zone, string? Host) site, List<(string? Zone, string? Host)> otherVoters)
    {
        var (sameZone, sameHost) = (0, 0);
        foreach (var other in otherVoters)
            (sameZone, sameHost) = (sameZone + (other.Zone == site.Zone ? 1 : 0), sameHost + (other == site ? 1 : 0));
        return (hasDisk ? 0 : 1, sameZone, sameHost);
    }

    /// <summary>The time until a quorum has acknowledged an entry, given the latency of each voter.</summary>
    public static TimeSpan GetQuorumLatency(IEnumerable<TimeSpan> latencies)
    {
        TimeSpan[] sorted = [.. latencies.Order()];
        return sorted[sorted.Length / 2];
    }

    private static bool IsMuchSlower(TimeSpan latency, TimeSpan other) => latency > 2 * other && latency > other + Tolerance;

    // Only ordinals of one set say which member stays longer. Any other name may belong to a tool that is about to exit.
    private static bool HasLowerOrdinal(string? name, string? other) =>
        name is not null && other is not null && NaturalOrder.Compare(name, other) < 0
        && name.Where(static c => !char.IsAsciiDigit(c)).SequenceEqual(other.Where(static c => !char.IsAsciiDigit(c)));

    private static bool MaySucceed(PlacementMember member, PlacementMember leader) =>
        member.Id != leader.Id && member is { IsStable: true, HasSteppedDown: false, Reluctance: < LatencyReport.NeverLeads }
        && member.Reluctance <= leader.Reluctance;

    // The lowest name is the least likely to lose its vote in a later step.
    private static GroupMember FirstByName(IEnumerable<PlacementMember> members) => members.OrderBy(static member => member.Name, NameOrder).First().Id;

    private static (int Diskless, int SameZone, int SameHost) GetCostOfSwap(PlacementMember standby, PlacementMember voter, PlacementMember[] voters)
    {
        List<(string?, string?)> others = [.. voters.Where(other => other.Id != voter.Id).Select(static other => (other.Zone, other.Host))];
        var (added, removed) = (GetCost(standby.HasDisk, (standby.Zone, standby.Host), others), GetCost(voter.HasDisk, (voter.Zone, voter.Host), others));
        return (added.Diskless - removed.Diskless, added.SameZone - removed.SameZone, added.SameHost - removed.SameHost);
    }

    private static PlacementStep.Swap? CreateSwapIfAllowed(
        PlacementMember standby, PlacementMember voter, bool isOnlyByName, PlacementMember[] voters, PlacementMember leader)
    {
        PlacementMember[] newVoters = [.. voters.Where(other => other.Id != voter.Id), standby];
        var quorumLatency = GetQuorumLatency(voters.Select(static member => member.AckLatency));
        if (standby.Reluctance > voter.Reluctance || IsMuchSlower(GetQuorumLatency(newVoters.Select(static member => member.AckLatency)), quorumLatency))
            return null;

        // A name is too weak a reason to move even one vote far away, because the next failure would make the quorum depend on that vote.
        if (isOnlyByName && IsMuchSlower(standby.AckLatency, TimeMath.Max(voter.AckLatency, quorumLatency)))
            return null;
        if (voter.Id != leader.Id)
            return new(standby.Id, voter.Id);
        var successors = Array.FindAll(newVoters, member => MaySucceed(member, leader) && !IsMuchSlower(member.AckLatency, quorumLatency));
        return successors.Length == 0 ? null : new(standby.Id, voter.Id, FirstByName(successors));
    }
}
