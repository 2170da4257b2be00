using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>Which nodes another node listed in its catalog when an observer last read it.</summary>
/// <param name="Owner">The node that has this catalog.</param>
/// <param name="Listed">The nodes in the catalog, including the owner.</param>
/// <param name="ReadAt">The observer's uptime when it read the catalog.</param>
internal sealed record RemoteCatalog(PeerId Owner, IReadOnlySet<PeerId> Listed, TimeSpan ReadAt);

/// <summary>The catalogs that an observer has read. They show which nodes know each other, and which nodes have left.</summary>
internal sealed class RemoteCatalogs
{
    /// <summary>When the table is full, the largest catalog is evicted: other nodes are the most likely to have the same one.</summary>
    public const int Capacity = 64;

    private readonly SortedDictionary<PeerId, RemoteCatalog> _catalogs = [];

    public IReadOnlyList<RemoteCatalog> All => [.. _catalogs.Values];

    /// <summary>Replaces the catalog of its owner.</summary>
    /// <returns>The nodes that were listed before and are missing now, in ascending order.</returns>
    public IReadOnlyList<PeerId> Update(RemoteCatalog catalog)
    {
        // A node that is read for the first time is compared with the newest catalog that listed it.
        var before = _catalogs.GetValueOrDefault(catalog.Owner) ?? _catalogs.Values.Where(other => other.Listed.Contains(catalog.Owner)).MaxBy(static other => other.ReadAt);
        if (_catalogs.Count == Capacity && !_catalogs.ContainsKey(catalog.Owner))
            _catalogs.Remove(_catalogs.Values.MaxBy(static other => (other.Listed.Count, -other.ReadAt))!.Owner); // the table is not empty
        _catalogs[catalog.Owner] = catalog;
        return [.. (before?.Listed ?? Enumerable.Empty<PeerId>()).Where(peer => !catalog.Listed.Contains(peer)).Order()];
    }

    /// <summary>Removes the catalogs of nodes that are no longer known.</summary>
    public void Retain(Func<PeerId, bool> isKnown)
    {
        foreach (var owner in _catalogs.Keys.Where(owner => !isKnown(owner)).ToList())
            _catalogs.Remove(owner);
    }
}
