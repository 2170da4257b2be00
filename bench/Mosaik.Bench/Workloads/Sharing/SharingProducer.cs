using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Messaging;
using Mosaik.Streams;

namespace Mosaik.Bench.Workloads.Sharing;

/// <summary>A producer that waits for <see cref="NodeStart.Concurrency"/> consumers or members before it writes.</summary>
internal sealed class SharingProducer<T>(NetworkOptions options, ProducerOptions<T>? producerOptions, Func<int, long, T> create) : PoolProducer<T>(create)
{
    private Network _network = null!; // StartAsync sets it
    private Producer<T> _producer = null!; // StartAsync sets it
    private int _receivers;

    public override async Task<NodeReady> StartAsync(NodeStart start)
    {
        _network = await Network.StartAsync("bench", options);
        (_producer, _receivers) = (_network.Streams.Produce(producerOptions), start.Concurrency);
        return new NodeReady($"{_network.Local.Address}", "");
    }

    public override async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        await _producer.When.Subscribed().AtLeast(_receivers);
        return await base.MeasureAsync(measure);
    }

    public override ValueTask DisposeAsync() => _network.DisposeAsync();

    protected override ValueTask WriteAsync(T message) => _producer.WriteAsync(message);

    protected override ValueTask FlushAsync() => _producer.FlushAsync();
}
