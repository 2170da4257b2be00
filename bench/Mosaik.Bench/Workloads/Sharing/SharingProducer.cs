using System.Threading.Channels;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Messaging;
using Mosaik.Bench.Workloads.Streams;
using Mosaik.Streams;

namespace Mosaik.Bench.Workloads.Sharing;

/// <summary>A producer with the default options, whose stream has a shared subscription.</summary>
internal sealed class SharingProducer : PoolProducer
{
    private readonly byte[] _padding = new byte[MessageBytes - 4]; // the key, a zero timestamp and the length need four bytes
    private readonly Channel<KeyedMessage> _abandoned = Channel.CreateUnbounded<KeyedMessage>();
    private Network _network = null!; // StartAsync sets it
    private Producer<KeyedMessage> _producer = null!; // StartAsync sets it

    public override async Task<NodeReady> StartAsync(NodeStart start)
    {
        _network = await StreamConsumers.StartNodeAsync();
        _producer = _network.Streams.Produce(new ProducerOptions<KeyedMessage> { UndeliveredSink = _abandoned.Writer });
        return new NodeReady($"{_network.Local.Address}", "");
    }

    public override async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        await _producer.When.Subscribed().AtLeast(Members);
        var result = await base.MeasureAsync(measure);
        return _abandoned.Reader.Count == 0 ? result : throw new InvalidDataException($"The producer has given up {_abandoned.Reader.Count} messages.");
    }

    public override ValueTask DisposeAsync() => _network.DisposeAsync();

    protected override ValueTask WriteAsync(int key, long dueAt) => _producer.WriteAsync(new KeyedMessage(key, dueAt, _padding));

    protected override ValueTask FlushAsync() => _producer.FlushAsync();
}
