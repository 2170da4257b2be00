using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Messaging;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Bench.Workloads.Streams;

/// <summary>The senders of benchmarks S2 to S7. Each producer is a separate node, and all run in one process.</summary>
internal sealed class StreamProducers : MessageProducers
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    private const int LargeBufferSize = 8 * 1024;

    private readonly List<Network> _networks = [];
    private Producer<byte[]>[] _producers = [];

    public override async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        var before = _producers.Length > 0 ? _producers[0].Consumers : [];
        var measured = await base.MeasureAsync(measure);
        if (Plan.PausesFirstConsumer && measure is { IsWarmUp: false } && !before.Any(static c => c.CloseReason == CloseCode.TooSlow))
            throw new InvalidDataException("the consumer that stopped reading was not reported as too slow");
        return measured;
    }

    protected override async Task<NodeReady> OpenAsync(NodeStart start)
    {
        ArgumentNullException.ThrowIfNull(start);
        var consumers = new EndpointAddress(
            PeerId.Parse(start.Key),
            Plan.UsesRelay ? new TransportAddress.Relay(start.Address) : new TransportAddress.Ip(IPEndPoint.Parse(start.Address)));
        _producers = new Producer<byte[]>[Plan.Producers];
        for (var i = 0; i < Plan.Producers; i++)
        {
            var network = await StreamConsumers.StartNodeAsync(relay: Plan.UsesRelay ? start.Address : null);
            _networks.Add(network);
            _producers[i] = network.Streams.Produce(OptionsOf(Plan));
            await network.SyncWithAsync(consumers);
        }

        foreach (var producer in _producers)
            await producer.When.Subscribed().AtLeast(Plan.Consumers).WaitAsync().AsTask().WaitAsync(WaitTimeout);
        return new NodeReady("", "");
    }

    /// <summary>
    /// Throughput runs must not drop messages, so the slowest consumer applies backpressure. The paused-consumer benchmark uses the default
    /// lag policy instead, with a buffer large enough to absorb the other consumers' scheduling delays.
    /// </summary>
    private static ProducerOptions<byte[]> OptionsOf(MessagePlan plan) => plan.ExcludesFirstConsumer
        ? new ProducerOptions<byte[]> { StreamId = "bench", BufferSize = LargeBufferSize }
        : new ProducerOptions<byte[]> { StreamId = "bench", Lagging = LagPolicy.SlowProducer };

    protected override ValueTask SendAsync(int producer, byte[] message) => _producers[producer].WriteAsync(message);

    /// <summary>Subtracts the length prefix, so that the encoded message has the requested size.</summary>
    protected override byte[] NewMessage(int size) => new byte[size - (size <= 128 ? 1 : size <= 16_385 ? 2 : 3)];

    protected override async ValueTask CloseAsync()
    {
        foreach (var network in _networks)
            await network.DisposeAsync();
    }
}
