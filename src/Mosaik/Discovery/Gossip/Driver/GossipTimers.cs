using System.Runtime.InteropServices;
using Mosaik.Discovery.Gossip.Protocol;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>The timer queue of the gossip event loop. Timers with the same due time fire in the order in which they were set.</summary>
internal sealed class GossipTimers
{
    private readonly PriorityQueue<TimerWork, (TimeSpan At, long Number)> _heap = new();
    private long _lastSequence;

    /// <summary>The earliest due time, or null if there is no timer.</summary>
    public TimeSpan? NextDueAt => _heap.TryPeek(out _, out var key) ? key.At : null;

    public void Set(TimeSpan dueAt, Action action) => _heap.Enqueue(new TimerWork(action, null), (dueAt, ++_lastSequence));

    public void Set(TimeSpan dueAt, GossipEffect.Schedule timer) => _heap.Enqueue(new TimerWork(null, timer), (dueAt, ++_lastSequence));

    public TimerWork? TakeDue(TimeSpan now) => NextDueAt <= now ? _heap.Dequeue() : null;

    /// <summary>The work to do when a timer fires: either a callback to run, or a protocol timer to pass to the gossip state machine.</summary>
    [StructLayout(LayoutKind.Auto)]
    internal readonly record struct TimerWork(Action? Action, GossipEffect.Schedule? Timer);
}
