using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Messaging;
using Mosaik.Networking;
using Mosaik.Relay;
using Mosaik.Streams;

namespace Mosaik.Bench.Workloads.Streams;

/// <summary>The receiver of benchmarks S2 to S7: one Mosaik node, on which each consumer has separate connections to all producers.</summary>
internal sealed class StreamConsumers : MessageConsumers
{
    private readonly List<Task> _loops = [];
    private Network? _network;
    private RelayServer? _relay;

    /// <summary>Must exceed the interval between messages at the lowest rate.</summary>
    private static readonly TimeSpan BusyPollingTime = TimeSpan.FromMilliseconds(3);

    /// <summary>Starts a node on loopback or, if <paramref name="relay"/> is given, a node that is reachable only through that relay.</summary>
    public static ValueTask<Network> StartNodeAsync(bool usesBusyPolling = false, string? relay = null) => OpenNode.StartAsync("bench", new NetworkOptions
    {
        BusyPolling = usesBusyPolling ? BusyPollingTime : default,
        BindAddresses = relay is null ? [new IPEndPoint(IPAddress.Loopback, 0)] : [],
        Relay = relay is null ? RelayMode.Disabled : RelayMode.Custom(relay),
        RelayOnly = relay is not null,
    });

    public override async ValueTask DisposeAsync()
    {
        if (_network is not null)
            await _network.DisposeAsync();
        await Task.WhenAll(_loops);
        if (_relay is not null)
            await _relay.DisposeAsync();
    }

    protected override async Task<NodeReady> OpenAsync(NodeStart start)
    {
        if (Plan.UsesRelay)
            _relay = await RelayServer.StartAsync(new RelayServerOptions { Listen = [new IPEndPoint(IPAddress.Loopback, 0)], AddressPort = null });
        var relay = _relay is null ? null : $"http://{_relay.EndPoints[0]}/";
        _network = await StartNodeAsync(Plan.UsesBusyPolling, relay);
        for (var i = 0; i < Plan.Consumers; i++)
        {
            var consumer = _network.Streams.Consume<byte[]>(new ConsumerOptions<byte[]> { StreamId = "bench" });
            _loops.Add(ReadAsync(consumer, i));
        }

        return new NodeReady(relay ?? _network.Local.Address.EndPoints.First().ToString(), _network.Local.Id.ToString());
    }

    private async Task ReadAsync(Consumer<byte[]> consumer, int index)
    {
        while (await consumer.WaitToReadAsync())
        {
            while (consumer.TryRead(out var message))
            {
                OnMessage(index, message);
                if (Plan.PausesFirstConsumer && index == 0 && RemainingPause(index) is { Ticks: > 0 } stop)
                    await Task.Delay(stop);
            }

            Flush(index);
        }
    }
}
