using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>
/// A min-heap that schedules expiry checks for catalog entries. Extending an entry's lifetime does not update the heap, so a check may come
/// before the entry expires. In that case the caller schedules another check.
/// </summary>
internal sealed class ExpiryHeap
{
    private readonly PriorityQueue<CatalogSlot, long> _queue = new();

    /// <summary>The time of the earliest check, or <see cref="long.MaxValue"/> if the heap is empty.</summary>
    public long EarliestMs
    {
        get
        {
            while (_queue.TryPeek(out var slot, out var expiry))
            {
                if (slot.ExpiryCheckMs == expiry)
                    return expiry;
                _queue.Dequeue(); // obsolete item: the slot's check was rescheduled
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

    /// <summary>Removes and returns a slot whose check is due.</summary>
    public bool TryTakeDue(long nowMs, [NotNullWhen(true)] out CatalogSlot? slot)
    {
        slot = null;
        if (EarliestMs >= nowMs)
            return false;
        slot = _queue.Dequeue();
        slot.ExpiryCheckMs = long.MaxValue;
        return true;
    }
}
