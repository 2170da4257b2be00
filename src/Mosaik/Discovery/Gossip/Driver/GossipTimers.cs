using System.Runtime.InteropServices;
using Mosaik.Discovery.Gossip.Protocol;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>The timer queue of the gossip event loop. Timers with the same due time fire in the order in which they were set.</summary>
internal sealed class GossipTimers
{
    private readonly PriorityQueue<Due, (TimeSpan At, long Number)> _heap = new();
    private long _last;

    /// <summary>The earliest due time, or null if there is no timer.</summary>
    public TimeSpan? Next => _heap.TryPeek(out _, out var key) ? key.At : null;

    public void Set(TimeSpan at, Action action) => _heap.Enqueue(new Due(action, null), (at, ++_last));

    public void Set(TimeSpan at, GossipEffect.Schedule timer) => _heap.Enqueue(new Due(null, timer), (at, ++_last));

    public bool TryTakeDue(TimeSpan now, out Due due)
    {
        if (_heap.TryPeek(out due, out var key) && key.At <= now)
        {
            _heap.Dequeue();
            return true;
        }

        due = default;
        return false;
    }

    /// <summary>The work to do when a timer fires: either a callback to run, or a protocol timer to pass to the gossip state machine.</summary>
    [StructLayout(LayoutKind.Auto)]
    internal readonly record struct Due(Action? Action, GossipEffect.Schedule? Timer);
}
