namespace Mosaik.Collections;

/// <summary>A snapshot of a watched map and the changes since the previous update.</summary>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
public sealed class MapUpdate<TKey, TValue>
    where TKey : notnull
{
    private readonly MapSnapshot<TKey, TValue>? _previousSnapshot;

    internal MapUpdate(MapSnapshot<TKey, TValue>? previousSnapshot, MapSnapshot<TKey, TValue> snapshot) =>
        (_previousSnapshot, Snapshot) = (previousSnapshot, snapshot);

    /// <summary>Gets whether this is the first update, which contains the state at the start of the watch.</summary>
    public bool IsInitial => _previousSnapshot is null;

    /// <summary>Gets a snapshot of the collection as of this update.</summary>
    public MapSnapshot<TKey, TValue> Snapshot { get; }

    /// <summary>
    /// Gets the entries that changed since the previous update, or all entries for the first update. The list is
    /// computed on first access, in time roughly proportional to the number of changes.
    /// </summary>
    public IReadOnlyList<EntryChange<TKey, TValue>> Changes => field ??= Snapshot.GetChangesSince(_previousSnapshot);
}
