using Mosaik.Waiting;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>A list of catalog slots (one per peer), ordered by the time at which each peer's entry was last received.</summary>
internal sealed class ReceiveOrderList
{
    private IntrusiveList<CatalogSlot> _slots;

    /// <summary>
    /// Records that the slot's entry was just received, and moves the slot to the end of the list. The slot must not be in another list.
    /// </summary>
    public void Touch(CatalogSlot slot, long nowMs)
    {
        slot.ReceivedMs = nowMs;
        slot.IsOverdue = false;
        Remove(slot);
        _slots.Add(slot);
    }

    public void Remove(CatalogSlot slot)
    {
        if (_slots.Contains(slot))
            _slots.Remove(slot);
    }

    /// <summary>Returns the slots last received at or before <paramref name="untilMs"/>, oldest first.</summary>
    public IEnumerable<CatalogSlot> EnumerateReceivedUntil(long untilMs)
    {
        for (var slot = _slots.First; slot is not null && slot.ReceivedMs <= untilMs; slot = slot.Next)
            yield return slot;
    }

    /// <summary>Returns the least recently received slot if it was received before <paramref name="beforeMs"/>, otherwise null.</summary>
    public CatalogSlot? FindOldestBefore(long beforeMs) => _slots.First?.ReceivedMs < beforeMs ? _slots.First : null;
}
