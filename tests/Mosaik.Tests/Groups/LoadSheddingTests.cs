using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Simulation.Groups;
using Mosaik.Testing;

namespace Mosaik.Tests.Groups;

/// <summary>Writes whose callers give up keep the group's useful rate under overload, and nothing is refused otherwise.</summary>
[Slow]
public sealed class LoadSheddingTests : IDisposable
{
    private readonly SimulatedWorld _world = new();
    private readonly List<Network> _nodes = [];

    public static TheoryData<string> Targets => [.. Enum.GetNames<WriteTarget>()];

    private bool IsReported => _nodes.SelectMany(static node => node.Groups.Drivers).Any(static group => GroupFindings.DiagnoseOverload(group) is { Code: "writes-shed" });

    public void Dispose() => _world.Dispose();

    [Theory, InlineData("Table", 1.5), InlineData("Table", 10), InlineData("Map", 1.5), InlineData("Map", 10)]
    [InlineData("Queue", 1.5), InlineData("Queue", 10), InlineData("Group", 1.5), InlineData("Group", 10)]
    public void Overload_keeps_the_useful_rate_and_leaves_no_trace(string target, double factor) => _world.Run(async () =>
    {
        var (load, capacity) = await StartAsync(target);
        var calls = await load.OfferAsync(factor * capacity, seconds: 40, static number => number % 50 == 0 ? null : 1);
        AssertGoodput(load, capacity, seconds: 28);
        Assert.True(IsReported);
        await DelayAsync(5);
        Assert.All(calls.Where(static call => call.Patience is null), static call => Assert.Equal(WriteResult.Succeeded, call.Result));
        Assert.All(await load.BurstAsync(5 * capacity, patience: 10), static call => Assert.Equal(WriteResult.Succeeded, call.Result));
        await DelayAsync(5);
        Assert.False(IsReported);
        Assert.Null(load.FindViolation());
    });

    [Theory, InlineData("Table", 1.5), InlineData("Table", 10), InlineData("Queue", 1.5), InlineData("Queue", 10)]
    public void A_batch_that_outlasts_its_callers_counts_as_overload(string target, double factor) => _world.Run(async () =>
    {
        var (load, capacity) = await StartAsync(target, WriteLoad.Link with { Bandwidth = 200_000 }, valueLength: 1000);
        await load.OfferAsync(factor * capacity, seconds: 40, static _ => 1);
        AssertGoodput(load, capacity, seconds: 20);
        Assert.True(IsReported);
    });

    [Theory, InlineData("Map", 1.5, "leader"), InlineData("Map", 10, "leader"), InlineData("Map", 10, "follower"), InlineData("Map", 10, "all")]
    [InlineData("Group", 1.5, "follower"), InlineData("Group", 10, "leader"), InlineData("Group", 10, "follower"), InlineData("Group", 10, "all")]
    public void The_writes_in_flight_do_not_clog_a_slow_link(string target, double factor, string writers) => _world.Run(async () =>
    {
        var (load, _) = await StartAsync(target, WriteLoad.Link with { Bandwidth = 200_000 }, valueLength: 1000);
        load.Writers = writers switch { "leader" => [_nodes.FindIndex(IsLeader)], "follower" => load.Writers, _ => [0, 1, 2] };
        var capacity = await load.MeasureCapacityAsync();
        await load.OfferAsync(0.8 * capacity, seconds: 2, static _ => 1);
        await load.OfferAsync(factor * capacity, seconds: writers == "all" ? 36 : 26, static _ => 1); // each writer must detect the overload
        AssertGoodput(load, capacity, seconds: 20);
        await load.OfferAsync(0.8 * capacity, seconds: 2, static _ => 1);
        var calls = await load.OfferAsync(0.8 * capacity, seconds: 3, static _ => 1);
        await DelayAsync(1);
        Assert.All(calls, static call => Assert.Equal(WriteResult.Succeeded, call.Result));
        Assert.Null(load.FindViolation());
    });

    [Theory, InlineData(Consistency.Weak, 0.01), InlineData(Consistency.Strong, 6)] // a strong query still waits for the link
    public void A_query_does_not_wait_for_the_commit_window(Consistency consistency, double seconds) => _world.Run(async () =>
    {
        var (load, capacity) = await StartAsync("Group", WriteLoad.Link with { Bandwidth = 200_000 }, valueLength: 1000);
        await load.OfferAsync(0.8 * capacity, seconds: 1, static _ => 60);
        await load.OfferAsync(10 * capacity, seconds: 1, static _ => 60);
        var query = load.Queries[load.Writers[0]](consistency);
        await DelayAsync(seconds);
        Assert.True(query.IsCompletedSuccessfully);
    });

