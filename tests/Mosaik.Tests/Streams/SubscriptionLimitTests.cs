using Mosaik.Functions;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Streams;

/// <summary>Many subscriptions between two nodes, with real QUIC.</summary>
public sealed class SubscriptionLimitTests : IDisposable
{
    private readonly QuicCluster _cluster = new(seed: 1);

    public void Dispose() => _cluster.Dispose();

    [Fact, Slow]
    public void Two_nodes_with_the_network_key_share_2000_subscriptions() => _cluster.Run(async () =>
    {
        Network gateway = await _cluster.StartAsync(), collector = await _cluster.StartAsync();
        var (producers, consumers) = Open(gateway, collector, count: 2000);
        await _cluster.UntilAsync(() => consumers.Exists(static consumer => consumer.IsOnline), 10, "the first subscription");
        await AssertOtherSubsystemsWorkAsync(gateway, collector);

        var seconds = await _cluster.UntilAsync(() => producers.TrueForAll(static producer => producer.IsOnline), 3, "all subscriptions");
        TestContext.Current.TestOutputHelper?.WriteLine($"online after {seconds:F2} s");
        producers.ForEach(static producer => producer.TrySend(1));
        await _cluster.DelayAsync(1);
        Assert.All(consumers, static consumer => Assert.True(consumer.TryRead(out _)));
    });

    [Fact, Slow]
    public void An_open_network_names_its_limit_and_other_subsystems_still_work() => _cluster.Run(async () =>
    {
        Network gateway = await _cluster.StartAsync(WithoutKey), collector = await _cluster.StartAsync(WithoutKey);
        var (_, consumers) = Open(gateway, collector, count: 400);
        await _cluster.DelayAsync(15);

        var refused = consumers.FindAll(static consumer => !consumer.IsOnline);
        Assert.Equal(400 - 256, refused.Count);
        Assert.All(refused, static consumer => Assert.Contains("at most 256 subscriptions per peer", consumer.WaitReason, StringComparison.Ordinal));
        await AssertOtherSubsystemsWorkAsync(gateway, collector);

        await consumers.First(static consumer => consumer.IsOnline).DisposeAsync();
        await _cluster.UntilAsync(() => refused.Exists(static consumer => consumer.IsOnline), 5, "a free place is used");

        static NetworkOptions WithoutKey(NetworkOptions options) => options with { Key = null };
    });

    [Fact, Slow]
    public void Many_consumers_with_their_own_backoff_give_up_a_dead_producer_together() => _cluster.Run(async () =>
    {
        var streams = new StreamsOptions { Backoff = static () => new ExponentialBackoff { MaxElapsed = TimeSpan.FromSeconds(5) } };
        Network gateway = await _cluster.StartAsync(), collector = await _cluster.StartAsync(options => options with { Streams = streams });
        var (_, consumers) = Open(gateway, collector, count: 200);
        await _cluster.UntilAsync(() => consumers.TrueForAll(static consumer => consumer.IsOnline), 10, "the subscriptions");
        await _cluster.PowerOffAsync(gateway);

        // The idle timeout of 30 s is followed by one attempt, which can wait and connect for 10 s each.
        await _cluster.UntilAsync(() => consumers.TrueForAll(static consumer => consumer.Producers.Count == 0), 65, "all channels terminate");
    });

    private static (List<Producer<int>> Producers, List<Consumer<int>> Consumers) Open(Network gateway, Network collector, int count) => (
        [.. Enumerable.Range(0, count).Select(i => gateway.Streams.Produce<int>($"device/{i}"))],
        [.. Enumerable.Range(0, count).Select(i => collector.Streams.Consume<int>($"device/{i}"))]);

    private async Task AssertOtherSubsystemsWorkAsync(Network gateway, Network collector)
    {
        var echo = new FunctionDefinition<int, int>("echo");
        gateway.Functions.Serve(echo, static (value, _) => value);
        var call = collector.Functions.Caller(echo).CallAsync(1).AsTask();
        var (writer, reader) = (gateway.Collections.Cache<int, int>("cache"), collector.Collections.Cache<int, int>("cache"));
        await _cluster.UntilAsync(
            () =>
            {
                writer.Set(1, 1);
                return call.IsCompletedSuccessfully && reader.TryGetValue(1, out _);
            },
            3, "a function and a cache");
    }
}
