using System.Runtime.InteropServices;
using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Primitives;
using TimesGroup = Mosaik.Groups.Group<int, Mosaik.Groups.Unit, long[], long>;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>The time that state machines receive comes from a quorum, is equal on all members, and never decreases.</summary>
public sealed class AgreedTimeTests : IDisposable
{
    private const long Hour = 3_600_000;

    private static readonly GroupOptions Three = GroupOptions.Replicas(3) with { AgreesOnTime = true };

    private readonly StoredWorld _stored = new();

    private GroupWorld World => _stored.World;

    private long Now => World.Time.GetUtcNow().ToUnixTimeMilliseconds();

    public void Dispose() => _stored.Dispose();

    [Theory]
    [InlineData(false, false), InlineData(true, true)]
    public void It_follows_a_quorum_and_advances_slowly_while_the_clocks_are_behind(bool isMajority, bool isRepeatable) => _stored.Run(async () =>
    {
        var options = (isMajority ? Three : new GroupOptions()) with { AgreesOnTime = true, RepeatableCalls = isRepeatable };
        var (hosts, groups) = await StartAsync(options, usesSnapshots: false);
        var leader = Array.FindIndex(groups, static group => group.IsLeader);
        var follower = groups[(leader + 1) % 3];
        hosts[leader].Clock!.WallOffset = TimeSpan.FromSeconds(20);
        Assert.InRange(await follower.ExecuteAsync(0) - Now, -100, 0);
        hosts[(leader + 1) % 3].Clock!.WallOffset = TimeSpan.FromSeconds(20);
        await World.DelayAsync(6);
        long first = await (isRepeatable ? follower.ExecuteOnceAsync(1) : follower.ExecuteAsync(1));
        Assert.InRange(first - Now, 19_900, 20_000);

        Array.ForEach(hosts, static host => host.Clock!.WallOffset = TimeSpan.Zero);
        Assert.True(await groups[leader].StepDownAsync());
        await World.DelayAsync(10);
        var calls = Enumerable.Range(0, 100).Select(async i =>
        {
            await World.DelayAsync(i * 0.0007);
            return (await groups[i % 3].ExecuteAsync(i)).Reply;
        });
        Assert.All(await Task.WhenAll([.. calls]), time => Assert.InRange(time - first, 8_900, 9_500));
        await World.DelayAsync(200);
        Assert.InRange(await follower.ExecuteAsync(2) - Now, -100, 0);
        await AssertSameAsync(groups, 103);
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void Time_does_not_decrease_after_a_cluster_power_cut_or_on_a_new_member(bool usesSnapshots) => _stored.Run(async () =>
    {
        var (hosts, groups) = await StartAsync(Three with { RepeatableCalls = true }, usesSnapshots);
        Array.ForEach(hosts, static host => host.Clock!.WallOffset = TimeSpan.FromMilliseconds(Hour));
        await World.DelayAsync(6);
        long first = await groups[0].ExecuteAsync(0);
        Assert.InRange(first - Now, Hour - 100, Hour);
        Array.ForEach(hosts, static host => host.Clock!.WallOffset = TimeSpan.Zero);
        for (var i = 0; i < 70; i++)
            await groups[0].ExecuteAsync(i);
        await _stored.CutPowerAsync(hosts);
        foreach (var host in hosts)
            await _stored.StartAsync(host);
        groups = await JoinAsync(hosts, Three with { RepeatableCalls = true }, usesSnapshots);
        Assert.InRange(await groups[1].ExecuteAsync(1) - first, 0, 60_000);

        var late = await JoinAsync(await _stored.StartAsync(1), Three with { RepeatableCalls = true, Role = GroupRole.Learner }, usesSnapshots);
        Assert.InRange(await late[0].ExecuteAsync(1) - first, 0, 60_000);
        await AssertSameAsync([.. groups, .. late], 73);
    });

    [Fact]
    public void A_rollback_also_rolls_back_the_time() => _stored.Run(async () =>
    {
        var (hosts, groups) = await StartAsync(new GroupOptions { AgreesOnTime = true }, usesSnapshots: false);
        await groups[0].ExecuteAsync(0);
        World.Partition([hosts[2].Node], [hosts[0].Node, hosts[1].Node]);
        await World.DelayAsync(15);
        hosts[2].Clock!.WallOffset = TimeSpan.FromMilliseconds(Hour);
        await groups[2].ExecuteAsync(1);
        hosts[2].Clock!.WallOffset = TimeSpan.Zero;
        await groups[0].ExecuteAsync(2);
        World.Transports.Links.Heal();
        await World.DelayAsync(40);
        Assert.InRange(await groups[2].ExecuteAsync(3) - Now, -100, 0);
        await AssertSameAsync(groups, 3);
    });

    [Fact]
    public void Without_AgreesOnTime_the_group_id_differs_and_reading_the_time_fails() => _stored.Run(async () =>
    {
        var node = await World.StartAsync();
        var with = node.Groups.Join(StoredWorld.Key, new Times(usesSnapshots: false), new GroupOptions { AgreesOnTime = true });
        var without = node.Groups.Join(StoredWorld.Key, new Times(usesSnapshots: false));
        Assert.NotEqual(with.Id, without.Id);
        await without.When.Online();
        var ended = await Assert.ThrowsAsync<GroupTerminatedException>(async () => await without.ExecuteAsync(1));
        Assert.Contains("AgreesOnTime", ended.ToString());
        Assert.DoesNotContain("Time", default(ApplyContext).ToString());
    });

    [Fact]
    public void A_loaded_clock_ignores_earlier_timestamps_and_rejects_invalid_data()
    {
        var (clock, loaded) = (new AgreedClock(), new AgreedClock());
        clock.Advance(0x0102, TimeSpan.Zero);
        Assert.Equal("0201000000000000", Convert.ToHexString(clock.Save().Span));
        loaded.Load(clock.Save().Span, TimeSpan.Zero);
        loaded.Advance(7, TimeSpan.Zero);
        Assert.Equal(0x0102, loaded.Time);
        byte[][] wrong = [[], new byte[7], new byte[9], BitConverter.GetBytes(-1L), BitConverter.GetBytes(AgreedClock.MaxTimestamp + 1)];
        Assert.All(wrong, bytes => Assert.Throws<MosaikDecodeException>(() => loaded.Load(bytes, TimeSpan.Zero)));
    }

    [Fact]
    public void Neither_a_wrong_clock_at_the_start_nor_a_delayed_sample_nor_isolation_moves_the_time()
    {
        var clock = new QuorumClock(Hour);
        clock.Update(Hour, isVoter: true, [new(0, 0)], voterCount: 3);
        Assert.Equal(0, clock.GetOffset(Hour));
        clock.Update(0, isVoter: true, [new(-Hour, 0), new(-Hour, 0)], voterCount: 3);
        Assert.Equal(0, clock.GetOffset(0));
        clock.Update(Hour, isVoter: true, [], voterCount: 3);
        Assert.Equal((0L, (long?)null), (clock.GetOffset(Hour), clock.UpperBound));
    }

    [Fact]
    public void A_probe_ignores_unrequested_and_truncated_responses_and_bounds_the_time()
    {
        var (probe, response) = (new ClockProbe(), ClockProbe.EncodeResponse(long.MinValue));
        Assert.False(probe.TryAcceptResponse(response, TimeSpan.Zero));
        Assert.True(probe.TryStartRequest(0, TimeSpan.Zero));
        Assert.False(probe.TryAcceptResponse(response.AsSpan(..^1), TimeSpan.Zero));
        Assert.True(probe.TryAcceptResponse(response, TimeSpan.FromSeconds(1)));
        Assert.Equal(new ClockSample(-1000, 0), probe.Sample);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void Only_an_active_feature_level_lets_the_time_rewind(bool isActive)
    {
        var (clock, later) = (new AgreedClock { FollowsWallClock = true, MayRewind = isActive }, TimeSpan.FromSeconds(40));
        clock.Load(BitConverter.GetBytes(Hour), TimeSpan.Zero);
        clock.TrackSkew(0, TimeSpan.Zero);
        clock.Advance(clock.GetNextTimestamp(40_000, later), later);
        Assert.Equal(isActive ? 40_000 : Hour + 36_000, clock.Time);
    }

    [Fact]
    public void A_paused_time_does_not_jump_after_the_quorum_was_lost()
    {
        var clock = new AgreedClock { FollowsWallClock = true };
        clock.Load(BitConverter.GetBytes(40_000L), TimeSpan.Zero);
        clock.TrackSkew(0, TimeSpan.Zero);
        clock.TrackSkew(null, TimeSpan.FromSeconds(30));
        clock.TrackSkew(0, TimeSpan.FromSeconds(32));
        Assert.Equal(40_000, clock.GetNextTimestamp(32_000, TimeSpan.FromSeconds(32)));
    }

    private static async Task AssertSameAsync(TimesGroup[] groups, int count)
    {
        var last = groups.Max(static group => group.Committed);
        var all = new List<long[]>();
        foreach (var group in groups)
        {
            await group.When.Committed().Reaches(last);
            all.Add((await group.QueryAsync(default)).Result);
        }

        Assert.Equal(count, all[0].Length);
        Assert.All(all, times => Assert.Equal(all[0].Order(), times));
    }

    private async Task<(StoredWorld.Host[] Hosts, TimesGroup[] Groups)> StartAsync(GroupOptions options, bool usesSnapshots)
    {
        var hosts = await _stored.StartAsync(3, withClocks: true);
        return (hosts, await JoinAsync(hosts, options, usesSnapshots));
    }

    private async Task<TimesGroup[]> JoinAsync(StoredWorld.Host[] hosts, GroupOptions options, bool usesSnapshots)
    {
        TimesGroup[] groups = [.. hosts.Select(host => host.Node.Groups.Join(StoredWorld.Key, new Times(usesSnapshots), options))];
        await _stored.DiscoverAllAsync();
        await World.UntilAsync(() => groups.All(static group => group.IsOnline), 60, "all are online");
        await World.DelayAsync(3);
        return groups;
    }

    /// <summary>Keeps the time of each command.</summary>
    [WireName("times")]
    private sealed class Times(bool usesSnapshots) : IStateMachine<int, Unit, long[], long>, ISnapshotable, IResettable
    {
        private readonly List<long> _all = [];

        public UniqueId Signature { get; } = UniqueId.From("times v1");

        public IStateSync StateSync { get; } = usesSnapshots ? new SnapshotSync(typeof(Times)) { RetainedCommands = 5 } : new LogReplaySync(typeof(Times));

        public long Apply(int command, in ApplyContext context)
        {
            _all.Add(context.Time.ToUnixTimeMilliseconds());
            return _all[^1];
        }

        public long[] Query(Unit query) => [.. _all];

        public IEnumerable<ReadOnlyMemory<byte>> Save() => [MemoryMarshal.AsBytes(CollectionsMarshal.AsSpan(_all)).ToArray()];

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
        {
            _all.Clear();
            _all.AddRange(MemoryMarshal.Cast<byte, long>(Assert.Single(pieces).Span));
        }

        public void Reset() => _all.Clear();
    }
}