    [Fact]
    public void A_link_that_becomes_long_keeps_its_throughput() => _world.Run(async () =>
    {
        var (load, capacity) = await StartAsync("Map");
        await load.OfferAsync(0.8 * capacity, seconds: 2, static _ => 30);
        _world.Links.Default = WriteLoad.Link with { MinLatency = TimeSpan.FromMilliseconds(120), MaxLatency = TimeSpan.FromMilliseconds(120) };
        await load.OfferAsync(0.8 * capacity, seconds: 8, static _ => 30);
        Assert.InRange(load.GetGoodput(seconds: 8), 0.72 * capacity, capacity);
    });

    [Theory, MemberData(nameof(Targets))]
    public void Nodes_that_overload_a_group_together_keep_its_useful_rate(string target) => _world.Run(async () =>
    {
        var (load, _) = await StartAsync(target);
        load.Writers = [0, 1, 2];
        var capacity = await load.MeasureCapacityAsync();
        await load.OfferAsync(3 * capacity, seconds: 45, static _ => 1);
        AssertGoodput(load, capacity, seconds: 25);
    });

    [Theory, MemberData(nameof(Targets))]
    public void Nothing_is_refused_below_the_capacity_even_if_half_of_the_callers_give_up(string target) => _world.Run(async () =>
    {
        var (load, capacity) = await StartAsync(target);
        await load.OfferAsync(0.8 * capacity, seconds: 10, static number => number % 2 == 0 ? 0.03 : 1);
        await DelayAsync(2);
        Assert.All(load.Calls, static call => Assert.True(call.Result == WriteResult.Succeeded || call is { Result: WriteResult.Canceled, Patience: < 1 }, $"{call}"));
    });

    [Theory, MemberData(nameof(Targets))]
    public void A_few_impatient_callers_do_not_get_the_patient_ones_refused(string target) => _world.Run(async () =>
    {
        var (load, capacity) = await StartAsync(target);
        await load.OfferAsync(1.5 * capacity, seconds: 12, static number => number % 10 == 0 ? 1 : 60);
        await DelayAsync(15);
        Assert.All(load.Calls, static call => Assert.True(call.Result == WriteResult.Succeeded || call is { Result: WriteResult.Canceled, Patience: 1 }, $"{call}"));
    });

    [Theory, MemberData(nameof(Targets))]
    public void A_canceled_burst_gets_no_later_call_refused(string target) => _world.Run(async () =>
    {
        var (load, capacity) = await StartAsync(target);
        await load.BurstAsync(10 * capacity, patience: 1);
        var calls = await load.OfferAsync(0.7 * capacity, seconds: 8, static _ => 10);
        await DelayAsync(5);
        Assert.All(calls, static call => Assert.Equal(WriteResult.Succeeded, call.Result));
    });

    [Theory, InlineData("Table", true), InlineData("Table", false), InlineData("Map", true), InlineData("Map", false)]
    [InlineData("Queue", true), InlineData("Queue", false), InlineData("Group", true), InlineData("Group", false)]
    public void An_outage_gets_no_call_refused(string target, bool isElection) => _world.Run(async () =>
    {
        var (load, capacity) = await StartAsync(target);
        var isolated = isElection ? _nodes.Single(IsLeader) : _nodes[load.Writers[0]];
        await load.OfferAsync(0.7 * capacity, seconds: 2, static _ => 1);
        _world.Isolate(isolated);
        await load.OfferAsync(0.7 * capacity, seconds: 6, static _ => 1);
        if (!isElection)
            _world.Heal();
        await load.OfferAsync(0.7 * capacity, seconds: 20, static _ => 1);
        TestContext.Current.TestOutputHelper?.WriteLine(load.Summarize());
        Assert.DoesNotContain(load.Calls, static call => call.Result == WriteResult.Refused);
        Assert.InRange(load.GetGoodput(seconds: 3), 0.6 * capacity, capacity);
    });

    [Fact]
    public void An_overloaded_table_gets_no_write_to_another_table_refused() => _world.Run(async () =>
    {
        var (load, capacity) = await StartAsync("Table");
        var others = _nodes[load.Writers[0]].Collections.Database("shop", static schema => new WriteLoad.Shop(schema)).Others;
        using var source = new CancellationTokenSource();
        for (var offer = load.OfferAsync(3 * capacity, seconds: 10, static _ => 1); !offer.IsCompleted;)
            await others.SetAsync(1, "other", cancellationToken: source.Token);
        Assert.True(IsReported);
    });

