using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Keeps the peer catalog up to date on an observer: a read-only node that does not participate in gossip
/// (docs/protocol/discovery.md#observers). The poller downloads the catalogs of the known peers in round-robin order. Thread-safe.
/// </summary>
internal sealed class CatalogPoller(DiscoveryDriver driver)
{
    /// <summary>
    /// The maximum number of concurrent syncs, and also of concurrent pings. Either operation can take seconds if the peer does not
    /// respond.
    /// </summary>
    private const int MaxRunning = 32;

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
    private readonly HashSet<PeerId> _syncing = [], _pinging = [];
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
        var clock = new Signal(driver.Scheduler, driver.TimeProvider);
        try
        {
            while (true)
            {
                var pause = TimeSpan.FromTicks(Math.Min(Math.Max(MinPollInterval.Ticks, driver.State.Signed.Count * PollIntervalPerEntry.Ticks), _maxPollInterval.Ticks));
                await clock.WaitAsync(pause, driver.Node.Termination).ConfigureAwait(false);
                if (TakeNext() is { } peer)
                    driver.Start(() => PollAsync(peer));
            }
        }
        catch (OperationCanceledException)
        {
            // The node is shutting down.
        }
    }

    /// <summary>Records a peer's downloaded catalog, and pings the nodes that the catalog no longer lists.</summary>
    public void OnRead(PeerId owner, IReadOnlySet<PeerId> listed)
    {
        List<SignedPeerEntry> missing;
        lock (_lock)
        {
            missing =
            [
                .. _catalogs.Update(new RemoteCatalog(owner, listed, driver.Node.Now)).Select(driver.Catalog.GetSigned).OfType<SignedPeerEntry>()
                    .Where(entry => entry.Id != driver.Node.Id && _pinging.Count < MaxRunning && _pinging.Add(entry.Id)),
            ];
        }

        foreach (var entry in missing)
            driver.Start(() => RemoveIfGoneAsync(entry));
    }

    /// <summary>Picks the next peer, round-robin by id, skipping peers whose last sync is still running.</summary>
    private PeerId? TakeNext()
    {
        var known = driver.State.Signed;
        lock (_lock)
        {
            _catalogs.Retain(known.ContainsKey);
            var idle = known.Keys.Where(peer => !_syncing.Contains(peer)).Order().ToList();
            if (idle.Count == 0 || _syncing.Count == MaxRunning)
                return null;
            _lastPolledPeer = idle[Math.Max(0, idle.FindIndex(peer => peer > _lastPolledPeer))];
            _syncing.Add(_lastPolledPeer);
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
                _syncing.Remove(peer);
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
            if (!IsListedByAnother(entry.Id))
                await driver.OnDepartureDetectedAsync(entry).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
                _pinging.Remove(entry.Id);
        }
    }

    /// <summary>
    /// Whether any other catalog downloaded during the ping still lists <paramref name="peer"/>. A node that crashed stays listed, unlike a
    /// node that left gracefully.
    /// </summary>
    private bool IsListedByAnother(PeerId peer)
    {
        lock (_lock)
            return _catalogs.All.Any(catalog => catalog.Owner != peer && catalog.Listed.Contains(peer) && driver.Node.Now - catalog.ReadAt < Ping.Limit);
    }
}
