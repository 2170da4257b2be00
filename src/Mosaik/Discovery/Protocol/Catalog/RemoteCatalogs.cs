using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>
/// The peer ids in another node's catalog, as last downloaded by this node. Used by observers: read-only nodes that poll catalogs instead
/// of participating in gossip.
/// </summary>
/// <param name="Owner">The node from which the catalog was downloaded.</param>
/// <param name="ListedPeers">The nodes in the catalog, including the owner.</param>
/// <param name="ReadAt">The observer's uptime when it read the catalog.</param>
internal sealed record RemoteCatalog(PeerId Owner, IReadOnlySet<PeerId> ListedPeers, TimeSpan ReadAt);

/// <summary>The catalogs that an observer has read. They show which nodes know each other, and which nodes have left.</summary>
internal sealed class RemoteCatalogs
{
    /// <summary>
    /// The maximum number of stored catalogs. The largest catalog is evicted first, because it is the most likely to duplicate another one.
    /// </summary>
    public const int Capacity = 64;

    private readonly SortedDictionary<PeerId, RemoteCatalog> _catalogs = [];

    public IReadOnlyList<RemoteCatalog> All => [.. _catalogs.Values];

    /// <summary>Stores a catalog, replacing the previous catalog from the same node.</summary>
    /// <returns>The nodes that were listed before and are missing now, in ascending order.</returns>
    public IReadOnlyList<PeerId> Update(RemoteCatalog catalog)
    {
        // If there is no previous catalog from this node, compare with the most recent catalog that lists the node.
        var previousCatalog = _catalogs.GetValueOrDefault(catalog.Owner)
            ?? _catalogs.Values.Where(other => other.ListedPeers.Contains(catalog.Owner)).MaxBy(static other => other.ReadAt);
        if (_catalogs.Count == Capacity && !_catalogs.ContainsKey(catalog.Owner))
            _catalogs.Remove(_catalogs.Values.MaxBy(static other => (other.ListedPeers.Count, -other.ReadAt))!.Owner); // the table is not empty
        _catalogs[catalog.Owner] = catalog;
        return [.. (previousCatalog?.ListedPeers ?? Enumerable.Empty<PeerId>()).Where(peer => !catalog.ListedPeers.Contains(peer)).Order()];
    }

    /// <summary>Removes the catalogs of nodes that are no longer known.</summary>
    public void RemoveUnknownOwners(Func<PeerId, bool> isKnown)
    {
        foreach (var owner in _catalogs.Keys.Where(owner => !isKnown(owner)).ToList())
            _catalogs.Remove(owner);
    }
}
