namespace Mosaik.Caching.Protocol;

/// <summary>Tracks the members' acknowledgements of this node's writes, for callers that await them.</summary>
internal sealed class AckTracker(CacheSettings settings, WriterSet writers)
{
    private readonly Queue<(long Number, long Tick)> _waits = [];
    private long _lastAwaited;

    /// <summary>The number of writes that all members have acknowledged. Members that have timed out are not waited for.</summary>
    public long Delivered { get; private set; }

    public bool AreAwaited => Delivered < _lastAwaited;

    public void Await(long number) => _lastAwaited = number;

    /// <summary>Returns a former member that may still be running and has not acknowledged a write, or null if there is none.</summary>
    public Writer? FindUnconfirmed(long number)
    {
        for (var i = 0; i < writers.All.Count; i++)
        {
            if (writers.All[i] is { WasMember: true, HasLeft: false } writer && writer.Confirmed < number)
                return writer;
        }

        return null;
    }

    public void Advance()
    {
        var lowest = _lastAwaited;
        for (var i = 0; i < writers.All.Count; i++)
        {
            if (writers.All[i] is { IsMember: true } member)
                lowest = Math.Min(lowest, member.Confirmed);
        }

        Delivered = Math.Max(Delivered, lowest);
    }

    /// <summary>
    /// Times out the members that have neither acknowledged an awaited write nor made other progress within the response timeout.
    /// </summary>
    public void OnTick(long tick)
    {
        if (AreAwaited)
            _waits.Enqueue((_lastAwaited, tick));
        while (_waits.TryPeek(out var wait) && tick - wait.Tick >= settings.ResponseTicks)
        {
            _waits.Dequeue();
            foreach (var writer in writers.All)
            {
                if (writer.IsMember && writer.Confirmed < wait.Number && Delivered < wait.Number)
                    writer.SuspectIfStalled(tick, settings.ResponseTicks);
            }
        }
    }
}
