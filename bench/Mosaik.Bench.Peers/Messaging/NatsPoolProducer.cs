using System.Buffers.Binary;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Messaging;
using NATS.Client.Core;
using NATS.Client.JetStream;
using NATS.Client.JetStream.Models;

namespace Mosaik.Bench.Peers.Messaging;

/// <summary>
/// Publishes to a NATS queue group, or to a JetStream work-queue stream in memory. NATS would drop the messages of a fast producer, so the
/// members return a credit for each batch, and the producer stays within the window of <see cref="CreditGate"/>.
/// </summary>
internal sealed class NatsPoolProducer(bool usesJetStream) : PoolProducer
{
    public const int MessagesPerCredit = 1024;
    public const string Group = "pool";
    private const int Credits = 64;
    private const int MaxUnacknowledged = 1024;

    private readonly string _subject = $"pool{Environment.ProcessId}";
    private readonly NatsConnection _connection = NatsPeer.Connect();
    private readonly SemaphoreSlim _credits = new(Credits);
    private readonly Queue<NatsJSPublishConcurrentFuture> _unacknowledged = [];
    private NatsJSContext? _jetStream;
    private long _written;

    public static string CreditSubject(string subject) => $"credit.{subject}";

    public override async Task<NodeReady> StartAsync(NodeStart start)
    {
        _ = ReceiveCreditsAsync(await _connection.SubscribeCoreAsync<byte[]>(CreditSubject(_subject)));
        await _connection.PingAsync();
        if (usesJetStream)
        {
            _jetStream = new NatsJSContext(_connection);
            await _jetStream.CreateStreamAsync(
                new StreamConfig(_subject, [_subject]) { Retention = StreamConfigRetention.Workqueue, Storage = StreamConfigStorage.Memory });
            await _jetStream.CreateOrUpdateConsumerAsync(
                _subject, new ConsumerConfig(Group) { AckPolicy = ConsumerConfigAckPolicy.Explicit, MaxAckPending = Credits * MessagesPerCredit });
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

    protected override async ValueTask WriteAsync(int key, long dueAt)
    {
        if (_written++ % MessagesPerCredit == 0)
            await _credits.WaitAsync();
        var message = new byte[MessageBytes];
        BinaryPrimitives.WriteInt32LittleEndian(message, key);
        if (_jetStream is null)
        {
            await _connection.PublishAsync(_subject, message);
            return;
        }

        _unacknowledged.Enqueue(await _jetStream.PublishConcurrentAsync(_subject, message));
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
