using Mosaik.Groups;
using Mosaik.Primitives;
using NumberGroup = Mosaik.Groups.Group<int, Mosaik.Groups.Unit, int[], int>;

namespace Mosaik.Tests.Groups.Calls;

/// <summary>Calls with <see cref="CallOptions"/> wait for a leader, and are retried as their policy allows.</summary>
public sealed class CallOptionsTests
{
    private static readonly CallOptions NoTimeout = new() { Timeout = Timeout.InfiniteTimeSpan };

    [Fact]
    public void Calls_that_are_made_before_there_is_a_leader_are_executed_in_order() => Run(1, async world =>
    {
        var node = await world.StartAsync();
        var group = Join(node, GroupOptions.Replicas(3));
        var one = group.ExecuteAsync(1, NoTimeout).AsTask();
        var many = group.ExecuteManyAsync([2, 3], NoTimeout).AsTask();
        var strong = group.QueryAsync(default, Consistency.Strong, NoTimeout).AsTask();
        var weak = group.QueryAsync(default, Consistency.Weak, NoTimeout).AsTask();
        await world.DelayAsync(100);
        Assert.DoesNotContain((Task[])[one, many, strong, weak], static call => call.IsCompleted);

        var others = await world.StartManyAsync(2);
        Array.ForEach(others, static other => Join(other, GroupOptions.Replicas(3)));
        await world.DiscoverAsync([node, .. others]);
        await Task.WhenAll(one, many, strong, weak).WaitAsync(TimeSpan.FromSeconds(60), world.Time);
        var (first, rest) = (await one, await many);
        Assert.Equal([1, 2, 3], rest.Select(static r => r.Reply).Prepend(first.Reply));
    });

    [Fact]
    public void Without_a_leader_every_kind_of_call_fails_at_its_timeout() => Run(1, async world =>
    {
        var group = Join(await world.StartAsync(), GroupOptions.Replicas(3) with { RepeatableCalls = true });
        var (options, start) = (new CallOptions { Timeout = TimeSpan.FromSeconds(7) }, world.Now);
        Task[] calls =
        [
            group.ExecuteAsync(1, options).AsTask(), group.ExecuteOnceAsync(2, null, options).AsTask(),
            group.QueryAsync(default, Consistency.Strong, options).AsTask(), group.QueryAsync(default, Consistency.Weak, options).AsTask(),
        ];
        await Task.WhenAny(calls);
        Assert.Equal(7, (world.Now - start).TotalSeconds, 1);
        await world.DelayAsync(0.1);
        Assert.All(calls[..2], static call => Assert.Equal(
            OfflineOutcome.NotSubmitted, Assert.IsType<GroupOfflineException<int>>(call.Exception?.InnerException).Outcome));
        Assert.All(calls[2..], static call => Assert.IsType<GroupQueryOfflineException<Unit>>(call.Exception?.InnerException));
    });

