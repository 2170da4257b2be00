using Mosaik.Networking.Driver.Peers;
using Mosaik.Networking.Protocol;

namespace Mosaik.Streams.Driver;

/// <content>Asks the node's failure detector about the producer, for a consumer that could select another producer.</content>
internal sealed partial class IncomingSubscription<T>
{
    /// <summary>A subscription is idle after this long without a message.</summary>
    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(30);

    /// <summary>The longest interval with which a standby still replaces a killed producer within 2 s.</summary>
    private static readonly TimeSpan IdleProbeDelay = TimeSpan.FromSeconds(1);

    private volatile IPeerWatch? _producerWatch; // non-null while connected to another node
    private (IPeerWatch? Watch, long ReceivedCount, TimeSpan At) _lastActivity;
    private int _checkedWaitSequence;

    /// <summary>Whether the connection is still open, but the producer is silent or has exited. Only the consumer's loop calls this method.</summary>
    public bool HasProducerFailed()
    {
        if (_producerWatch is not { } watch)
            return false;
        var receivedCount = Volatile.Read(ref _receivedCount);
        if (watch != _lastActivity.Watch || receivedCount != _lastActivity.ReceivedCount)
            _lastActivity = (watch, receivedCount, _context.Now);
        var state = watch.Check(_context.Now - _lastActivity.At < IdleTime ? null : IdleProbeDelay);

        // A switch would discard the messages that have arrived but do not fit into the application's queue yet.
        return !HasWaitedForQueueSpace(ref _checkedWaitSequence) && state != PeerState.Answering;
    }
}
