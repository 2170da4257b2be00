using System.Net;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Peers.Messaging;
using RabbitMQ.Client;
using RabbitMQ.Client.Events;

namespace Mosaik.Bench.Peers.Jobs;

/// <summary>A quorum queue with three replicas, publisher confirms and manual acknowledgements. The client is connected to its leader.</summary>
public sealed class RabbitClient : QueueClient
{
    private static readonly BasicProperties Persistent = new() { Persistent = true };

    private readonly string _queue = $"bench{Environment.ProcessId}";
    private readonly List<IConnection> _connections = [];
    private IChannel _publisher = null!; // OpenAsync sets it

    /// <inheritdoc/>
    protected override double ExternalCpuSeconds() => Brokers.CpuSeconds("beam.smp");

    /// <inheritdoc/>
    protected override async Task OpenAsync(IPEndPoint localEndPoint, IPEndPoint[] all)
    {
        _publisher = await ConnectAsync(confirms: true);
        await _publisher.QueueDeclareAsync(
            _queue, durable: true, exclusive: false, autoDelete: false,
            new Dictionary<string, object?>(StringComparer.Ordinal) { ["x-queue-type"] = "quorum", ["x-quorum-initial-group-size"] = 3 });
        var channel = await ConnectAsync(confirms: false);
        await channel.BasicQosAsync(0, (ushort)Plan.InFlight, global: false);
        var consumer = new AsyncEventingBasicConsumer(channel);
        consumer.ReceivedAsync += async (_, delivery) =>
        {
            await channel.BasicAckAsync(delivery.DeliveryTag, multiple: false);
            OnHandled();
        };
        await channel.BasicConsumeAsync(_queue, autoAck: false, consumer);
    }

    /// <inheritdoc/>
    protected override ValueTask EnqueueAsync(ReadOnlyMemory<byte> payload) => _publisher.BasicPublishAsync("", _queue, mandatory: false, Persistent, payload);

    /// <inheritdoc/>
    protected override async ValueTask CloseAsync()
    {
        await (await ConnectAsync(confirms: false)).QueueDeleteAsync(_queue);
        await Task.WhenAll(_connections.Select(static connection => connection.AbortAsync()));
    }

    private async Task<IChannel> ConnectAsync(bool confirms)
    {
        _connections.Add(await new ConnectionFactory { HostName = "127.0.0.1", Port = Brokers.RabbitPorts[0] }.CreateConnectionAsync());
        return await _connections[^1].CreateChannelAsync(new CreateChannelOptions(confirms, confirms, outstandingPublisherConfirmationsRateLimiter: null));
    }
}
