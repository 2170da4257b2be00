using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Simulation.Deployments;
using Mosaik.Simulation.Raft.Cluster;
using Mosaik.Testing;

namespace Mosaik.Simulation.Raft.Selection;

/// <summary>Checks each choice of voters when it is made. Later rebalancing would hide a poor choice, although a crash before it can lose data.</summary>
internal sealed class SelectionWorld(ulong seed)
{
    private const string Disks = "votes stay with the disks", Quorum = "graceful stops keep the quorum", Staying = "votes go to members that stay";
    private const string Direct = "a resize needs no correction";

    // Leaving standbys that want the old voter count. They outnumber the other members, and so postpone a resize until the script removes them.
    private static readonly string[] Blockers = [.. Enumerable.Range(0, 7).Select(static i => $"blocker-{i}")];

    private readonly SimulationRandom _random = new SimulationRandom(seed).Stream("script");
    private readonly List<ClusterNode> _all = [];
    private int _voters, _desired;

    public RaftCluster Cluster { get; } = new(seed);

    private ClusterNode Latest => Cluster.Nodes.OrderBy(static node => node.Log.Last.Index).Last();

    private ClusterNode[] Voters => NodesOf(Latest.Core.CurrentVoters);

    public void Run()
    {
        Action[] scripts = [Bootstrap, Grow, GrowWithTooFew, Shrink, StopMixedVoters, ReplaceMixedVoters, RefillAfterRecovery, Reduce];
        scripts[seed % (ulong)scripts.Length]();
    }

    /// <summary>A voter begins to stop while the bonds of a crashed voter without a disk are still open.</summary>
    public void StopBesideSilentVoter()
    {
        _voters = 3;
        var nodes = Elect(Start(3, disks: _random.NextBelow(2)));
        var silent = nodes.Last(static node => !HasDisk(node));
        var running = Array.FindAll(nodes, node => node != silent);
        var leaving = _random.Pick(running);
        Array.ForEach(running, node => Cluster.Cut(node.Name, silent.Name));
        Cluster.Heartbeat(nodes[0].Name);
        Announce(leaving);
        Cluster.DeliverAll();
        Array.ForEach(running, node => Cluster.Heartbeat(node.Name));
        Cluster.DeliverAll();

        if (leaving.Core.Departure == DeparturePhase.Final)
            Stop([leaving]);
        Cluster.Crash(silent.Name);
        if (Cluster.Nodes.Contains(leaving))
            Stop([leaving]);
        CheckQuorum();
    }

    /// <summary>A follower without a disk begins to stop while it is cut off, and the third voter has crashed.</summary>
    public void StopWhileCutOff()
    {
        _voters = 3;
        var followers = Elect(Start(3, disks: 0))[1..];
        var leaving = _random.Pick(followers);
        var crashed = followers.Single(node => node != leaving);
        Cluster.Crash(crashed.Name);
        Cluster.Isolate(leaving.Name);
        Announce(leaving);
        Cluster.Advance(leaving.Name, TimeSpan.FromSeconds(_random.NextBelow(20)));
        if (leaving.Core.Departure == DeparturePhase.Final)
        {
            Cluster.Crash(leaving.Name, departs: true);
        }
        else
        {
            Cluster.Mesh();
            Stop([leaving]);
        }

        CheckQuorum();
    }

    /// <summary>
    /// Two of five voters without disks have crashed, and a follower begins to stop long after it has lost its bond to the other follower.
    /// It sees no quorum and expects no voter to return, but the leader still has a quorum, which depends on its vote.
    /// </summary>
    public void StopWhilePartlyConnected()
    {
        _voters = 5;
        var nodes = Elect(Start(5, disks: 0));
        var (leaving, unreachable) = (nodes[1], nodes[2]);
        Array.ForEach(nodes[3..], node => Cluster.Crash(node.Name));
        Cluster.Unbond(leaving.Name, unreachable.Name);

        // A lost voter is expected to reconnect for 30 s, during which the follower would stay for that reason alone.
        var stopAt = leaving.Now + TimeSpan.FromSeconds(31 + _random.NextBelow(10));
        while (leaving.Now < stopAt)
        {
            Array.ForEach(nodes[..3], node => Cluster.Heartbeat(node.Name));
            Cluster.DeliverAll();
        }

        Announce(leaving);
        if (leaving.Core.Departure == DeparturePhase.Final)
            Cluster.Crash(leaving.Name, departs: true);
        else
            Stop([leaving]);
        CheckQuorum();
    }

    private static bool HasDisk(ClusterNode node) => node.Settings.IsDurable;

    private static bool IsStaying(ClusterNode node) => node.Core.Departure == DeparturePhase.None;

