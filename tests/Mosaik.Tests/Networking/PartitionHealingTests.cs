using Mosaik.Functions;
using Mosaik.Groups;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Tests.Networking;

/// <summary>Every subsystem works again soon after a network partition has healed, with real QUIC (docs/operations/healing.md).</summary>
public sealed class PartitionHealingTests
{
    private const int Voters = 3;

    [Theory, Slow]
    [InlineData("isolated", 2.5, new[] { 4.3, 8.1, 17.6, 32.4, 100.2, 310.5, 599.7 })]
    [InlineData("separated", 2.5, new[] { 7.2, 28.5, 170.3, 599.4 })]
    [InlineData("deaf", 2.5, new[] { 12.7, 130.1, 31.2 })]
    [InlineData("mute", 2.5, new[] { 21.2, 420.6, 31.2, 58.4 })]
    [InlineData("separated", 10, new[] { 7500.5 })]
    public void Every_subsystem_works_soon_after_a_partition(string kind, double limit, double[] durations)
    {
        using var cluster = new QuicCluster((ulong)durations[0]);
        cluster.Run(async () =>
        {
            // The last node is no replica. It is the client of the work queue.
            List<Network> nodes = [];
            for (var i = 0; i <= Voters; i++)
                nodes.Add(await cluster.StartAsync(static options => options with { Replicas = Voters }));
            List<Func<Task>> senders = [];
            var checks = Enumerable.Range(0, nodes.Count).SelectMany(index => OpenSubsystems(cluster, nodes, index, senders)).ToList();
            Assert.InRange((await MeasureAsync(cluster, checks, senders)).Values.Max(), 0, 60);
            foreach (var (round, seconds) in durations.Index())
            {
                await cluster.DelayAsync(20);
                Cut(cluster, kind, nodes, nodes[round % Voters]);
                await cluster.DelayAsync(seconds);
                cluster.Wire.Links.Heal();
                var times = await MeasureAsync(cluster, checks, senders);
                var summary = $"{kind} for {seconds} s: " + string.Join(", ", times.Select(static time => $"{time.Key} {time.Value:F2}"));
                TestContext.Current.TestOutputHelper?.WriteLine(summary);
                Assert.True(times.Values.Max() <= limit, summary);
            }
        });
    }

    // The producer closes its connections after 30 s, whereas the consumer has kept receiving, and needs a stateless reset for each.
    [Fact, Slow]
    public void Many_streams_work_soon_after_a_partition_that_only_the_producer_has_noticed()
    {
        using var cluster = new QuicCluster(seed: 1);
        cluster.Run(async () =>
        {
            var (sender, receiver) = (await cluster.StartAsync(), await cluster.StartAsync());
            var sentAt = new double[20];
            var producers = sentAt.Select((_, index) => sender.Streams.Produce<double>($"times/{index}")).ToList();
            foreach (var index in Enumerable.Range(0, sentAt.Length))
                _ = ReadAsync(receiver.Streams.Consume<double>($"times/{index}"), time => sentAt[index] = time);
            await SendAsync(seconds: 10);
            foreach (var seconds in (double[])[31.2, 40.4, 55.7])
            {
                cluster.Wire.Links.Block(QuicCluster.HostOf(receiver), QuicCluster.HostOf(sender));
                await SendAsync(seconds);
                cluster.Wire.Links.Heal();
                var healedAt = cluster.Now;
                await SendAsync(seconds: 2.4);
                Assert.DoesNotContain(sentAt, time => time < healedAt);
                await SendAsync(seconds: 5);
            }

            async Task SendAsync(double seconds)
            {
                var end = cluster.Now + seconds;
                while (cluster.Now < end)
                {
                    producers.ForEach(producer => producer.TrySend(cluster.Now));
                    await cluster.DelayAsync(0.1);
                }
            }
        });
    }

    [Fact, Slow]
    public void Halves_that_have_given_up_on_each_other_rejoin_through_their_seeds()
    {
        using var cluster = new QuicCluster(seed: 1);
        cluster.Run(async () =>
        {
            List<Network> nodes = [];
            for (var i = 0; i < 4; i++)
                nodes.Add(await cluster.StartAsync());
            await cluster.DelayAsync(60);
            cluster.Wire.Links.Partition(nodes[..2].Select(QuicCluster.HostOf), nodes[2..].Select(QuicCluster.HostOf));
            await cluster.DelayAsync(5000);
            cluster.Wire.Links.Heal();
            await cluster.UntilAsync(() => nodes.TrueForAll(static node => node.Discovery.Catalog.SignedPeersCount == 3), 10, "all know all");
        });
    }

