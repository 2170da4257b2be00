using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>
/// A min-heap of lower bounds for entry expiry times. Keep-alives do not update the heap. Instead, an entry that is still fresh at its
/// bound is rescheduled.
/// </summary>
internal sealed class ExpiryHeap
{
    private readonly PriorityQueue<CatalogPlace, long> _queue = new();

    /// <summary>The earliest bound, or <see cref="long.MaxValue"/> if the heap is empty.</summary>
    public long EarliestMs
    {
        get
        {
            while (_queue.TryPeek(out var place, out var expiry))
            {
                if (place.WatchedMs == expiry)
                    return expiry;
                _queue.Dequeue(); // stale: an earlier bound replaced it
            }
            return long.MaxValue;
        }
    }

    /// <summary>Schedules an expiry check, unless an earlier check is pending.</summary>
    public void Watch(CatalogPlace place, long expiryMs)
    {
        if (place.WatchedMs <= expiryMs)
            return;
        place.WatchedMs = expiryMs;
        _queue.Enqueue(place, expiryMs);
    }

    /// <summary>Removes and returns a slot whose bound has passed.</summary>
    public bool TryTakeExpired(long nowMs, [NotNullWhen(true)] out CatalogPlace? place)
    {
        place = null;
        if (EarliestMs >= nowMs)
            return false;
        place = _queue.Dequeue();
        place.WatchedMs = long.MaxValue;
        return true;
    }
}
