using System.Net;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Tests.Networking;

/// <summary>What waiting for a silent peer costs, and what it leaves unchanged.</summary>
public sealed class OutageTests : IDisposable
{
    private readonly QuicCluster _cluster = new(seed: 1);

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void A_peer_that_answers_is_never_probed() => _cluster.Run(async () =>
    {
        Network a = await _cluster.StartAsync(), b = await _cluster.StartAsync();
        var returnCount = 0;
        a.Local.PeerReturned = b.Local.PeerReturned = _ => returnCount++;
        var producer = a.Streams.Produce<int>("numbers");
        b.Streams.Consume<int>("numbers");
        await _cluster.DelayAsync(120);
        Assert.Equal((true, 0, false, false), (producer.IsOnline, returnCount, a.Local.IsSilent(b.Local.Id), b.Local.IsSilent(a.Local.Id)));
    });

    [Fact]
    public void Handshakes_succeed_with_a_round_trip_of_two_seconds_even_after_a_partition() => _cluster.Run(async () =>
    {
        _cluster.SetRoundTrip(2);
        var (a, b) = await StartPairAsync();
        var producer = a.Streams.Produce<int>("numbers");
        b.Streams.Consume<int>("numbers");
        await _cluster.UntilAsync(() => producer.IsOnline, 60, "the subscription");
        Partition(a, b);
        await _cluster.DelayAsync(100);
        Assert.True(!producer.IsOnline && b.Local.IsSilent(a.Local.Id));
        _cluster.Wire.Links.Heal();
        await _cluster.UntilAsync(() => producer.IsOnline, 30, "the new subscription");
    });

    [Theory, Slow, InlineData(480), InlineData(510), InlineData(540)]
    public void A_slow_link_does_not_wait_for_the_thorough_probes_of_departed_peers(int partitionSeconds) => _cluster.Run(async () =>
    {
        _cluster.SetRoundTrip(1.2);
        List<Network> nodes = [];
        while (nodes.Count < 14)
            nodes.Add(await _cluster.StartAsync());
        var producers = nodes.Skip(1).Select(static node => node.Streams.Produce<int>("numbers")).ToList();
        nodes[0].Streams.Consume<int>("numbers");
        await _cluster.UntilAsync(() => producers.TrueForAll(static producer => producer.IsOnline), 200, "the subscriptions");
        Partition(nodes[0], nodes[1]);
        foreach (var node in nodes.Skip(2))
            await _cluster.PowerOffAsync(node);
        await _cluster.DelayAsync(partitionSeconds);
        Assert.True(!producers[0].IsOnline && nodes[0].Local.IsSilent(nodes[1].Local.Id));
        _cluster.Wire.Links.Heal();
        await _cluster.UntilAsync(() => producers[0].IsOnline, 20, "the new subscription"); // thirteen peers share one quick probe per 0.9 s
    });

    [Fact]
    public void The_backoff_of_an_application_keeps_its_delay() => _cluster.Run(async () =>
    {
        var (a, b) = await StartPairAsync();
        a.Streams.Produce<int>("numbers");
        var plain = b.Streams.Consume<int>("numbers");
        var patient = b.Streams.Consume(new ConsumerOptions<int>
        {
            StreamId = plain.StreamId,
            Backoff = static () => new ExponentialBackoff { Initial = TimeSpan.FromSeconds(50), Multiplier = 1, Jitter = 0 },
        });
        await _cluster.UntilAsync(() => plain.IsOnline && patient.IsOnline, 10, "the subscriptions");
        Partition(a, b);
        await _cluster.UntilAsync(() => !patient.IsOnline, 40, "the idle timeout");
        await _cluster.DelayAsync(70); // the first attempt lasts from 50 s to 60 s
        _cluster.Wire.Links.Heal();
        await _cluster.UntilAsync(() => plain.IsOnline, 2.5, "the default backoff");
        Assert.InRange(await _cluster.UntilAsync(() => patient.IsOnline, 41, "the second attempt"), 37, 41);
    });

