using CsCheck;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Placing;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>The steps of the placement function, on random fleets.</summary>
public sealed class PlacementPropertyTests
{
    [Fact]
    public void Equal_members_reach_the_best_of_all_voter_sets() => Gen.ULong.ForAll(seed =>
    {
        var fleet = new Fleet(seed, isUniform: true);
        fleet.Converge();
        Assert.Equal(fleet.AllVoterSets().Min(fleet.GetCost), fleet.GetCost(fleet.Voters));
    }, iterations: 300);

    [Fact]
    public void No_placement_recurs_whatever_the_latencies_and_preferences() =>
        Gen.ULong.ForAll(static seed => new Fleet(seed, isUniform: false).Converge(), iterations: 1000);

    [Fact]
    public void No_voter_set_recurs_when_leaders_and_latencies_change() => Gen.ULong.ForAll(static seed =>
    {
        var fleet = new Fleet(seed, isUniform: false);
        for (var term = 0; term < 40; term++)
        {
            fleet.ElectAnyVoter();
            var before = fleet.GetCost(fleet.Voters);
            if (fleet.TakeStep() is PlacementStep.Swap)
                Assert.True(fleet.GetCost(fleet.Voters).CompareTo(before) < 0);
        }
    }, iterations: 200);

    [Theory]
    [InlineData("shop-2", "shop-10", true), InlineData("n0a", "n3a", true), InlineData("shop-10", "shop-2", false)]
    [InlineData("admin", "server", false), InlineData("admin-0", "shop-1", false), InlineData("admin", null, false)]
    public void A_name_moves_a_vote_only_to_a_lower_ordinal_of_the_same_set(string standby, string? voter, bool isSwapped)
    {
        PlacementMember[] members = [CreateMember(0, isVoter: true) with { Name = voter }, CreateMember(1, isVoter: false) with { Name = standby }];
        Assert.Equal(isSwapped, Placement.FindNextStep(members, members[0].Id) is PlacementStep.Swap);
    }

    [Fact]
    public void A_leader_with_a_full_disk_transfers_only_to_a_voter_with_room()
    {
        var leader = CreateMember(0, isVoter: true) with { IsDiskFull = true, Reluctance = LatencyReport.NeverLeads };
        var full = CreateMember(1, isVoter: true) with { Reluctance = LatencyReport.NeverLeads };
        var other = CreateMember(2, isVoter: true);
        Assert.Equal(other.Id, Assert.IsType<PlacementStep.Transfer>(Placement.FindNextStep([leader, full, other], leader.Id)).Successor);
        Assert.Null(Placement.FindNextStep([leader, full, other with { HasSteppedDown = true }], leader.Id));
    }

    private static PlacementMember CreateMember(int number, bool isVoter) =>
        new(new GroupMember(SecretKey.FromText($"{number}").PeerId, default), isVoter) { Name = $"shop-{number}", IsStable = true };

    private sealed class Fleet
    {
        private static readonly GroupMember[] Ids = [.. Enumerable.Range(0, 11).Select(static i => new GroupMember(SecretKey.FromText($"{i}").PeerId, default))];

        private readonly SimulationRandom _random;
        private readonly PlacementMember[] _members;
        private readonly int[] _regions, _flushMs;
        private int _leader;

        public Fleet(ulong seed, bool isUniform)
        {
            _random = new(seed);
            var (voterCount, zones) = (1 + (2 * Next(3)), 1 + Next(4));
            _members = [.. Enumerable.Range(0, voterCount + Next(7)).Select(i => new PlacementMember(Ids[i], IsVoter: false)
            {
                Name = $"shop-{i + 7}",
                Zone = Next(zones) is > 0 and var zone ? $"z{zone}" : null,
                Host = $"h{Next(3)}",
                HasDisk = Next(5) > 0,
                IsStable = true,
                Reluctance = isUniform || Next(5) > 0 ? 0 : 2,
            })];
            _regions = Array.ConvertAll(_members, _ => isUniform ? 0 : Next(3));
            _flushMs = Array.ConvertAll(_members, _ => isUniform || Next(4) > 0 ? 1 : Next(60));
            Voters = [.. Enumerable.Range(0, _members.Length).OrderBy(_ => _random.NextUInt64()).Take(voterCount)];
            _leader = Voters[0];
        }

        public List<int> Voters { get; }

        public (int Diskless, int SameZone, int SameHost, int Names) GetCost(List<int> voters) => (
            voters.Count(voter => !_members[voter].HasDisk),
            voters.GroupBy(voter => _members[voter].Zone, StringComparer.Ordinal).Sum(static zone => zone.Count() * zone.Count()),
            voters.GroupBy(voter => (_members[voter].Zone, _members[voter].Host)).Sum(static host => host.Count() * host.Count()),
            voters.Sum());

        public IEnumerable<List<int>> AllVoterSets() => Enumerable.Range(0, 1 << _members.Length).Where(bits => int.PopCount(bits) == Voters.Count)
            .Select(bits => Enumerable.Range(0, _members.Length).Where(i => (bits & (1 << i)) != 0).ToList());

        public void Converge()
        {
            HashSet<string> seen = new(StringComparer.Ordinal);
            do
                Assert.True(seen.Add($"{_leader}: {string.Join(' ', Voters.Order())}"));
            while (TakeStep() is not null);
            Assert.InRange(seen.Count, 1, (3 * Voters.Count) + 1);
        }

        public void ElectAnyVoter() => (_leader, _flushMs[Next(_members.Length)]) = (Voters[Next(Voters.Count)], Next(20));

        public PlacementStep? TakeStep()
        {
            var (leader, latency) = (_leader, GetQuorumLatency(_leader));
            var step = Placement.FindNextStep(
                [.. _members.Select((member, i) => member with
                {
                    IsVoter = Voters.Contains(i),
                    AckLatency = GetAckLatency(leader, i),
                    WriteLatency = TimeMath.Max(GetAckLatency(i, i), GetQuorumLatency(i)),
                })],
                _members[leader].Id);
            if (step is PlacementStep.Swap swap)
            {
                Voters[Voters.IndexOf(IndexOf(swap.Removed))] = IndexOf(swap.Added);
                Assert.True(GetQuorumLatency(leader) <= TimeMath.Max(2 * latency, latency + Placement.Tolerance), "the quorum has moved far away");
            }

            if (((step as PlacementStep.Swap)?.Successor ?? (step as PlacementStep.Transfer)?.Successor) is { } successor)
                _leader = IndexOf(successor);
            Assert.Contains(_leader, Voters);
            Assert.True(_members[_leader].Reluctance <= _members[leader].Reluctance);
            return step;
        }

        private int Next(int limit) => (int)_random.NextBelow((ulong)limit);

        private int IndexOf(GroupMember id) => Array.FindIndex(_members, member => member.Id == id);

        private TimeSpan GetAckLatency(int from, int to) => TimeSpan.FromMilliseconds(
            _flushMs[to] + (from == to ? 0 : _regions[from] == _regions[to] ? 1 : (_regions[from] + _regions[to]) switch { 1 => 8, 2 => 70, _ => 140 }));

        private TimeSpan GetQuorumLatency(int leader) => Voters.Select(voter => GetAckLatency(leader, voter)).Order().ElementAt(Voters.Count / 2);
    }
}
