using Mosaik.Waiting;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>Peers in the order in which their entries were last received.</summary>
internal sealed class ReceiptOrder
{
    private Chain<CatalogPlace> _places;

    /// <summary>Records a receipt and moves the slot to the end. The slot must not be in another list.</summary>
    public void Touch(CatalogPlace place, long nowMs)
    {
        place.ReceivedMs = nowMs;
        place.IsOverdue = false;
        Remove(place);
        _places.Add(place);
    }

    public void Remove(CatalogPlace place)
    {
        if (_places.Contains(place))
            _places.Remove(place);
    }

    /// <summary>Returns the slots last received at or before <paramref name="untilMs"/>, oldest first.</summary>
    public IEnumerable<CatalogPlace> Until(long untilMs)
    {
        for (var place = _places.First; place is not null && place.ReceivedMs <= untilMs; place = place.Next)
            yield return place;
    }

    /// <summary>Returns the least recently received slot if it was received before <paramref name="beforeMs"/>, otherwise null.</summary>
    public CatalogPlace? Oldest(long beforeMs) => _places.First?.ReceivedMs < beforeMs ? _places.First : null;
}
