using Mosaik.Networking;

namespace Mosaik.Streams.Driver;

/// <content>Reports disconnects.</content>
internal sealed partial class IncomingSubscription<T>
{
    /// <summary>Called when an established connection has closed and all messages received on it are queued.</summary>
    private void OnDisconnected(CloseCode? code)
    {
        if (_consumer.Options.Reading is { } reading)
            Mark(reading.EndOf(ProducerId));

        // TooSlow is reported separately.
        if (_consumer.Options.ReportDisconnects && code != CloseCode.GracefulShutdown && code != CloseCode.TooSlow && !_consumer.IsStopping)
        {
            _consumer.TellLoss(
                ProducerId, DatumLossCause.Disconnected,
                    "The connection to the producer was lost. Messages that it sends before this consumer reconnects are lost.");
        }
    }

    /// <summary>
    /// Queues a marker even if the queue is full. Markers cannot pile up, because the producer's next message waits for space.
    /// </summary>
    private void Mark(T mark) => _consumer.Queue.TryPostBeyond(new Delivery<T>(mark, 0));
}
