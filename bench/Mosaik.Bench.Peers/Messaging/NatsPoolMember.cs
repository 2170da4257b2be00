using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Messaging;
using NATS.Client.Core;
using NATS.Client.JetStream;

namespace Mosaik.Bench.Peers.Messaging;

/// <summary>A member of a NATS queue group, or one of the readers of a JetStream pull consumer, which acknowledges each message.</summary>
internal sealed class NatsPoolMember(bool usesJetStream) : PoolMember
{
    private readonly NatsConnection _connection = NatsPeer.Connect();
    private readonly CancellationTokenSource _stop = new();
    private string _creditSubject = "";
    private long _count;

    public override async Task<NodeReady> StartAsync(NodeStart start)
    {
        _creditSubject = NatsPoolProducer.CreditSubject(start.Address);
        if (usesJetStream)
            _ = ReadAsync(await new NatsJSContext(_connection).GetConsumerAsync(start.Address, NatsPoolProducer.Group));
        else
            _ = ReadAsync(await _connection.SubscribeCoreAsync<byte[]>(start.Address, NatsPoolProducer.Group, cancellationToken: _stop.Token));
        await _connection.PingAsync(); // confirms that the server has registered the subscription
        return new NodeReady("", "");
    }

    public override async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _connection.DisposeAsync();
        _stop.Dispose();
    }

    private async Task ReadAsync(INatsSub<byte[]> subscription)
    {
        while (await subscription.Msgs.WaitToReadAsync())
        {
            while (subscription.Msgs.TryRead(out _))
                await CountAsync();
        }
    }

    private async Task ReadAsync(INatsJSConsumer consumer)
    {
        await foreach (var message in consumer.ConsumeAsync<byte[]>(opts: new NatsJSConsumeOpts { MaxMsgs = 1024 }, cancellationToken: _stop.Token))
        {
            await message.AckAsync();
            await CountAsync();
        }
    }

    private ValueTask CountAsync()
    {
        OnHandled();
        return ++_count % NatsPoolProducer.MessagesPerCredit == 0 ? _connection.PublishAsync(_creditSubject) : ValueTask.CompletedTask;
    }
}
