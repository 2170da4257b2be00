using System.Diagnostics.CodeAnalysis;
using Mosaik.Discovery;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>Collects the peers whose peer entries have changed since the group's loop last checked. Thread-safe.</summary>
internal sealed class CatalogChanges
{
    private readonly Lock _lock = new();
    private readonly SortedSet<PeerId> _peers = [];
    private bool _hasUpdate;

    /// <summary>Records a change of the catalog, or the publication of the local peer entry.</summary>
    public void Add(CatalogUpdate update)
    {
        lock (_lock)
        {
            _peers.UnionWith(update.Added);
            _peers.UnionWith(update.Updated);
            _peers.UnionWith(update.Removed);
            _hasUpdate = true;
        }
    }

    /// <summary>
    /// Returns the changed peers in ascending order and clears the set. Returns false if there was no update. The array may be empty even
    /// if there was an update.
    /// </summary>
    public bool TryTake([NotNullWhen(true)] out PeerId[]? peers)
    {
        peers = null;
        lock (_lock)
        {
            if (!_hasUpdate)
                return false;
            _hasUpdate = false;
            peers = [.. _peers];
            _peers.Clear();
            return true;
        }
    }
}
