using Mosaik.Networking.Driver.Sharing;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Bonds.Heartbeats;

/// <summary>
/// Sends the shared heartbeats (one for all groups on a connection) from a single timer, so that the node wakes only once per interval. All
/// followers also receive their heartbeats at the same time, as in standard Raft, and so detect a failure of this node together.
/// Thread-safe.
/// </summary>
internal sealed class SharedHeartbeatScheduler(GroupsContext context)
{
    /// <summary>How early a timer may fire, because timers use a lower-resolution clock than timestamps.</summary>
    private static readonly TimeSpan TimerTolerance = TimeSpan.FromMilliseconds(16);

    private readonly Lock _lock = new();
    private readonly Dictionary<(SharedConnection, TimeSpan), Entry> _entries = [];
    private ITimer? _timer;
    private bool _isTicking;

    /// <summary>Returns the reference-counted heartbeat of a connection. The caller must pass it to <see cref="Release"/>.</summary>
    public SharedHeartbeat Acquire(SharedConnection connection, ConsensusOptions timing)
    {
        lock (_lock)
        {
            var key = (connection, timing.HeartbeatInterval);
            if (!_entries.TryGetValue(key, out var entry))
            {
                var heartbeat = new SharedHeartbeat(context, connection, timing);
                _entries[key] = entry = new Entry(heartbeat) { DueAt = GetNextTickTime(context.Now, timing.HeartbeatInterval) };
                connection.Peer?.PortClosed += entry.Heartbeat.OnPortClosed;
                _timer ??= context.TimeProvider.StartTimer(
                    static self => ((SharedHeartbeatScheduler)self!).Tick(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
                SetTimer();
            }

            entry.ReferenceCount++;
            return entry.Heartbeat;
        }
    }

    public void Release(SharedHeartbeat heartbeat)
    {
        lock (_lock)
        {
            var key = (heartbeat.Connection, heartbeat.Interval);
            if (--_entries[key].ReferenceCount == 0)
            {
                _entries.Remove(key);
                heartbeat.Connection.Peer?.PortClosed -= heartbeat.OnPortClosed;
            }

            if (_entries.Count > 0)
                return;
            _timer?.Dispose();
            _timer = null;
        }
    }

    private static TimeSpan GetNextTickTime(TimeSpan after, TimeSpan interval) => TimeMath.RoundDown(after + interval, interval);

    private void Tick()
    {
        var now = context.Now;
        List<SharedHeartbeat> dueHeartbeats = [];
        lock (_lock)
        {
            if (_isTicking)
                return;
            _isTicking = true;
            foreach (var entry in _entries.Values.Where(e => e.DueAt <= now + TimerTolerance))
            {
                entry.DueAt = GetNextTickTime(TimeMath.Max(now, entry.DueAt), entry.Heartbeat.Interval);
                dueHeartbeats.Add(entry.Heartbeat);
            }
        }

        try
        {
            foreach (var heartbeat in dueHeartbeats)
                heartbeat.Tick(now);
        }
        finally
        {
            lock (_lock)
            {
                _isTicking = false;
                SetTimer();
            }
        }
    }

    private void SetTimer()
    {
        if (_timer is null)
            return;
        var remaining = _entries.Values.Min(static e => e.DueAt) - context.Now;
        _timer.Change(TimeSpan.FromMilliseconds(Math.Max(0, Math.Ceiling(remaining.TotalMilliseconds))), Timeout.InfiniteTimeSpan);
    }

    private sealed class Entry(SharedHeartbeat heartbeat)
    {
        public SharedHeartbeat Heartbeat => heartbeat;

        public int ReferenceCount { get; set; }

        public TimeSpan DueAt { get; set; }
    }
}
