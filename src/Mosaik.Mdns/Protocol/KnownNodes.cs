using System.Collections.Immutable;
using System.Net;

namespace Mosaik.Mdns.Protocol;

/// <summary>The nodes that recently announced themselves on one interface, with their endpoints.</summary>
internal sealed class KnownNodes
{
    /// <summary>The maximum number of nodes. When it is reached, the node that expires first is evicted.</summary>
    public const int Capacity = 4096;

    private readonly Dictionary<string, (TimeSpan Expiry, ImmutableArray<IPEndPoint> EndPoints)> _nodes = new(StringComparer.Ordinal);

    public int Count => _nodes.Count;

    /// <summary>Records an announcement. Returns true if the node is new or its endpoints changed.</summary>
    public bool AddOrUpdate(MdnsAnnouncement announcement, TimeSpan expiry)
    {
        var isKnown = _nodes.TryGetValue(announcement.Instance, out var previous);
        if (!isKnown && _nodes.Count >= Capacity)
            _nodes.Remove(_nodes.MinBy(static n => n.Value.Expiry).Key);
        _nodes[announcement.Instance] = (expiry, announcement.EndPoints);
        return !isKnown || !previous.EndPoints.ToHashSet().SetEquals(announcement.EndPoints);
    }

    public void Expire(TimeSpan now)
    {
        foreach (var (instance, node) in _nodes)
        {
            if (node.Expiry <= now)
                _nodes.Remove(instance); // Dictionary allows removal during enumeration
        }
    }
}
