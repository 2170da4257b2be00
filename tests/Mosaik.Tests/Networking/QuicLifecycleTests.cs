using System.Net;
using System.Reflection;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Streams;
using Mosaik.Testing;

namespace Mosaik.Tests.Networking;

/// <summary>Tests connection migration, throughput and cleanup, with real QUIC over in-memory hosts in virtual time.</summary>
public sealed class QuicLifecycleTests : IDisposable
{
    private static readonly NetworkId App = "my-app";

    private readonly SimulationScheduler _scheduler = new();
    private readonly SimulationRandom _seed = new(1);
    private readonly InMemoryDatagramNetwork _net;
    private readonly List<InMemoryHost> _hosts = [];

    public QuicLifecycleTests() => _net = new InMemoryDatagramNetwork(_scheduler.TimeProvider, _seed.Stream("net"));

    public void Dispose() => _net.Dispose();

    [Theory]
    [InlineData(0)]     // the publisher, which was dialled
    [InlineData(1)]
    public void A_stream_survives_an_address_change_of_either_side(int moving) => Run(async () =>
    {
        await using var publisher = await StartAsync();
        await using var subscriber = await StartAsync(publisher);
        await using var producer = publisher.Streams.Produce<int>();
        await using var consumer = subscriber.Streams.Consume<int>();
        await producer.When.Subscribed();
        await DelayAsync(1);
        _hosts[moving].Rebind();
        var start = _scheduler.Now;
        await producer.WriteAsync(7);
        Assert.Equal(7, await consumer.ReadAsync());
        // A host is not notified of a NAT rebinding, so only the subscriber's next keep-alive reveals its new port.
        Assert.InRange((_scheduler.Now - start).TotalSeconds, 0, moving == 0 ? 0.5 : 5);
    });

