using Mosaik.Groups;

namespace Mosaik.Tests.Groups;

// A cut link between the leader and one member (docs/protocol/groups.md#cut-links).
public sealed partial class PlacementTests
{
    private const int LinkIsCutEvent = 4241, FindingEvent = 9340;

    private Replica Follower => _replicas.First(static replica => !replica.Group.IsLeader);

    [Theory]
    [InlineData(false, true, true), InlineData(false, true, false), InlineData(false, false, true)]
    [InlineData(true, true, true), InlineData(true, true, false), InlineData(true, false, true)]
    public void A_cut_link_costs_its_replica_at_most_15_seconds(bool isStandby, bool losesInbound, bool losesOutbound) => _world.Run(async () =>
    {
        await StartAsync([0, 1, 2]);
        await StartAsync([3]);
        await _world.DelayAsync(5);
        var (leader, victim, term) = (Leader, isStandby ? _replicas[3] : Follower, Term);
        if (losesInbound)
            _world.Transports.Links.Block(AddressOf(leader.Number), AddressOf(victim.Number));
        if (losesOutbound)
            _world.Transports.Links.Block(AddressOf(victim.Number), AddressOf(leader.Number));
        await _world.DelayAsync(15);
        await WriteAsync(seconds: 70);
        Assert.Equal((term.Next, "0 1 2"), (Term, Voters));
        Assert.Contains(ReadLog(LinkIsCutEvent), line => Names(line, leader, victim));
    });

    [Fact]
    public void A_replica_that_has_never_reached_the_leader_joins() => _world.Run(async () =>
    {
        await StartAsync([0, 1, 2]);
        _replicas.Sort(static (first, second) => first.Group.IsLeader.CompareTo(second.Group.IsLeader)); // the first replica is the seed
        Cut(Leader.Number, 3);
        var startedAt = _world.Now;
        await StartAsync([3]);
        Assert.InRange((_world.Now - startedAt).TotalSeconds, 0, 15);
    });

    [Theory, InlineData(true), InlineData(false)]
    public void The_log_readiness_and_the_findings_name_a_cut_link_and_a_preference_wins(bool isReluctant) => _world.Run(async () =>
    {
        _reportsHealth = true;
        await StartAsync([0, 1, 2]);
        var (leader, victim) = (Leader, Follower);
        _replicas.Except([leader, victim]).Single().Machine.Preference = isReluctant ? LeadershipPreference.Reluctant() : LeadershipPreference.Normal;
        await _world.DelayAsync(12);
        Cut(leader.Number, victim.Number);
        await _world.DelayAsync(15);
        await leader.Group.ExecuteAsync(GroupWorld.Increment(1));
        await _world.DelayAsync(60);

        Assert.Equal(isReluctant, leader.Group.IsLeader);
        var findings = ReadLog(FindingEvent);
        Assert.Equal(isReluctant ? 3 : 2, findings.Count(line => line.Contains("partition:", StringComparison.Ordinal) && Names(line, leader, victim)));
        Assert.DoesNotContain(findings, static line => line.Contains("node-down", StringComparison.Ordinal) || line.Contains("lagging", StringComparison.Ordinal));
        if (isReluctant)
            Assert.Matches($"is led by shop-{leader.Number} .* is cut", victim.Node.CheckReadiness().ToString());

        _world.Transports.Links.Heal();
        await _world.UntilAsync(() => victim.Node.CheckReadiness().IsReady, 60, "the replica is ready");
    });

    [Theory, InlineData(true), InlineData(false)]
    public void A_dead_member_is_no_cut_link(bool isLeader) => _world.Run(async () =>
    {
        _reportsHealth = true;
        await StartAsync([0, 1, 2]);
        await _world.DelayAsync(12);
        var (dead, term) = (isLeader ? Leader : Follower, Term);
        _world.Transports.Crash(AddressOf(dead.Number));
        dead.Node.Abort();
        _replicas.Remove(dead);
        await _world.DelayAsync(75);
        Assert.Equal(isLeader ? term.Next : term, Term);
        Assert.Empty(ReadLog(LinkIsCutEvent));
        Assert.Contains(ReadLog(FindingEvent), static line => line.Contains("node-down", StringComparison.Ordinal));
        Assert.DoesNotContain(ReadLog(FindingEvent), static line => line.Contains("partition", StringComparison.Ordinal));
    });

    [Fact]
    public void A_cut_that_follows_the_leader_moves_it_once_per_minute() => _world.Run(async () =>
    {
        await StartAsync([0, 1, 2, 3]);
        await _world.DelayAsync(40);
        var standby = _replicas.Single(static replica => !replica.Group.Driver.Status.Current.IsVoter);
        List<TimeSpan> moves = [];
        while (moves.Count < 3)
        {
            var leader = Leader;
            _world.Transports.Links.Heal();
            Cut(leader.Number, standby.Number);
            await _world.UntilAsync(() => _replicas.Exists(replica => replica != leader && replica.Group.IsLeader), 75, "the leader moves");
            moves.Add(_world.Now);
        }

        Assert.All(moves.Zip(moves.Skip(1)), static pair => Assert.InRange((pair.Second - pair.First).TotalSeconds, 60, 65));
    });

    [Fact]
    public void A_slow_leader_keeps_leading_while_only_it_reaches_all_members() => _world.Run(async () =>
    {
        await StartAsync([0, 1, 2]);
        var (slow, term) = (Leader, Term);
        var others = _replicas.FindAll(replica => replica != slow);
        await StartAsync([3]);
        await _world.DelayAsync(20);
        others.ForEach(voter => Cut(voter.Number, 3));
        slow.IsDiskSlow = static () => true;
        await WriteAsync(seconds: 120);
        Assert.Equal(term, Term);

        _world.Transports.Links.Heal();
        await WriteAsync(seconds: 130);
        Assert.NotSame(slow, Leader);
    });

    private static bool Names(string line, params Replica[] ends) => ends.All(end => line.Contains($"shop-{end.Number}", StringComparison.Ordinal));

    private List<string> ReadLog(int eventId) => [.. _log.Lines.Where(line => line.Id == eventId).Select(static line => line.Text)];

    private void Cut(int first, int second) => _world.Transports.Links.Partition([AddressOf(first)], [AddressOf(second)]);
}