    private static void Cut(QuicCluster cluster, string kind, List<Network> nodes, Network victim)
    {
        foreach (var (from, to) in nodes.SelectMany(from => nodes.Where(to => to != from).Select(to => (from, to))))
        {
            if (kind == "separated" || (from == victim && kind != "deaf") || (to == victim && kind != "mute"))
                cluster.Wire.Links.Block(QuicCluster.HostOf(from), QuicCluster.HostOf(to));
        }
    }

    /// <summary>Repeats each check until it succeeds, and returns the longest time of each subsystem.</summary>
    private static async Task<SortedDictionary<string, double>> MeasureAsync(QuicCluster cluster, List<Check> checks, List<Func<Task>> senders)
    {
        var start = cluster.Now;
        SortedDictionary<string, double> times = new(StringComparer.Ordinal);
        var finished = Task.WhenAll(checks.Select(async check =>
        {
            while (!await TryAsync(check) && cluster.Now - start < 100)
                await cluster.DelayAsync(0.05);
            times[check.Subsystem] = cluster.Now - start;
        }));
        await Task.WhenAll(senders.Select(async send =>
        {
            while (!finished.IsCompleted)
                await Task.WhenAll(send(), cluster.DelayAsync(0.1));
        }));
        await finished;
        return times;

        async Task<bool> TryAsync(Check check)
        {
            try
            {
                return await check.WorksSince(start);
            }
            catch (MosaikException)
            {
                return false; // the subsystem has not recovered yet
            }
        }
    }

    private static IEnumerable<Check> OpenSubsystems(QuicCluster cluster, List<Network> nodes, int index, List<Func<Task>> senders)
    {
        var node = nodes[index];
        yield return new("discovery", _ => Task.FromResult(node.Discovery.Catalog.SignedPeersCount == Voters && !node.Discovery.Driver.IsIsolated));
        var queue = node.Jobs.WorkQueue<int>("jobs", index == Voters ? new() { Role = GroupRole.Client } : null);
        yield return new(index == Voters ? "queue client" : "queue", async _ => await queue.EnqueueAsync(1));
        if (index == Voters)
            yield break;

        var (next, previous) = ((index + 1) % Voters, (index + Voters - 1) % Voters);
        yield return new("readiness", _ => Task.FromResult(node.CheckReadiness().IsReady));

        var (producer, consumer) = (node.Streams.Produce<double>($"times/{index}"), node.Streams.Consume<double>($"times/{previous}"));
        var broadcast = node.Streams.Broadcast<double>("times");
        double streamedAt = double.MinValue, broadcastAt = double.MinValue;
        _ = ReadAsync(consumer, sentAt => streamedAt = sentAt);
        _ = ReadAsync(broadcast, message => broadcastAt = !message.IsGap && message.From == nodes[previous].Local.Id ? message.Datum : broadcastAt);
        yield return new("stream", since => Task.FromResult(streamedAt >= since));
        yield return new("broadcast", since => Task.FromResult(broadcastAt >= since));

        var cache = node.Collections.Cache<int, double>("times");
        yield return new("cache", since => Task.FromResult(cache.TryGetValue(previous, out var setAt) && setAt >= since));
        senders.Add(async () =>
        {
            cache.Set(index, cluster.Now);
            producer.TrySend(cluster.Now);
            await broadcast.SendAsync(cluster.Now);
        });

        node.Functions.Serve(new FunctionDefinition<int, int>($"echo/{index}"), static (value, _) => value);
        var caller = node.Functions.Caller(new FunctionDefinition<int, int>($"echo/{next}"));
        yield return new("function", async _ => await caller.CallAsync(1) == 1);

        var reportedAt = double.MinValue;
        var timing = new PollTiming(Interval: TimeSpan.FromSeconds(0.5), ReconnectInterval: TimeSpan.FromSeconds(0.5), Timeout: TimeSpan.FromSeconds(3));
        new StatusPoller(node.Local, nodes[next].Local.Id, timing, static () => new StatusRequest(StatusDepth.Name), _ => reportedAt = cluster.Now)
            .Start();
        yield return new("status poll", since => Task.FromResult(reportedAt >= since));
    }

    private static async Task ReadAsync<T>(IAsyncEnumerable<T> messages, Action<T> onMessage)
    {
        await foreach (var message in messages)
            onMessage(message);
    }

    private sealed record Check(string Subsystem, Func<double, Task<bool>> WorksSince);
}
