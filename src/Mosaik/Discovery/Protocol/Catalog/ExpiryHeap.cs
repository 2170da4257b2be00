using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>
/// A min-heap of lower bounds for entry expiry times. Keep-alives do not update the heap. Instead, an entry that is still fresh at its
/// bound is rescheduled.
/// </summary>
internal sealed class ExpiryHeap
{
    private readonly PriorityQueue<CatalogSlot, long> _queue = new();

    /// <summary>The earliest bound, or <see cref="long.MaxValue"/> if the heap is empty.</summary>
    public long EarliestMs
    {
        get
        {
            while (_queue.TryPeek(out var slot, out var expiry))
            {
                if (slot.ExpiryCheckMs == expiry)
                    return expiry;
                _queue.Dequeue(); // stale: an earlier bound replaced it
            }
            return long.MaxValue;
        }
    }

    /// <summary>Schedules an expiry check, unless an earlier check is pending.</summary>
    public void Schedule(CatalogSlot slot, long expiryMs)
    {
        if (slot.ExpiryCheckMs <= expiryMs)
            return;
        slot.ExpiryCheckMs = expiryMs;
        _queue.Enqueue(slot, expiryMs);
    }

    /// <summary>Removes and returns a slot whose bound has passed.</summary>
    public bool TryTakeExpired(long nowMs, [NotNullWhen(true)] out CatalogSlot? slot)
    {
        slot = null;
        if (EarliestMs >= nowMs)
            return false;
        slot = _queue.Dequeue();
        slot.ExpiryCheckMs = long.MaxValue;
        return true;
    }
}