    [Fact]
    public void A_refusal_keeps_its_delay_when_its_peer_returns() => _cluster.Run(async () =>
    {
        var (a, b) = await StartPairAsync();
        var isAllowed = false;
        a.Streams.Produce(new ProducerOptions<int> { StreamId = "numbers", AcceptIf = _ => isAllowed });
        var consumer = b.Streams.Consume<int>("numbers");
        await _cluster.DelayAsync(96); // the fifth refusal starts a delay of at least 48 s
        Partition(a, b);
        await Assert.ThrowsAsync<MosaikTimeoutException>(async () => await ConnectAsync(b, a.Local.Address));
        Assert.True(b.Local.IsSilent(a.Local.Id));
        isAllowed = true;
        _cluster.Wire.Links.Heal();
        await _cluster.DelayAsync(5);
        Assert.False(b.Local.IsSilent(a.Local.Id) || consumer.IsOnline);
        await _cluster.UntilAsync(() => consumer.IsOnline, 72, "the next attempt");
    });

    [Fact]
    public void Attempts_fail_as_soon_as_before_and_a_new_address_is_tried_immediately() => _cluster.Run(async () =>
    {
        Network a = await _cluster.StartAsync(WithoutSeeds), b = await _cluster.StartAsync(WithoutSeeds);
        var formerAddress = new EndpointAddress(a.Local.Id, new TransportAddress.Ip(new IPEndPoint(QuicCluster.HostOf(a), 1)));
        for (var i = 0; i < 3; i++)
            await Assert.ThrowsAsync<MosaikTimeoutException>(async () => await ConnectAsync(b, formerAddress));
        Assert.True(b.Local.IsSilent(a.Local.Id));
        var failedAt = _cluster.Now;
        Assert.InRange(failedAt, 30, 31);

        await Assert.ThrowsAsync<LinkException>(async () => await ConnectAsync(b, new EndpointAddress(a.Local.Id))); // no address is known
        await ConnectAsync(b, a.Local.Address);
        Assert.InRange(_cluster.Now - failedAt, 0, 0.1);
    });

    [Fact, Slow]
    public void A_hundred_departed_instances_cost_at_most_two_packets_per_second_after_ten_minutes() => _cluster.Run(async () =>
    {
        var survivor = await _cluster.StartAsync();
        survivor.Streams.Consume<int>("numbers");
        var neighbor = await _cluster.StartAsync();
        HashSet<IPAddress> departedHosts = [];
        for (var wave = 0; wave < 10; wave++)
        {
            List<Network> instances = [];
            for (var i = 0; i < 10; i++)
                instances.Add(await _cluster.StartAsync(static options => options with { Discovery = new() { AnnounceInterval = TimeSpan.FromMinutes(1) } }));
            instances.ForEach(static instance => instance.Streams.Produce<int>("numbers"));
            await _cluster.DelayAsync(3);
            departedHosts.UnionWith(instances.Select(QuicCluster.HostOf));
            foreach (var instance in instances)
                await _cluster.PowerOffAsync(instance);
        }

        await _cluster.DelayAsync(540);
        Dictionary<IPAddress, int> packets = [];
        _cluster.Wire.Tap = (from, to, _) => packets[from.Address] = packets.GetValueOrDefault(from.Address) + (departedHosts.Contains(to.Address) ? 1 : 0);
        for (var minute = 10; minute < 25; minute++)
        {
            packets.Clear();
            await _cluster.DelayAsync(60);
            TestContext.Current.TestOutputHelper?.WriteLine($"minute {minute}: {string.Join(", ", packets.Values)} packets");
            Assert.InRange(packets.Values.Max(), 1, 120);
        }

        Assert.Equal(neighbor.Local.Id, Assert.Single(survivor.Discovery.Catalog.SignedPeers).Id);
    });

    private static NetworkOptions WithoutSeeds(NetworkOptions options) => options with { Peers = [] };

    private static async Task ConnectAsync(Network node, EndpointAddress address) =>
        (await node.Local.ConnectAsync(WireProtocol.Sync, address, default)).Abort(CloseCode.None, "");

    private async Task<(Network A, Network B)> StartPairAsync()
    {
        Network a = await _cluster.StartAsync(WithoutSeeds), b = await _cluster.StartAsync(WithoutSeeds);
        await b.SyncWithAsync(a.Local.Address);
        return (a, b);
    }

    private void Partition(Network a, Network b) => _cluster.Wire.Links.Partition([QuicCluster.HostOf(a)], [QuicCluster.HostOf(b)]);
}
