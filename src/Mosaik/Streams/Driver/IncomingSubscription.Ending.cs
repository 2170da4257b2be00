using Mosaik.Networking;

namespace Mosaik.Streams.Driver;

/// <content>Who hears that a connection has ended.</content>
internal sealed partial class IncomingSubscription<T>
{
    /// <summary>A connection that carried datums has ended, and all of them that this node has got are in the queue.</summary>
    private void OnDisconnected(CloseCode? code)
    {
        if (_consumer.Options.Reading is { } reading)
            Mark(reading.EndOf(ProducerId));

        // Who was too slow is told that.
        if (_consumer.Options.ReportDisconnects && code != CloseCode.GracefulShutdown && code != CloseCode.TooSlow && !_consumer.IsStopping)
        {
            _consumer.TellLoss(
                ProducerId, DatumLossCause.Disconnected,
                    "The connection to the producer was lost. Messages that it sends before this consumer reconnects are lost.");
        }
    }

    /// <summary>Also into a full queue: the next datum of this producer waits for room, so there are few of them.</summary>
    private void Mark(T mark) => _consumer.Queue.TryPostBeyond(new Delivery<T>(mark, 0));
}
