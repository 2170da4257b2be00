using Mosaik.Groups;

namespace Mosaik.Simulation.Groups;

/// <summary>One group of a run: its current members, and how many more voters it can afford to lose.</summary>
internal sealed class SimulatedGroup
{
    private readonly GroupsWorld _world;
    private int _clients;
    private int _lost;

    public SimulatedGroup(GroupsWorld world, GroupPlan plan)
    {
        _world = world;
        Plan = plan;
        Key = GroupKey.FromSecret($"group {plan.Index}");
        Ledger = new GroupLedger(world, plan);
    }

    public GroupPlan Plan { get; }

    public GroupKey Key { get; }

    public GroupLedger Ledger { get; }

    /// <summary>The running members.</summary>
    public IEnumerable<Membership> Members =>
        _world.Nodes.Select(node => MemberOf(node)).OfType<Membership>().Where(static member => member.IsRunning);

    /// <summary>Whether the group uses Majority and all its voters are running.</summary>
    private bool HasAllVoters => Plan.IsMajority
        && Members.Count(m => Plan.IsVoter(m.Node.Index) && !m.FailsOnNextApply && m.Handle.When.RosterComplete().IsMet)
            == Plan.Voters;

    /// <summary>Returns a node's membership, or null if it is not a member.</summary>
    public Membership? MemberOf(GroupNode node) => node.MemberOf(this);

    public int NextClient() => _clients++;

    /// <summary>
    /// Returns whether a process may lose its state now, and if so counts it as lost. A majority of the voters must retain their state
    /// until the lost voters are replaced.
    /// </summary>
    public bool TryLose(GroupNode node)
    {
        if (MemberOf(node) is null || (_world.Plan.HasDisks && !_world.IsQuiet))
            return true;
        if (!Plan.IsMajority || !Plan.IsVoter(node.Index))
            return true;
        if (HasAllVoters)
            _lost = 0;
        if (_lost >= Plan.FailureBudget)
            return false;
        _lost++;
        return true;
    }

    /// <summary>Whether all members are online, bonded and authorized, and the voter set is complete.</summary>
    public bool HasConverged() => IsOnline() && HasAllBonds() && Members.All(
        static m => m.Handle.When.RosterComplete().IsMet && m.Handle.When.Authorized().IsMet);

    /// <summary>Whether one member leads, and all others follow it with its log.</summary>
    public bool IsOnline()
    {
        Membership[] members = [.. Members];
        if (members.Length == 0)
            return true;
        var leader = members[0].Handle.Leader;
        return leader is not null && Array.TrueForAll(members, m =>
            m.Handle.IsOnline && m.Handle.Leader == leader && m.Handle.IsLeader == (m.Node.Id == leader));
    }

    /// <summary>Whether every member has a bond with every other one, and no more.</summary>
    public bool HasAllBonds()
    {
        var members = Members.Count();
        return Members.All(m => m.Handle.Bonds.Count == members - 1);
    }

    /// <summary>Whether all members have applied the same log.</summary>
    public bool HasEqualStates()
    {
        Membership[] members = [.. Members];
        return Array.TrueForAll(members, m =>
            m.Journal.State == members[0].Journal.State && m.Handle.LogPosition == members[0].Handle.LogPosition
            && m.Handle.Committed == m.Handle.LogPosition.Index);
    }

    /// <summary>Checks that both members of every pair have the same bond. The group must have converged.</summary>
    public void CheckBonds()
    {
        foreach (var member in Members)
        {
            foreach (var other in Members.Where(other => other != member))
            {
                member.Handle.Bonds.TryGet(other.Node.Id, out var near);
                other.Handle.Bonds.TryGet(member.Node.Id, out var far);
                if (near is not { IsTerminated: false } || near.Id != far?.Id)
                {
                    _world.Fail("one-bond", $"{member} and {other} do not have the same bond: {member.Describe()}; {other.Describe()}");
                }
            }
        }
    }

    /// <summary>Checks that all members agree on the voters and know their own role. The group must have converged.</summary>
    public void CheckVoters()
    {
        foreach (var member in Members)
        {
            var voters = member.Handle.Voters;
            var isVoter = !Plan.IsMajority || Plan.IsVoter(member.Node.Index);
            if (voters.Count != Plan.Voters || !voters.SequenceEqual(Members.First().Handle.Voters)
                || (Plan.IsMajority && voters.Any(v => v.PeerId == member.Node.Id) != isVoter)
                || (member.Handle.Role == GroupRole.Voter) != isVoter)
            {
                _world.Fail("one-bond", $"{member} is a {member.Handle.Role} and knows the voters {string.Join(' ', voters)}");
            }
        }
    }

    /// <inheritdoc/>
    public override string ToString() => $"g{Plan.Index}";
}
