using System.Collections.Immutable;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>Accumulates catalog changes for one watcher until it reads the next update.</summary>
/// <remarks>Changes are recorded incrementally, so snapshots never need to be compared.</remarks>
internal sealed class CatalogWatch(CatalogState initialState, TaskScheduler scheduler)
{
    private readonly Lock _lock = new();
    private readonly Signal _signal = new(scheduler);
    private readonly CatalogState _initialState = initialState;
    private readonly Dictionary<PeerId, PeerChangeKind> _changes = [];
    private CatalogState _state = initialState;
    private bool _hasLocalEntryChanged;
    private bool _isCompleted;
    private Exception? _failure;

    /// <summary>Records changes, together with the state that includes them.</summary>
    public void Post(IReadOnlyList<PeerChange> changes, CatalogState state)
    {
        lock (_lock)
        {
            _state = state;
            if (changes.Count == 0)
                return;
            foreach (var change in changes)
                Coalesce(change);
        }
        _signal.Set();
    }

    public void PostLocalEntryChanged()
    {
        lock (_lock)
            _hasLocalEntryChanged = true;
        _signal.Set();
    }

    /// <summary>Ends the sequence of updates.</summary>
    /// <param name="failure">The node's failure, or null after a normal shutdown.</param>
    public void Complete(Exception? failure)
    {
        lock (_lock)
            (_isCompleted, _failure) = (true, failure);
        _signal.Set();
    }

    /// <summary>Returns the first update, which lists all peers of the initial state as added.</summary>
    public CatalogUpdate CreateInitialUpdate(Func<CatalogState, Catalog> toCatalog)
    {
        var catalog = toCatalog(_initialState);
        return new CatalogUpdate(catalog, [.. catalog.Peers.Select(static p => p.Id)], [], []);
    }

    /// <summary>Waits for the next update. Returns null after the node has stopped.</summary>
    /// <exception cref="NetworkClosedException">The node has failed.</exception>
    public async ValueTask<CatalogUpdate?> ReadNextAsync(
        Func<CatalogState, Catalog> toCatalog, CancellationToken cancellationToken)
    {
        while (true)
        {
            if (TryTakeUpdate(toCatalog, out var update, out var isCompleted))
                return update;
            if (isCompleted)
                return _failure is null ? null : throw new NetworkClosedException(_failure); // no lock needed: written only on completion
            await _signal.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    private bool TryTakeUpdate(Func<CatalogState, Catalog> toCatalog, out CatalogUpdate? update, out bool isCompleted)
    {
        CatalogState state;
        ImmutableSortedSet<PeerId> added, updated, removed;
        lock (_lock)
        {
            update = null;
            isCompleted = _isCompleted;
            if (!_hasLocalEntryChanged && _changes.Count == 0)
                return false;
            state = _state;
            added = GetChangedPeers(PeerChangeKind.Added);
            updated = GetChangedPeers(PeerChangeKind.Updated);
            removed = GetChangedPeers(PeerChangeKind.Removed);
            _changes.Clear();
            _hasLocalEntryChanged = false;
        }
        update = new CatalogUpdate(toCatalog(state), added, updated, removed); // outside the lock, because this may sign the local entry
        return true;
    }

    private ImmutableSortedSet<PeerId> GetChangedPeers(PeerChangeKind kind) => _changes.ContainsValue(kind)
        ? [.. _changes.Where(c => c.Value == kind).Select(static c => c.Key)]
        : [];

    private void Coalesce(PeerChange change)
    {
        if (_changes.TryAdd(change.Id, change.Kind))
            return;
        switch (_changes[change.Id], change.Kind)
        {
            case (PeerChangeKind.Added, PeerChangeKind.Removed):
                _changes.Remove(change.Id); // the watcher was never notified of the addition
                break;
            case (PeerChangeKind.Removed, PeerChangeKind.Added):
                _changes[change.Id] = PeerChangeKind.Updated;
                break;
            case (PeerChangeKind.Updated, PeerChangeKind.Removed):
                _changes[change.Id] = PeerChangeKind.Removed;
                break;
        }
    }
}
