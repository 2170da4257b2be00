using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;
using Blobs = Mosaik.Groups.Group<byte[], Mosaik.Groups.Unit, int>;

namespace Mosaik.Tests.Groups;

/// <summary>A transfer on a slow link may exceed every timeout, as long as it makes progress.</summary>
public sealed class SlowLinkGroupTests : IDisposable
{
    private const int Megabyte = 1 << 20;

    private readonly GroupWorld _world = new();
    private Network[] _nodes = [];

    public void Dispose() => _world.Dispose();

    [Theory, Slow]
    [InlineData(false, true, false), InlineData(false, false, false), InlineData(true, true, false), InlineData(true, false, false)]
    [InlineData(false, false, true)]
    public void A_large_command_completes_without_failing_other_calls(bool isMajority, bool byLeader, bool isPlain) => _world.Run(async () =>
    {
        var groups = await JoinAsync("blobs", (isMajority ? GroupOptions.Replicas(3) : new GroupOptions()) with { DisablesExtensions = isPlain });
        var leadership = groups[0].LeadershipToken;
        Throttle(20);
        var start = _world.Now;
        var large = groups[byLeader ? 0 : 1].ExecuteAsync(new byte[8 * Megabyte]).AsTask();
        List<Task> others = [];
        while (!large.IsCompleted)
        {
            others.AddRange(groups.Select(static g => g.ExecuteAsync([1]).AsTask()));
            others.AddRange(groups.Select(static g => g.QueryAsync(default, Consistency.Strong).AsTask()));
            await _world.DelayAsync(0.25);
        }

        await large;
        await Task.WhenAll(others);
        Assert.InRange((_world.Now - start).TotalSeconds, 3, 20);
        Assert.False(leadership.IsCancellationRequested);
        Assert.Equal(1 + (others.Count / 2), (await groups[2].QueryAsync(default, Consistency.Strong)).Result);
    });

    // The transport buffers the whole command, so only the receiver can observe progress.
    [Fact]
    public void A_command_that_is_fully_buffered_by_the_transport_does_not_time_out() => _world.Run(async () =>
    {
        var groups = await JoinAsync("blobs", GroupOptions.Replicas(3));
        var leadership = groups[0].LeadershipToken;
        Throttle(1);
        await groups[1].ExecuteAsync(new byte[Megabyte / 2]);
        Assert.False(leadership.IsCancellationRequested);
    });

    [Fact]
    public void Large_commands_of_two_groups_do_not_starve_each_other() => _world.Run(async () =>
    {
        Blobs[] leaders = [];
        _nodes = await _world.StartManyAsync(2);
        await _world.DiscoverAsync(_nodes);
        foreach (var name in (string[])["one", "other"])
            leaders = [.. leaders, (await JoinAsync(name, new GroupOptions()))[0]];
        var leaderships = Array.ConvertAll(leaders, static g => g.LeadershipToken);
        Throttle(20);
        await Task.WhenAll(leaders.Select(static g => g.ExecuteAsync(new byte[12 * Megabyte]).AsTask()));
        Assert.DoesNotContain(leaderships, static l => l.IsCancellationRequested);
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_burst_of_forwarded_commands_does_not_time_out(bool isMajority) => _world.Run(async () =>
    {
        var groups = await JoinAsync("blobs", isMajority ? GroupOptions.Replicas(3) : new GroupOptions());
        var leadership = groups[0].LeadershipToken;
        Throttle(1);
        var start = _world.Now;
        await Task.WhenAll(Enumerable.Range(0, 12_000).Select(i => groups[1 + (i % 2)].ExecuteAsync(new byte[100]).AsTask()).ToArray());
        Assert.InRange((_world.Now - start).TotalSeconds, 6, 60);
        Assert.False(leadership.IsCancellationRequested);
    });

    [Fact]
    public void A_stalled_command_times_out() => _world.Run(async () =>
    {
        var groups = await JoinAsync("blobs", GroupOptions.Replicas(3));
        Throttle(20);
        var large = groups[1].ExecuteAsync(new byte[15 * Megabyte]).AsTask();
        await _world.DelayAsync(4);
        Assert.False(large.IsCompleted);
        _world.Partition([_nodes.Single(n => n.Local.Id == groups[0].Leader)], _nodes.Where(n => n.Local.Id != groups[0].Leader));
        var error = await Assert.ThrowsAsync<GroupOfflineException<byte[]>>(() => large.WaitAsync(TimeSpan.FromSeconds(2.5), _world.Time));
        Assert.Equal(OfflineOutcome.Unknown, error.Outcome);
    });

    private void Throttle(int megabits) => _world.Transports.Links.Default = new LinkConditions
    {
        Bandwidth = megabits * 1_000_000L / 8,
        MinLatency = TimeSpan.FromMilliseconds(5),
        MaxLatency = TimeSpan.FromMilliseconds(6),
    };

    /// <summary>Joins a group on all nodes and returns the handles. The first node leads every group.</summary>
    private async Task<Blobs[]> JoinAsync(string name, GroupOptions options)
    {
        if (_nodes.Length == 0)
        {
            _nodes = await _world.StartManyAsync(3);
            await _world.DiscoverAsync(_nodes);
        }

        var delayed = options with { Consensus = options.Consensus with { BootstrapDelay = TimeSpan.FromSeconds(5) } };
        var groups = _nodes.Select((n, i) => n.Groups.Join(GroupKey.FromSecret(name), new Tally(), i == 0 ? options : delayed)).ToArray();
        foreach (var group in groups)
            await _world.WithinAsync(group.When.RosterComplete().WaitAsync(), 30);
        await _world.DelayAsync(3);
        Assert.True(groups[0].IsLeader);
        return groups;
    }

    [WireName("tally")]
    private sealed class Tally : IStateMachine<byte[], Unit, int>
    {
        private int _count;

        public UniqueId Signature { get; } = UniqueId.From("tally");

        public void Apply(byte[] command, in ApplyContext context) => _count++;

        public int Query(Unit query) => _count;
    }
}
