namespace Mosaik.Streams.Driver;

/// <content>
/// Makes a read throw at the place of a skipped message, unless the application has accepted losses. The queue has at most one marker, which also
/// stands for the messages that are skipped until a read reaches it.
/// </content>
internal sealed partial class ConsumerDriver<T>
{
    private string? _skipProblem; // set before a marker is queued, and cleared by the read that removes the marker

    /// <summary>Whether a skipped message requires a call to <see cref="MarkSkip"/>. Broadcasts and shared subscriptions report it in their own ways.</summary>
    public bool NeedsSkipMarker => !HasSkipMarker
        && Options is { OnLoss: null, HasSkipUndecodable: false, QueueFullMode: not QueueFullMode.DropOldest, ReceiveHooks: null, Member: null };

    private bool HasSkipMarker => Volatile.Read(ref _skipProblem) is not null;

    public void MarkSkip(string problem)
    {
        if (NeedsSkipMarker && Interlocked.CompareExchange(ref _skipProblem, problem, comparand: null) is null)
            Queue.TryPostBeyond(new Delivery<T>(default!, Bytes: 0) { IsSkipMarker = true }); // nothing reads a marker's message
    }

    // A batch must not throw after it has removed messages, so it stops before the marker.
    private int TakeUntilSkip(Span<T> messages)
    {
        var count = 0;
        while (count < messages.Length && Queue.TryPeek(out var next) && (count == 0 || !next.IsSkipMarker) && TryTake(out var message))
            messages[count++] = message;
        return count;
    }

    private InvalidDataException OnSkipMarkerDequeued()
    {
        var problem = Interlocked.Exchange(ref _skipProblem, value: null);
        if (_isClosed)
            CompleteIfDrained();
        return new($"The consumer of stream {Name} has skipped at least one message: {problem?.TrimEnd('.')}. It can continue with the later messages. "
            + "To skip such messages without an exception, set OnLoss or SkipUndecodable in its options.");
    }
}
