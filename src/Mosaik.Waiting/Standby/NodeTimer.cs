namespace Mosaik.Waiting;

/// <summary>
/// A system-clock timer that fires even while the thread pool is starved. The callback is marked as <see cref="NodeWork"/>, so it moves to
/// a dedicated thread during starvation.
/// </summary>
internal sealed class NodeTimer : ITimer, IThreadPoolWorkItem
{
    private readonly TimerCallback _callback;
    private readonly object? _state;
    private readonly NodeWorkSlot _slot = new(); // runs Execute on the thread pool, or on the dedicated thread
    private readonly TimerThread.Entry _entry; // also the lock for the fields below; its HeapIndex is negative while it is not scheduled
    private TimeSpan _period;
    private volatile bool _isDisposed;

    public NodeTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        ArgumentNullException.ThrowIfNull(callback);
        (_callback, _state, _entry) = (callback, state, new TimerThread.Entry(OnDue));
        Change(dueTime, period);
    }

    public bool Change(TimeSpan dueTime, TimeSpan period)
    {
        lock (_entry)
        {
            if (_isDisposed)
                return false;
            _period = period;
            if (dueTime == Timeout.InfiniteTimeSpan)
                TimerThread.Cancel(_entry);
            else
                TimerThread.Schedule(_entry, dueTime);
            return true;
        }
    }

    public void Dispose()
    {
        lock (_entry)
        {
            _isDisposed = true;
            TimerThread.Cancel(_entry);
        }
    }

    /// <summary>Stops the timer. It does not wait for a callback that is running.</summary>
    public ValueTask DisposeAsync()
    {
        Dispose();
        return default;
    }

    void IThreadPoolWorkItem.Execute()
    {
        using var scope = NodeWork.Enter();
        if (!_isDisposed)
            _callback(_state);
    }

    private void OnDue()
    {
        lock (_entry)
        {
            if (_period > TimeSpan.Zero && !_isDisposed && _entry.HeapIndex < 0)
                TimerThread.Schedule(_entry, _period);
        }

        _slot.Post(this, preferLocal: false);
    }
}