    private void Bootstrap()
    {
        _voters = _random.Pick(1, 2, 3, 3);
        var nodes = Start(_voters + 3, _random.NextBelow(_voters + 4));
        foreach (var node in nodes)
            node.Core.SetBootstrapPermit(BootstrapPermit.Unanimous);

        // One member starts to leave after it has voted.
        Cluster.TimeOut(nodes[0].Name);
        Cluster.Deliver(nodes[0].Name, nodes[1].Name);
        Announce(nodes[1]);
        Cluster.Deliver(nodes[1].Name, nodes[0].Name);
        Cluster.Settle();
        CheckChoice(NodesOf(ChangesAfter(LogIndex.Zero).First().VoterSet.Members), _voters, nodes[0]);
    }

    private void Grow()
    {
        (_voters, _desired) = _random.Pick((1, 3), (2, 3), (3, 5));
        var disks = _random.Pick(0, _voters);
        Elect(Start(_voters, disks));
        Start(4, disks == 0 ? 0 : _random.Pick(3, 4));
        Cluster.Settle();
        Announce(_random.Pick([.. _all.Except(Voters)]));
        Resize();
    }

    /// <summary>The larger size could be reached only by counting a missing voter, a leaving standby or a standby without a disk.</summary>
    private void GrowWithTooFew()
    {
        (_voters, _desired) = (3, 5);
        Elect(Start(3, disks: 3));
        var flaw = _random.NextBelow(3);
        Start(2, disks: flaw == 0 ? 1 : 2);
        Cluster.Settle();
        if (flaw == 1)
            Announce(_all.Except(Voters).First());
        if (flaw == 2)
            Cluster.Crash(Voters.First(static voter => !voter.IsLeader).Name);
        Cluster.Settle();
        RemoveBlockers();
        Cluster.Settle();
        Require(Voters.Length == 3, flaw == 0 ? Disks : Staying, "the group has grown");
    }

    private void Shrink()
    {
        (_voters, _desired) = _random.Pick((3, 1), (4, 2), (5, 3));
        var nodes = Elect(Start(_voters, _random.NextBelow(_voters + 1)));

        // A leaving voter with a disk would keep its vote in a mixed set, because it is expected to return.
        if (_random.OneIn(2) && (!HasDisk(nodes[1]) || nodes.All(HasDisk)))
            Announce(nodes[1]);
        Resize();
    }

    /// <summary>
    /// Voters stop alone or in pairs. Either the running voters or the voters with disks, which can return, must form a quorum.
    /// </summary>
    private void StopMixedVoters()
    {
        _voters = _random.Pick(2, 3, 4, 4, 5);
        var disks = _random.NextBelow(_voters);
        var nodes = Elect(Start(_voters, disks));
        foreach (var batch in _random.Shuffled(nodes).Skip(1).Chunk(_random.Pick(1, 1, 2)))
        {
            Stop(batch);
            CheckQuorum();
            Require(disks <= _voters / 2 || Voters.Count(HasDisk) == disks, Disks, "a disk has lost its vote although the disks were a quorum");
        }
    }

    /// <summary>A voter of each kind is lost, and their replacements arrive in either order. The lost disk may still look connected.</summary>
    private void ReplaceMixedVoters()
    {
        _voters = 5;
        var nodes = Elect(Start(5, disks: 2));
        var (disk, memory) = (nodes.Skip(1).First(HasDisk), nodes.Skip(1).First(static node => !HasDisk(node)));
        var firstDisks = _random.NextBelow(2);
        Cluster.Crash(memory.Name, departs: true);
        Cluster.Cut(nodes[0].Name, disk.Name);
        if (_random.OneIn(2))
            Cluster.Crash(disk.Name, departs: true);
        Start(1, firstDisks);
        Cluster.Settle();
        Require(Voters.Count(HasDisk) >= 2, Disks, "a member without a disk has replaced a disk");
        if (Cluster.Nodes.Contains(disk))
            Cluster.Crash(disk.Name, departs: true);
        Cluster.Settle();
        Start(1, 1 - firstDisks);
        Cluster.Settle();
        Require(Voters.All(Cluster.Nodes.Contains), "lost voters are replaced", "a lost voter remains");
    }

    private void RefillAfterRecovery()
    {
        _voters = 3;
        var nodes = Elect(Start(3, disks: 3));
        Array.ForEach(nodes[1..], node => Cluster.Crash(node.Name));
        Cluster.Step(nodes[0], "recovers", static node => node.Core.Recover(node.Now, node.Effects));
        var (before, disks) = (Latest.Log.Last.Index, _random.NextBelow(3));
        Start(3, disks);
        Cluster.Settle();
        Require(Voters.Length == 3, "lost voters are replaced", "a place stays vacant");
        var first = ChangesAfter(before).First(static change => change.VoterSet.Count == 3);
        Require(NodesOf(first.VoterSet.Members).Count(HasDisk) == 1 + disks, Disks, "a disk was passed over");
    }

    /// <summary>Four of five voters without disks stop, and a new member starts in between.</summary>
    private void Reduce()
    {
        _voters = 5;
        var nodes = Elect(Start(5, disks: 0));
        var stopped = _random.Pick(1, 4);
        Stop(nodes[..stopped]);
        var added = Start(1, disks: 0)[0];
        Cluster.Settle();
        Stop(nodes[stopped..4]);
        Require(Voters.ToHashSet().SetEquals([nodes[4], added]), Staying, "the staying members are not the voters");
    }

