using System.Net;
using Mosaik.Diagnostics;
using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Gossip.Driver;
using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Waiting;

namespace Mosaik.Tests.Discovery.Gossip;

public sealed class GossipConnectionTests
{
    /// <summary>
    /// When two nodes leave together, the connection can close before Disconnect is written. The leaving node's wait must still complete.
    /// </summary>
    [Fact]
    public void A_flush_queued_behind_an_unsendable_message_completes() => GossipWorld.Run(async world =>
    {
        var node = await world.StartAsync();
        var options = new GossipOptions();
        var context = GossipContext.Create(
            node.Local, options, new SimulationRandom(1), MosaikDiagnostics.GetMeter(null), node.Logger);
        var transport = new ClosedConnection(node.Id, world.Scheduler);
        var connection = new GossipConnection(
            transport, context, new GossipInbox(options, world.Scheduler), new LogLimiter(world.Scheduler.TimeProvider));
        var acknowledged = new Completion(world.Scheduler);
        connection.SendQueue.Enqueue(new OutboundGossip(GossipWorld.Topic, GossipMessageKind.Disconnect, new byte[5]));
        connection.SendQueue.EnqueueFinishMarker(acknowledged);
        var run = connection.RunAsync();
        await acknowledged.WaitAsync();
        transport.Closed.TrySetResult(transport.CloseInfo);
        await run;
    });

    /// <summary>A closed connection whose WaitClosedAsync has not completed yet.</summary>
    private sealed class ClosedConnection(PeerId peer, TaskScheduler scheduler) : ITransportConnection
    {
        public Completion<TransportCloseInfo> Closed { get; } = new(scheduler);

        public TransportCloseInfo CloseInfo { get; } = new(TransportCloseKind.Application, true, CloseCode.None, "");

        public long Id => 1;

        public PeerId RemoteId => peer;

        public string Alpn => "";

        public bool IsDialler => true;

        public IPEndPoint RemoteEndPoint { get; } = new(IPAddress.Loopback, 1);

        public TimeSpan? Rtt => null;

        public ValueTask<ITransportStream> OpenStreamAsync(TransportStreamDirection direction, CancellationToken cancellationToken = default) =>
            throw new TransportException(TransportErrorKind.ConnectionClosed, "It has ended.", CloseInfo);

        public ValueTask<ITransportStream> AcceptStreamAsync(TransportStreamDirection direction, CancellationToken cancellationToken = default) =>
            throw new TransportException(TransportErrorKind.ConnectionClosed, "It has ended.", CloseInfo);

        public ValueTask CloseAsync(CloseCode code, string reason) => default;

        public void Abort(CloseCode code, string reason)
        {
        }

        public ValueTask<TransportCloseInfo> WaitClosedAsync(CancellationToken cancellationToken = default) => Closed.WaitAsync(cancellationToken);

        public void ExportKeyingMaterial(ReadOnlySpan<byte> label, ReadOnlySpan<byte> context, Span<byte> output)
        {
        }
    }
}
