using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>
/// Who waits until the datums that a subscription was given up to some moment were handed over to its transport.
/// </summary>
/// <remarks>
/// Waits for the same datum share one entry, so that there are no more of them than datums in the backlog, however many
/// waits are begun and given up. Guarded by the producer's lock.
/// </remarks>
internal sealed class FlushLine(TaskScheduler scheduler)
{
    private readonly Queue<(long Given, Completion HandedOver)> _entries = new();
    private (long Given, Completion HandedOver) _last;

    /// <summary>Moments that are waited for.</summary>
    public int Count => _entries.Count;

    /// <summary>Completes when so many datums, counted from the beginning, were handed over.</summary>
    public Completion WaitFor(long given)
    {
        if (_entries.Count == 0 || _last.Given != given)
            _entries.Enqueue(_last = (given, new Completion(scheduler)));
        return _last.HandedOver;
    }

    /// <summary>So many datums were handed over since the beginning.</summary>
    public void OnHandedOver(long count)
    {
        while (_entries.TryPeek(out var first) && first.Given <= count)
            _entries.Dequeue().HandedOver.TrySetResult();
    }

    /// <summary>The subscription has ended: nobody is waited for any more.</summary>
    public void End() => OnHandedOver(long.MaxValue);
}
