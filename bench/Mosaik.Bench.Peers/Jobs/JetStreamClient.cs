using System.Net;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Peers.Messaging;
using NATS.Client.Core;
using NATS.Client.JetStream;
using NATS.Client.JetStream.Models;

namespace Mosaik.Bench.Peers.Jobs;

/// <summary>A work-queue stream on files with three replicas, and a durable pull consumer. The client is connected to the stream's leader.</summary>
public sealed class JetStreamClient : QueueClient
{
    private readonly string _name = $"bench{Environment.ProcessId}";
    private NatsJSContext _context = Connect(0);
    private INatsJSConsumer _consumer = null!; // OpenAsync sets it
    private Task _worker = Task.CompletedTask;

    /// <inheritdoc/>
    protected override double ExternalCpuSeconds() => Brokers.CpuSeconds("nats-server");

    /// <inheritdoc/>
    protected override async Task OpenAsync(IPEndPoint localEndPoint, IPEndPoint[] all)
    {
        var stream = await _context.CreateStreamAsync(
            new StreamConfig(_name, [_name]) { Retention = StreamConfigRetention.Workqueue, Storage = StreamConfigStorage.File, NumReplicas = 3 });
        await _context.Connection.DisposeAsync();
        _context = Connect(stream.Info.Cluster?.Leader is [.., var digit] ? digit - '1' : throw new InvalidDataException("The stream has no leader."));
        _consumer = await _context.CreateOrUpdateConsumerAsync(_name, new ConsumerConfig("worker") { AckPolicy = ConsumerConfigAckPolicy.Explicit });
    }

    /// <inheritdoc/>
    protected override Task WaitForLeadershipAsync(CancellationToken cancellationToken)
    {
        _worker = WorkAsync(cancellationToken);
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    protected override async ValueTask EnqueueAsync(ReadOnlyMemory<byte> payload) => (await _context.PublishAsync(_name, payload)).EnsureSuccess();

    /// <inheritdoc/>
    protected override async ValueTask CloseAsync()
    {
        await _worker.WaitAsync(CancellationToken.None);
        await _context.DeleteStreamAsync(_name);
        await _context.Connection.DisposeAsync();
    }

    private static NatsJSContext Connect(int server) => new(new NatsConnection(new NatsOpts { Url = $"127.0.0.1:{Brokers.JetStreamPorts[server]}" }));

    private async Task WorkAsync(CancellationToken stop)
    {
        try
        {
            await foreach (var message in _consumer.ConsumeAsync<byte[]>(opts: new NatsJSConsumeOpts { MaxMsgs = Plan.InFlight }, cancellationToken: stop))
            {
                await message.AckAsync(cancellationToken: stop);
                OnHandled();
            }
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            // The measurement is over.
        }
    }
}
