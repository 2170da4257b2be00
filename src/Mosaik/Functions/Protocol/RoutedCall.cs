namespace Mosaik.Functions.Protocol;

/// <summary>The history of a call's attempts, which only <see cref="RoutingCore"/> changes.</summary>
internal class RoutedCall(byte[] request, bool isIdempotent, TimeSpan startedAt, TimeSpan timeout)
{
    public byte[] Request { get; set; } = request;

    public TimeSpan StartedAt => startedAt;

    public TimeSpan Timeout => timeout;

    public TimeSpan Deadline => startedAt + timeout;

    /// <summary>When the last attempt was assigned its route.</summary>
    public TimeSpan SentAt { get; set; }

    /// <summary>The route of the current attempt. Null while the call waits, and after the call has finished.</summary>
    public HandlerRoute? Route { get; set; }

    public LinkedListNode<RoutedCall>? QueueNode { get; set; }

    /// <summary>Whether the caller and every handler that may have started the call declare the function idempotent.</summary>
    public bool IsIdempotent { get; set; } = isIdempotent;

    public bool IsHandlerIdempotent { get; set; }

    /// <summary>The number of finished attempts that may have started.</summary>
    public int UnknownAttempts { get; set; }

    /// <summary>The handlers that could not decode the request.</summary>
    public List<HandlerRoute>? RejectedBy { get; set; }

    public bool IsPending => Route is not null || QueueNode is not null;

    /// <summary>The outcome of a call that has finished without a result.</summary>
    public CallOutcome Outcome => UnknownAttempts == 0 ? CallOutcome.NotStarted : CallOutcome.Unknown;

    /// <summary>Whether a tenth of the timeout has passed.</summary>
    public bool HasWaitedLong(TimeSpan now) => (now - startedAt).Ticks >= timeout.Ticks / 10;
}
