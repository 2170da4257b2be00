using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Testing;
using Mosaik.Tests.Groups;
using CounterGroup = Mosaik.Groups.Group<Mosaik.Tests.Groups.CounterCommand, Mosaik.Groups.Unit, long>;

namespace Mosaik.Tests.Testing;

/// <summary>Tests simulated nodes with a wrong wall clock.</summary>
public sealed class WrongClockTests : IDisposable
{
    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_custom_clock_applies_only_if_it_wraps_the_virtual_clock() => _world.Run(async () =>
    {
        var ahead = await _world.StartAsync("one", new NetworkOptions { TimeProvider = new OffsetClock(_world.Time) { Days = 1 } });
        var real = await _world.StartAsync("other", new NetworkOptions { TimeProvider = new OffsetClock(TimeProvider.System) { Days = 1 } });
        Assert.Equal((1, 0), (DaysAhead(ahead), DaysAhead(real)));

        int DaysAhead(Network node) => (int)Math.Round((node.Discovery.Me.Entry.Version.UpdatedAt - _world.Time.GetUtcNow()).TotalDays);
    });

    [Theory, Slow]
    [InlineData(3, 1, false), InlineData(3, -1, false), InlineData(3, 1, true), InlineData(3, -1, true), InlineData(2, 1, false), InlineData(2, -1, false)]
    public void A_leader_whose_clock_has_jumped_does_not_keep_a_new_member_offline(int members, int days, bool isMajority) => _world.Run(async () =>
    {
        var (clock, options) = (new OffsetClock(_world.Time), isMajority ? GroupOptions.Replicas(members) : null);
        var leader = await LeadAsync(clock, members, options);
        clock.Days = days;
        await _world.DelayAsync(TimeSpan.FromMinutes(10));
        await leader.ExecuteAsync(GroupWorld.Increment(7));
        Assert.Equal(members == 2, leader.IsLeader); // with two members, neither can tell which clock is wrong

        var late = await JoinAsync(null, options);
        await _world.DelayAsync(TimeSpan.FromMinutes(2));
        Assert.Equal((true, false), (late.IsOnline, leader.IsLeader));
        Assert.Equal(7, (await late.QueryAsync(default)).Result);
    });

    [Fact]
    public void A_leader_stays_when_the_clocks_of_half_its_followers_jump() => _world.Run(async () =>
    {
        var (leader, clock) = (await LeadAsync(null, 3, null), new OffsetClock(_world.Time));
        await JoinAsync(clock, null);
        await JoinAsync(clock, null);
        await _world.DelayAsync(TimeSpan.FromSeconds(15));
        var leadership = leader.LeadershipToken;
        clock.Days = 1;
        await _world.DelayAsync(TimeSpan.FromMinutes(5));
        Assert.Equal((4, false), (leader.Bonds.Count, leadership.IsCancellationRequested));
    });

    [Fact]
    public void A_table_reports_its_time_in_the_future_while_it_waits_to_set_it_back() => _world.Run(async () =>
    {
        var clock = new OffsetClock(_world.Time) { Days = 30 };
        var node = await _world.StartAsync("n", new NetworkOptions { TimeProvider = clock, Replicas = 1 });
        var table = node.Collections.Table<string, string>("orders");
        await table.SetAsync("future", "", TimeSpan.FromDays(1));

        clock.Days = 0;
        await _world.DelayAsync(TimeSpan.FromSeconds(20));
        Assert.Equal([NodeEventKind.TimeAhead], GetClockEvents());
        await _world.DelayAsync(TimeSpan.FromSeconds(40));
        Assert.Equal([NodeEventKind.TimeAhead, NodeEventKind.ClockCorrected], GetClockEvents());

        IEnumerable<NodeEventKind> GetClockEvents() =>
            node.Local.Events.GetEventsAfter(0).Select(static item => item.Kind).Where(static kind => kind is NodeEventKind.TimeAhead or NodeEventKind.ClockCorrected);
    });

    private async Task<CounterGroup> JoinAsync(TimeProvider? clock, GroupOptions? options) =>
        GroupWorld.Join(await _world.StartAsync("n", new NetworkOptions { TimeProvider = clock ?? _world.Time }), options: options);

    /// <summary>Starts a group whose leader has that clock.</summary>
    private async Task<CounterGroup> LeadAsync(TimeProvider? clock, int members, GroupOptions? options)
    {
        List<CounterGroup> groups = [await JoinAsync(clock, options)];
        while (groups.Count < members)
            groups.Add(await JoinAsync(null, options));
        await _world.DelayAsync(TimeSpan.FromSeconds(15));
        while (!groups[0].IsLeader)
        {
            await groups.Single(static group => group.IsLeader).StepDownAsync();
            await _world.DelayAsync(TimeSpan.FromSeconds(1));
        }

        return groups[0];
    }

    private sealed class OffsetClock(TimeProvider clock) : ForwardingClock(clock)
    {
        public int Days { get; set; }

        public override DateTimeOffset GetUtcNow() => base.GetUtcNow().AddDays(Days);
    }
}
