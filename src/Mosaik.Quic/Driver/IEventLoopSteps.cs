namespace Mosaik.Quic.Driver;

/// <summary>The steps of one run of the event loop (a turn), in the order in which <see cref="EndpointEventLoop"/> runs them.</summary>
internal interface IEventLoopSteps
{
    /// <summary>Whether the endpoint has stopped permanently.</summary>
    bool IsStopped { get; }

    /// <summary>Whether there are datagrams to send or events to dispatch.</summary>
    bool HasWork { get; }

    /// <summary>When the next turn is due; <see cref="TimeSpan.MaxValue"/> if no timer is set.</summary>
    TimeSpan NextDeadline { get; }

    void HandleTimeouts();

    /// <summary>Completes the operations that are waiting for pending events. Returns true if there were any events.</summary>
    bool DispatchEvents();

    /// <summary>Sends up to <paramref name="maxBatches"/> batches. Returns true if there may be more.</summary>
    bool Transmit(int maxBatches);

    /// <summary>Handles an unexpected exception. The state may be corrupt, so all pending operations must fail instead of hanging.</summary>
    void OnTurnFailed(Exception error);
}
