using Mosaik.Waiting;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>Peers in the order in which their entries were last received.</summary>
internal sealed class ReceiptOrder
{
    private Chain<CatalogPlace> _places;

    /// <summary>The peer's entry has been received. It is in no other order.</summary>
    public void Touch(CatalogPlace place, long nowMs)
    {
        place.ReceivedMs = nowMs;
        place.IsOverdue = false;
        Remove(place);
        _places.Add(place);
    }

    /// <summary>Takes a peer out, if it is in.</summary>
    public void Remove(CatalogPlace place)
    {
        if (_places.Contains(place))
            _places.Remove(place);
    }

    /// <summary>The peers that were not received after a time, the longest ago first.</summary>
    public IEnumerable<CatalogPlace> Until(long untilMs)
    {
        for (var place = _places.First; place is not null && place.ReceivedMs <= untilMs; place = place.Next)
            yield return place;
    }

    /// <summary>The least recently received peer, or null if it was not received before a time.</summary>
    public CatalogPlace? Oldest(long beforeMs) => _places.First?.ReceivedMs < beforeMs ? _places.First : null;
}