    [Fact]
    public void A_canceled_call_frees_its_place_in_the_queue() => Run(1, async world =>
    {
        var group = Join(await world.StartAsync(), GroupOptions.Replicas(3) with { CommandQueueCapacity = 2 });
        using var cancellation = new CancellationTokenSource();
        var call = group.ExecuteManyAsync([1, 2], new CallOptions { Timeout = TimeSpan.FromHours(1) }, cancellation.Token).AsTask();
        await world.DelayAsync(5);
        cancellation.Cancel();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);
        await Assert.ThrowsAsync<GroupOfflineException<int>>(() => world.WithinAsync(group.ExecuteAsync(3, default), 2));
    });

    [Fact]
    public void Calls_that_wait_forever_do_not_block_the_queue_and_are_executed_in_order() => Run(1, async world =>
    {
        var node = await world.StartAsync();
        var group = Join(node, GroupOptions.Replicas(3) with { CommandQueueCapacity = 2 });
        var waiting = Enumerable.Range(1, 7).Select(number => group.ExecuteAsync(number, NoTimeout).AsTask()).ToArray();
        await Assert.ThrowsAsync<GroupOfflineException<int>>(() => world.WithinAsync(group.ExecuteAsync(8), 2));
        await Assert.ThrowsAsync<GroupOfflineException<int>>(() => world.WithinAsync(group.ExecuteAsync(9, new CallOptions()), 16));

        var others = await world.StartManyAsync(2);
        Array.ForEach(others, static other => Join(other, GroupOptions.Replicas(3)));
        await world.DiscoverAsync([node, .. others]);
        var replies = await Task.WhenAll(waiting).WaitAsync(TimeSpan.FromSeconds(60), world.Time);
        Assert.Equal(Enumerable.Range(1, 7), replies.Select(static r => r.Reply));
    });

    /// <summary>The leader is cut off at a seeded moment, while every member writes batches and reads.</summary>
    [Theory, Slow]
    [InlineData(RetryPolicy.IfNotExecuted), InlineData(RetryPolicy.Idempotent)]
    public void A_failover_under_load_keeps_the_promise_of_the_policy(RetryPolicy policy)
    {
        var (duplicates, retried) = (0, 0);
        for (var seed = 1UL; seed <= 12; seed++)
        {
            Run(seed, async world =>
            {
                var nodes = await world.StartManyAsync(3);
                await world.DiscoverAsync(nodes);
                var groups = Array.ConvertAll(nodes, static node => Join(node, GroupOptions.Replicas(3)));
                await world.UntilAsync(() => groups.All(static g => g.Voters.Count == 3 && g.IsOnline), 30, "the group is complete");
                world.Transports.Links.Default = world.Transports.Links.Default with { MaxLatency = TimeSpan.FromMilliseconds(9) };
                List<int> acknowledged = [];
                var clients = groups.Select((group, i) => RunClientAsync(group, first: 1000 * i)).ToArray();
                await world.DelayAsync(0.05 + (0.003 * seed));
                var leader = nodes[Array.FindIndex(groups, static g => g.IsLeader)];
                world.Partition([leader], nodes.Where(node => node != leader));
                await world.DelayAsync(15);
                world.Transports.Links.Heal();
                await Task.WhenAll(clients).WaitAsync(TimeSpan.FromSeconds(90), world.Time);

                var log = (await groups[0].QueryAsync(default, Consistency.Strong, NoTimeout)).Result;
                Assert.Empty(acknowledged.Except(log));
                Assert.All(log.Distinct().GroupBy(static n => n / 1000), static client => Assert.Equal(client.Order(), client));
                duplicates += log.Length - log.Distinct().Count();

                async Task RunClientAsync(NumberGroup group, int first)
                {
                    for (var next = first; next < first + 40; next += 2)
                    {
                        var term = group.LogPosition.Term;
                        try
                        {
                            await group.ExecuteManyAsync([next, next + 1], NoTimeout with { Retry = policy });
                            retried += group.LogPosition.Term > term ? 1 : 0;
                        }
                        catch (GroupOfflineException error)
                            when (error.Reason == OfflineReason.ReplyLost || (policy, error.Outcome) is (RetryPolicy.IfNotExecuted, OfflineOutcome.Unknown))
                        {
                            // These commands are unique, so a batch that is not retried must be in the log.
                        }

                        acknowledged.AddRange([next, next + 1]);
                        if (next % 8 == 0)
                            Assert.Contains(next + 1, (await group.QueryAsync(default, Consistency.Strong, NoTimeout)).Result);
                    }
                }
            });
        }

        Assert.True(retried > 0);
        Assert.Equal(policy == RetryPolicy.Idempotent, duplicates > 0);
    }

    [Fact]
    public void A_negative_timeout_is_rejected() =>
        Assert.Throws<ArgumentOutOfRangeException>(static () => new CallOptions { Timeout = TimeSpan.FromSeconds(-2) });

    private static NumberGroup Join(Network node, GroupOptions options) =>
        node.Groups.Join<int, Unit, int[], int>(GroupWorld.Key, new Numbers(), options);

    private static void Run(ulong seed, Func<GroupWorld, Task> scenario)
    {
        using var world = new GroupWorld(seed);
        world.Run(() => scenario(world));
    }

    /// <summary>A list that replies with its length.</summary>
    [WireName("tests::Numbers")]
    private sealed class Numbers : IStateMachine<int, Unit, int[], int>
    {
        private readonly List<int> _all = [];

        public UniqueId Signature => UniqueId.From("numbers");

        public int Apply(int command, in ApplyContext context)
        {
            _all.Add(command);
            return _all.Count;
        }

        public int[] Query(Unit query) => [.. _all];
    }
}
