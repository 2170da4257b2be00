using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Messaging;
using NATS.Client.Core;
using NATS.Client.JetStream;
using NATS.Client.Serializers.Json;

namespace Mosaik.Bench.Peers.Messaging;

/// <summary>
/// Receives JSON as a NATS subscriber, as a member of a queue group, or as one of the readers of a JetStream pull consumer, which
/// acknowledges each message.
/// </summary>
internal sealed class NatsPoolMember<T>(bool usesJetStream, string? queueGroup) : PoolMember
{
    private readonly NatsConnection _connection = NatsPeer.Connect();
    private readonly CancellationTokenSource _stop = new();
    private string _creditSubject = "";
    private long _count;

    public override async Task<NodeReady> StartAsync(NodeStart start)
    {
        _creditSubject = NatsPeer.CreditSubject(start.Address);
        if (usesJetStream)
            _ = ReadAsync(await new NatsJSContext(_connection).GetConsumerAsync(start.Address, NatsPeer.Group));
        else
            _ = ReadAsync(await _connection.SubscribeCoreAsync(start.Address, queueGroup, NatsJsonSerializer<T>.Default, cancellationToken: _stop.Token));
        await _connection.PingAsync(); // confirms that the server has registered the subscription
        return new NodeReady("", "");
    }

    public override async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _connection.DisposeAsync();
        _stop.Dispose();
    }

    private async Task ReadAsync(INatsSub<T> subscription)
    {
        while (await subscription.Msgs.WaitToReadAsync())
        {
            while (subscription.Msgs.TryRead(out var message))
                await CountAsync(message.Data);
        }
    }

    private async Task ReadAsync(INatsJSConsumer consumer)
    {
        await foreach (var message in consumer.ConsumeAsync(NatsJsonSerializer<T>.Default, new NatsJSConsumeOpts { MaxMsgs = 1024 }, cancellationToken: _stop.Token))
        {
            await message.AckAsync();
            await CountAsync(message.Data);
        }
    }

    private ValueTask CountAsync(T? message)
    {
        if (message is not null) // a message that cannot be deserialized has no data, and fails the round as a lost one
            OnHandled();
        return ++_count % NatsPeer.MessagesPerCredit == 0 ? _connection.PublishAsync(_creditSubject) : ValueTask.CompletedTask;
    }
}