    [Fact]
    public void A_job_handler_is_never_refused() => _world.Run(async () =>
    {
        var (load, capacity) = await StartAsync("Table");
        var node = _nodes[load.Writers[0]];
        var rows = node.Collections.Database("shop", static schema => new WriteLoad.Shop(schema)).Rows;
        var queue = _nodes.ConvertAll(static node => node.Jobs.WorkQueue<int>("jobs"))[load.Writers[0]];
        var (started, finished) = (0, 0);
        _ = queue.ProcessAsync(async (_, token) =>
        {
            await rows.SetAsync(-++started, "job", cancellationToken: token);
            finished++;
        });
        var offer = load.OfferAsync(10 * capacity, seconds: 20, static _ => 1);
        await DelayAsync(8);
        for (var i = 0; i < 10; i++)
            await queue.EnqueueAsync(i);
        await offer;
        await DelayAsync(5);
        Assert.Equal((10, 10), (started, finished));
    });

    [Fact]
    public void The_handler_of_a_shared_subscription_is_never_refused() => _world.Run(async () =>
    {
        var (load, capacity) = await StartAsync("Table");
        var node = _nodes[load.Writers[0]];
        var rows = node.Collections.Database("shop", static schema => new WriteLoad.Shop(schema)).Rows;
        var producer = _nodes.First(other => other != node).Streams.Produce<Reading>();
        var (started, finished) = (0, 0);
        _ = node.Streams.ProcessAsync<Reading>(async (_, token) =>
        {
            await rows.SetAsync(-++started, "reading", cancellationToken: token);
            finished++;
        }, new() { Name = "store", MaxAttempts = 1 });
        await producer.When.Subscribed();
        var offer = load.OfferAsync(10 * capacity, seconds: 20, static _ => 1);
        await DelayAsync(8);
        for (var i = 0; i < 10; i++)
            await producer.WriteAsync(new Reading(i));
        await offer;
        await producer.FlushAsync();
        Assert.Equal((10, 10), (started, finished));
    });

    [Theory, InlineData(0), InlineData(3)]
    public void A_checked_write_behind_another_one_fails_after_its_own_timeout(double secondsWithoutQuorum) => _world.Run(async () =>
    {
        while (_nodes.Count < 3)
            _nodes.Add(await _world.StartAsync("shop", new() { Replicas = 3 }));
        var map = _nodes.ConvertAll(static node => node.Collections.Map<decimal, int>("prices"))[0];
        await DelayAsync(15);
        await map.SetAsync(0, 0);
        _world.Isolate(_nodes[0]);
        await DelayAsync(secondsWithoutQuorum);
        List<Task<double>> writes = [];
        foreach (var pause in (double[])[1, 5, 0])
        {
            writes.Add(MeasureFailureAsync());
            await DelayAsync(pause);
        }

        Assert.All(await Task.WhenAll(writes), static seconds => Assert.InRange(seconds, 14.9, 17));

        async Task<double> MeasureFailureAsync()
        {
            var start = _world.Time.GetTimestamp();
            await Assert.ThrowsAnyAsync<CollectionOfflineException>(async () => await map.SetAsync(1, 1));
            return _world.Time.GetElapsedTime(start).TotalSeconds;
        }
    });

    private static bool IsLeader(Network node) => node.Groups.Drivers[0].Status.Current.IsLeader;

    private static void AssertGoodput(WriteLoad load, int capacity, double seconds)
    {
        var goodput = load.GetGoodput(seconds);
        TestContext.Current.TestOutputHelper?.WriteLine($"{goodput:0} of {capacity} writes per second succeed\n{load.Summarize()}");
        Assert.InRange(goodput, 0.8 * capacity, double.MaxValue);
    }

    private Task DelayAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    private async Task<(WriteLoad Load, int Capacity)> StartAsync(string target, LinkConditions? link = null, int valueLength = 8000)
    {
        var load = new WriteLoad(_world.Time, valueLength);
        while (_nodes.Count < 3)
        {
            _nodes.Add(await _world.StartAsync("shop", new() { Replicas = 3 }));
            load.Open(_nodes[^1], Enum.Parse<WriteTarget>(target));
        }

        await DelayAsync(15);
        _world.Links.Default = link ?? WriteLoad.Link;
        load.Writers = [_nodes.FindIndex(static node => !IsLeader(node))];
        return (load, await load.MeasureCapacityAsync());
    }

    private sealed record Reading(int Number);
}