    private void RemoveBlockers() => Array.ForEach(Blockers, name => Cluster.Crash(name));

    private void Resize()
    {
        Cluster.Settle();
        var (before, leader) = (Latest.Log.Last.Index, Cluster.Leaders.Single());
        RemoveBlockers();
        Cluster.Settle();
        CheckChoice(Voters, _desired, leader);
        Require(ChangesAfter(before).Count() == 1 + Math.Abs(_desired - _voters), Direct, "voters were swapped afterwards");
    }

    private void CheckQuorum()
    {
        var voters = Voters;
        var needed = ((voters.Length > _voters / 2 ? _voters : voters.Length) / 2) + 1;
        Require(Math.Max(voters.Count(HasDisk), voters.Intersect(Cluster.Nodes).Count(IsStaying)) >= needed, Quorum, "another stop could end the quorum permanently");
    }

    /// <summary>Requires that no exchange of a voter for another staying member would be an improvement.</summary>
    private void CheckChoice(ClusterNode[] voters, int size, ClusterNode leader)
    {
        Require(voters.Length == size, "the voter count follows the settings", $"{voters.Length} voters were chosen");
        Require(voters.All(IsStaying), Staying, "a leaving member was chosen");
        foreach (var other in _all.Except(voters).Where(IsStaying))
        {
            Require(!HasDisk(other) || voters.All(HasDisk), Disks, $"{other.Name} was passed over");
            foreach (var voter in voters.Where(voter => HasDisk(voter) == HasDisk(other) && voter != leader))
            {
                Require(other != leader, "the leader keeps its vote", $"{voter.Name} was preferred");
                Require(InZoneOf(voter) <= InZoneOf(other) + 1, "voters are spread over zones", $"{voter.Name} was preferred to {other.Name}");
            }
        }

        int InZoneOf(ClusterNode node) => voters.Count(voter => voter.Settings.Zone == node.Settings.Zone);
    }

    /// <summary>Starts and connects members. The order of the result is independent of their disks and ids.</summary>
    private ClusterNode[] Start(int count, int disks)
    {
        for (var i = 0; i < count; i++)
        {
            var (hasDisk, zone) = (i < disks, _random.Pick("x", "y", "z"));
            _all.Add(Cluster.Start(
                $"{(char)('A' + _random.NextBelow(26))}{_all.Count}-{zone}-{(hasDisk ? "disk" : "memory")}",
                settings => settings with { InitialVoterCount = _voters, DesiredVoters = _desired, IsDurable = hasDisk, Zone = zone }));
        }

        Cluster.Mesh();
        return _random.Shuffled(_all.TakeLast(count));
    }

    private ClusterNode[] Elect(ClusterNode[] nodes)
    {
        Cluster.TimeOut(nodes[0].Name);
        while (!nodes[0].IsLeader)
            Cluster.Deliver(Cluster.PendingLinks[0].From, Cluster.PendingLinks[0].To);

        // The blockers start after the election, in which they must not vote, and before the leader may resize the group.
        foreach (var name in _desired > 0 ? Blockers : [])
            Announce(Cluster.Start(name, settings => settings with { InitialVoterCount = _voters }));
        Cluster.Mesh();
        Cluster.Settle();
        return nodes;
    }

    private void Announce(ClusterNode node) => Cluster.Step(node, "begins to leave", static node => node.Core.BeginLeaving(node.Now, node.Effects));

    private void Stop(ClusterNode[] nodes)
    {
        Array.ForEach(nodes, Announce);
        for (var round = 0; nodes.Any(Cluster.Nodes.Contains); round++)
        {
            Require(round < 20, Quorum, "a leaving member is not released");
            Cluster.DeliverAll();
            if (Cluster.Nodes.FirstOrDefault(static node => node.Core.Departure == DeparturePhase.Final) is { } released)
            {
                Cluster.Step(released, "hands over", static node => node.Core.TransferLeadership(node.Now, node.Effects));
                Cluster.DeliverAll();
                Cluster.Crash(released.Name, departs: true);
                continue;
            }

            foreach (var node in Cluster.Nodes)
                Cluster.Heartbeat(node.Name);
        }

        Cluster.Settle();
    }

    private IEnumerable<ConfigEntry> ChangesAfter(LogIndex start)
    {
        for (var index = start.Next; Latest.Log.TryGet(index, out var entry); index = index.Next)
        {
            if (ConfigEntry.IsConfigEntry(entry.Bytes.Span) && ConfigEntry.TryRead(entry.Bytes.Span, _voters, out var change) && change is not null)
                yield return change;
        }
    }

    private ClusterNode[] NodesOf(IEnumerable<GroupMember> members) => [.. _all.Where(node => members.Contains(node.Member))];

    private void Require(bool condition, string invariant, string detail)
    {
        if (!condition)
            throw new InvariantViolationException(invariant, $"{detail}; the voters are {string.Join(' ', Voters.Select(static voter => voter.Name))}\n{Cluster}");
    }
}
