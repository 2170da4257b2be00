using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Keeps the catalog (the list of known peers) up to date on an observer: a read-only node, such as <c>mosaik status</c>, that does not
/// participate in gossip (docs/protocol/discovery.md#observers). Thread-safe.
/// </summary>
/// <remarks>
/// The poller syncs with the known peers in round-robin order, which downloads their catalogs. An observer receives no leave notifications,
/// so it infers a graceful departure when a node disappears from those catalogs and does not answer a ping.
/// </remarks>
internal sealed class CatalogPoller(DiscoveryDriver driver)
{
    /// <summary>
    /// The maximum number of concurrent syncs, and also of concurrent pings. Either operation can take seconds if the peer does not
    /// respond.
    /// </summary>
    private const int MaxConcurrentOperations = 32;

    private static readonly TimeSpan MinPollInterval = TimeSpan.FromSeconds(1);

    /// <summary>The poll interval grows by this much per catalog entry, which limits the traffic to 200 entries per second.</summary>
    private static readonly TimeSpan PollIntervalPerEntry = TimeSpan.FromMilliseconds(5);

    /// <summary>
    /// The maximum poll interval. It allows several polls within <see cref="DiscoveryOptions.PurgeAfter"/>, so that entries are refreshed
    /// before they expire.
    /// </summary>
    private readonly TimeSpan _maxPollInterval = driver.Options.PurgeAfter / 10;

    private readonly Lock _lock = new();
    private readonly RemoteCatalogs _catalogs = new();
    private readonly HashSet<PeerId> _syncingPeers = [], _pingingPeers = [];
    private PeerId _lastPolledPeer;

    /// <summary>The most recently downloaded catalog of each peer.</summary>
    public IReadOnlyList<RemoteCatalog> Catalogs
    {
        get
        {
            lock (_lock)
                return _catalogs.All;
        }
    }

    /// <summary>Polls until the node stops.</summary>
    public async Task RunAsync()
    {
        var timer = new Signal(driver.Scheduler, driver.TimeProvider);
        try
        {
            while (true)
            {
                var intervalForCatalogSize = TimeSpan.FromTicks(driver.State.SignedEntries.Count * PollIntervalPerEntry.Ticks);
                var interval = TimeMath.Min(TimeMath.Max(MinPollInterval, intervalForCatalogSize), _maxPollInterval);
                await timer.WaitAsync(interval, driver.Node.Termination).ConfigureAwait(false);
                if (SelectNextPeer() is { } peer)
                    driver.StartBackgroundTask(() => PollAsync(peer));
            }
        }
        catch (OperationCanceledException)
        {
            // The node is shutting down.
        }
    }

    /// <summary>Records a peer's downloaded catalog, and pings the nodes that the catalog no longer lists.</summary>
    public void OnCatalogDownloaded(PeerId owner, IReadOnlySet<PeerId> listedPeers)
    {
        var missingEntries = new List<SignedPeerEntry>();
        lock (_lock)
        {
            var missingPeers = _catalogs.Update(new RemoteCatalog(owner, listedPeers, driver.Node.Now));
            foreach (var entry in missingPeers.Select(driver.Catalog.GetSigned).OfType<SignedPeerEntry>())
            {
                if (entry.Id != driver.Node.Id && _pingingPeers.Count < MaxConcurrentOperations && _pingingPeers.Add(entry.Id))
                    missingEntries.Add(entry);
            }
        }

        foreach (var entry in missingEntries)
            driver.StartBackgroundTask(() => RemoveIfGoneAsync(entry));
    }

    /// <summary>Picks the next peer, round-robin by id, skipping peers whose last sync is still running.</summary>
    private PeerId? SelectNextPeer()
    {
        var knownPeers = driver.State.SignedEntries;
        lock (_lock)
        {
            _catalogs.RemoveUnknownOwners(knownPeers.ContainsKey);
            var idlePeers = knownPeers.Keys.Where(peer => !_syncingPeers.Contains(peer)).Order().ToList();
            if (idlePeers.Count == 0 || _syncingPeers.Count == MaxConcurrentOperations)
                return null;
            _lastPolledPeer = idlePeers.FirstOrDefault(peer => peer > _lastPolledPeer, defaultValue: idlePeers[0]);
            _syncingPeers.Add(_lastPolledPeer);
            return _lastPolledPeer;
        }
    }

    private async Task PollAsync(PeerId peer)
    {
        try
        {
            await driver.SyncWithAsync(peer, driver.Node.Termination).ConfigureAwait(false);
        }
        catch (Exception e) when (e is MosaikException or OperationCanceledException)
        {
            // DiscoveryDriver has already logged the failure. The peer is polled again in the next round.
        }
        finally
        {
            lock (_lock)
                _syncingPeers.Remove(peer);
        }
    }

    /// <summary>
    /// Pings a node that has disappeared from a peer's catalog, and removes the node if it has left. The disappearance alone is not proof,
    /// because the peer that owns the catalog may have been restarted or isolated.
    /// </summary>
    private async Task RemoveIfGoneAsync(SignedPeerEntry entry)
    {
        try
        {
            await Ping.RunAsync(driver, entry.Id, driver.Node.Termination).ConfigureAwait(false);
        }
        catch (Exception e) when (e is MosaikException or OperationCanceledException)
        {
            if (!IsListedInAnotherCatalog(entry.Id))
                await driver.OnDepartureDetectedAsync(entry).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
                _pingingPeers.Remove(entry.Id);
        }
    }

    /// <summary>
    /// Whether any other catalog downloaded during the ping still lists <paramref name="peer"/>. If so, the peer may have crashed, and must
    /// not be reported as having left gracefully.
    /// </summary>
    private bool IsListedInAnotherCatalog(PeerId peer)
    {
        lock (_lock)
            return _catalogs.All.Any(catalog => catalog.Owner != peer && catalog.ListedPeers.Contains(peer) && driver.Node.Now - catalog.ReadAt < Ping.Timeout);
    }
}
