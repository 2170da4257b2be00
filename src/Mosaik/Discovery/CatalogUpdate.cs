using System.Collections.Immutable;
using Mosaik.Primitives;

namespace Mosaik.Discovery;

/// <summary>A catalog snapshot, with the changes since the previous snapshot that the same watcher received.</summary>
/// <param name="Catalog">The new snapshot.</param>
/// <param name="Added">The peers that were not in the previous snapshot. The first update lists all peers.</param>
/// <param name="Updated">The peers whose entry has changed.</param>
/// <param name="Removed">The peers that are no longer in the catalog.</param>
public sealed record CatalogUpdate(
    Catalog Catalog, ImmutableSortedSet<PeerId> Added, ImmutableSortedSet<PeerId> Updated, ImmutableSortedSet<PeerId> Removed);
