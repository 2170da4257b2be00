using Mosaik.Networking.Driver.Sharing;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Bonds.Heartbeats;

/// <summary>
/// Sends the shared heartbeats of all connections from a single timer, so that the node wakes only once per interval. All followers also
/// receive their heartbeats at the same time, as in standard Raft, and so detect a failure of this node together. Thread-safe.
/// </summary>
internal sealed class Pulses(GroupsContext node)
{
    /// <summary>How early a timer may fire, because timers use a lower-resolution clock than timestamps.</summary>
    private static readonly TimeSpan Tolerance = TimeSpan.FromMilliseconds(16);

    private readonly Lock _lock = new();
    private readonly Dictionary<(SharedConnection, TimeSpan), Entry> _entries = [];
    private ITimer? _timer;
    private bool _isTicking;

    /// <summary>Returns the reference-counted heartbeat of a connection. The caller must pass it to <see cref="Release"/>.</summary>
    public Pulse Acquire(SharedConnection connection, ConsensusOptions timing)
    {
        lock (_lock)
        {
            var key = (connection, timing.HeartbeatInterval);
            if (!_entries.TryGetValue(key, out var entry))
            {
                _entries[key] = entry = new Entry(new Pulse(node, connection, timing)) { DueAt = NextTick(node.Now, timing.HeartbeatInterval) };
                connection.PortClosed += entry.Pulse.OnPortClosed;
                _timer ??= node.TimeProvider.StartTimer(
                    static self => ((Pulses)self!).Tick(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
                SetTimer();
            }

            entry.BondCount++;
            return entry.Pulse;
        }
    }

    public void Release(Pulse pulse)
    {
        lock (_lock)
        {
            var key = (pulse.Connection, pulse.Interval);
            if (--_entries[key].BondCount == 0)
            {
                _entries.Remove(key);
                pulse.Connection.PortClosed -= pulse.OnPortClosed;
            }

            if (_entries.Count > 0)
                return;
            _timer?.Dispose();
            _timer = null;
        }
    }

    private static TimeSpan NextTick(TimeSpan after, TimeSpan interval) => new(((after.Ticks / interval.Ticks) + 1) * interval.Ticks);

    private void Tick()
    {
        var now = node.Now;
        List<Pulse> due = [];
        lock (_lock)
        {
            if (_isTicking)
                return;
            _isTicking = true;
            foreach (var entry in _entries.Values.Where(e => e.DueAt <= now + Tolerance))
            {
                entry.DueAt = NextTick(now > entry.DueAt ? now : entry.DueAt, entry.Pulse.Interval);
                due.Add(entry.Pulse);
            }
        }

        try
        {
            foreach (var pulse in due)
                pulse.Tick(now);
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
        var remaining = _entries.Values.Min(static e => e.DueAt) - node.Now;
        _timer.Change(TimeSpan.FromMilliseconds(Math.Max(0, Math.Ceiling(remaining.TotalMilliseconds))), Timeout.InfiniteTimeSpan);
    }

    private sealed class Entry(Pulse pulse)
    {
        public Pulse Pulse => pulse;

        public int BondCount { get; set; }

        public TimeSpan DueAt { get; set; }
    }
}
