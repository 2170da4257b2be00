using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Messaging;
using NATS.Client.Core;
using NATS.Client.JetStream;
using NATS.Client.JetStream.Models;
using NATS.Client.Serializers.Json;

namespace Mosaik.Bench.Peers.Messaging;

/// <summary>
/// Publishes JSON to a NATS subject, or to a JetStream work-queue stream in memory. NATS would drop the messages of a fast producer, so the
/// receivers return a credit for each batch, and the producer stays within a window.
/// </summary>
internal sealed class NatsPoolProducer<T>(bool usesJetStream, Func<int, long, T> create) : PoolProducer<T>(create)
{
    private const int MaxUnacknowledged = 1024;

    // The window has at most 65,536 messages and 16 MiB, like that of CreditGate.
    private static readonly int Credits = typeof(T) == typeof(Order) ? 16 : 64;

    private readonly string _subject = $"pool{Environment.ProcessId}";
    private readonly NatsConnection _connection = NatsPeer.Connect();
    private readonly SemaphoreSlim _credits = new(Credits);
    private readonly Queue<NatsJSPublishConcurrentFuture> _unacknowledged = [];
    private NatsJSContext? _jetStream;
    private long _written;

    public override async Task<NodeReady> StartAsync(NodeStart start)
    {
        _ = ReceiveCreditsAsync(await _connection.SubscribeCoreAsync<byte[]>(NatsPeer.CreditSubject(_subject)));
        await _connection.PingAsync();
        if (usesJetStream)
        {
            _jetStream = new NatsJSContext(_connection);
            await _jetStream.CreateStreamAsync(
                new StreamConfig(_subject, [_subject]) { Retention = StreamConfigRetention.Workqueue, Storage = StreamConfigStorage.Memory });
            await _jetStream.CreateOrUpdateConsumerAsync(
                _subject, new ConsumerConfig(NatsPeer.Group) { AckPolicy = ConsumerConfigAckPolicy.Explicit, MaxAckPending = Credits * NatsPeer.MessagesPerCredit });
        }

        return new NodeReady(_subject, "");
    }

    public override async ValueTask DisposeAsync()
    {
        if (_jetStream is not null)
            await _jetStream.DeleteStreamAsync(_subject);
        await _connection.DisposeAsync();
        _credits.Dispose();
    }

    protected override async ValueTask WriteAsync(T message)
    {
        if (_written++ % NatsPeer.MessagesPerCredit == 0)
            await _credits.WaitAsync();
        if (_jetStream is null)
        {
            await _connection.PublishAsync(_subject, message, serializer: NatsJsonSerializer<T>.Default);
            return;
        }

        _unacknowledged.Enqueue(await _jetStream.PublishConcurrentAsync(_subject, message, serializer: NatsJsonSerializer<T>.Default));
        if (_unacknowledged.Count == MaxUnacknowledged)
            await AwaitOldestAsync();
    }

    protected override async ValueTask FlushAsync()
    {
        while (_unacknowledged.Count > 0)
            await AwaitOldestAsync();
    }

    private async ValueTask AwaitOldestAsync()
    {
        await using var publication = _unacknowledged.Dequeue();
        (await publication.GetResponseAsync()).EnsureSuccess();
    }

    private async Task ReceiveCreditsAsync(INatsSub<byte[]> credits)
    {
        await foreach (var _ in credits.Msgs.ReadAllAsync())
            _credits.Release();
    }
}