    [Fact]
    public void A_canceled_address_race_closes_a_connection_that_has_just_won() => Run(async () =>
    {
        await using var server = Bind();
        await using var client = Bind();
        using var cancellation = new CancellationTokenSource();
        QuicConnection? winner = null;
        var race = new AddressRace(
            async (address, token) =>
            {
                winner = await client.ConnectAsync(address, server.PublicKey, ["test"], token);
                cancellation.Cancel();
                return winner;
            },
            _scheduler.TimeProvider, _scheduler);

        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await race.RunAsync(server.LocalEndPoints, cancellation.Token));
        await DelayAsync(1); // the endpoint reports the close in its next turn
        Assert.NotNull(winner?.CloseInfo);

        QuicEndpoint Bind() => QuicEndpoint.Bind(new QuicOptions
        {
            IdentitySeed = SecretKey.Random(_seed).ExportSeed(),
            AcceptedAlpn = ["test"],
            SocketFactory = _net.AddHost().OpenSocket,
            TimeProvider = _scheduler.TimeProvider,
            Scheduler = _scheduler,
            Random = _seed,
        });
    });

    /// <summary>There is no relay, and, as behind a firewall, no packet from the publisher reveals a working path.</summary>
    [Fact]
    public void A_stream_fails_over_to_another_known_address_of_its_publisher() => Run(async () =>
    {
        InMemoryHost[] interfaces = [_net.AddHost(), _net.AddHost()];
        await using var publisher = await StartAsync(adjust: options => options with
        {
            BindAddresses = [.. interfaces.Select(static nic => new IPEndPoint(nic.Address, 0))],
            SocketFactory = at => interfaces.Single(nic => nic.Address.Equals(at.Address)).OpenSocket(at),
        });
        await using var subscriber = await StartAsync(publisher);
        await using var producer = publisher.Streams.Produce<int>();
        await using var consumer = subscriber.Streams.Consume<int>();
        await producer.When.Subscribed();
        await DelayAsync(1);
        _net.Links.Partition([Assert.IsType<TransportAddress.Ip>(subscriber.Local.PathTo(publisher.Local.Id)).Address], [_hosts[1].Address]);
        var start = _scheduler.Now;
        await producer.WriteAsync(7);
        Assert.Equal(7, await consumer.ReadAsync());
        Assert.InRange((_scheduler.Now - start).TotalSeconds, 0, 5);
    });

    /// <summary>The transfer would take 6 s with a fixed window, and minutes with CUBIC at 1% loss.</summary>
    [Theory, Slow]
    [InlineData(CongestionControl.Cubic, 0)]
    [InlineData(CongestionControl.Bbr, 0.01)]
    public void A_stream_reaches_full_throughput_on_a_high_latency_link(CongestionControl control, double loss) => Run(async () =>
    {
        var oneWay = TimeSpan.FromMilliseconds(150);
        _net.Links.Default = new LinkConditions { MinLatency = oneWay, MaxLatency = oneWay };
        await using var publisher = await StartAsync(adjust: options => options with { CongestionControl = control });
        await using var subscriber = await StartAsync(publisher);
        await using var producer = publisher.Streams.Produce(new ProducerOptions<byte[]> { Lagging = LagPolicy.SlowProducer });
        await using var consumer = subscriber.Streams.Consume<byte[]>();
        await producer.When.Subscribed();
        _net.Links.Default = _net.Links.Default with { Loss = loss };
        await TransferAsync(megabytes: 20);
        var start = _scheduler.Now;
        await TransferAsync(megabytes: 24);
        Assert.InRange((_scheduler.Now - start).TotalSeconds, 0, 3.5);

        Task TransferAsync(int megabytes) => Task.WhenAll(
            RepeatAsync(10 * megabytes, () => producer.WriteAsync(new byte[100_000])),
            RepeatAsync(10 * megabytes, async () => await consumer.ReadAsync()));

        static async Task RepeatAsync(int times, Func<ValueTask> action)
        {
            for (var i = 0; i < times; i++)
                await action();
        }
    });

    [Theory, Slow]
    [InlineData(null, 0, 12), InlineData(CongestionControl.Cubic, 20, 120)]
    public void A_long_and_lossy_path_is_fast_unless_CUBIC_was_chosen(CongestionControl? control, int minSeconds, int maxSeconds) => Run(async () =>
    {
        var oneWay = TimeSpan.FromMilliseconds(70);
        _net.Links.Default = new LinkConditions { MinLatency = oneWay, MaxLatency = oneWay, Loss = 0.01 };
        await using var publisher = await StartAsync(adjust: options => control is { } chosen ? options with { CongestionControl = chosen } : options);
        await using var subscriber = await StartAsync(publisher);
        await using var producer = publisher.Streams.Produce<byte[]>();
        await using var consumer = subscriber.Streams.Consume<byte[]>();
        await producer.When.Subscribed();
        var start = _scheduler.Now;
        for (var i = 0; i < 10; i++)
            await producer.WriteAsync(new byte[500_000]);
        for (var i = 0; i < 10; i++)
            await consumer.ReadAsync();
        Assert.InRange((_scheduler.Now - start).TotalSeconds, minSeconds, maxSeconds);
    });

    [Theory, Slow]
    [InlineData(false)]
    [InlineData(true)]
    public void Connections_of_departed_peers_are_not_retained(bool crashes) => Run(async () =>
    {
        await using var member = await StartAsync();
        await using var map = member.Collections.Map<int, int>("visits");
        await using var producer = member.Streams.Produce<int>();
        await map.When.Online();
        for (var i = 0; i < 6; i++)
        {
            await using var visitor = await StartAsync(member);
            await using var theirs = visitor.Collections.Map<int, int>("visits");
            await using var consumer = visitor.Streams.Consume<int>();
            await theirs.When.Online();
            await theirs.SetAsync(i, i);
            await consumer.When.Subscribed();
            if (!crashes)
                continue;
            visitor.Abort();
            await DelayAsync(40);
        }

        await DelayAsync(5);
        var held = Reachable.From<QuicConnection>(member, LeadsToOthers)
            .Where(static c => c.Found.CloseInfo is not null).Select(static c => c.Chain).ToList();
        Assert.True(held.Count == 0, string.Join('\n', held.CountBy(static chain => chain).Select(static c => $"{c.Value} by {c.Key}")));
    });

    /// <summary>
    /// Whether an object references unrelated nodes: the in-memory network, disposed timers (which the virtual clock keeps until they are
    /// due), and the test context, which flows into every task and reaches concurrent tests.
    /// </summary>
    private static bool LeadsToOthers(object part) => part is InMemoryDatagramNetwork or InMemoryHost or TestContext
        || (part is ITimer && part.GetType().GetField("_disposed", BindingFlags.Instance | BindingFlags.NonPublic)?.GetValue(part) is true);

    private void Run(Func<Task> body) => _scheduler.Run(body, TimeSpan.FromMinutes(10), "the body");

    private async Task DelayAsync(double seconds) => await Task.Delay(TimeSpan.FromSeconds(seconds), _scheduler.TimeProvider);

    private ValueTask<Network> StartAsync(Network? known = null, Func<NetworkOptions, NetworkOptions>? adjust = null)
    {
        var host = _net.AddHost();
        _hosts.Add(host);
        var options = new NetworkOptions
        {
            TimeProvider = _scheduler.TimeProvider,
            Scheduler = _scheduler,
            Random = _seed.Stream($"node/{_hosts.Count}"),
            SocketFactory = host.OpenSocket,
            Discovery = new() { BootstrapPeers = known is null ? [] : [known.Local.Address] },
        };
        return ProtocolNode.StartAsync(App, adjust?.Invoke(options) ?? options);
    }
}
