using System.Diagnostics;
using System.Diagnostics.Metrics;
using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>The <c>mosaik.discovery.*</c> metrics of one network. Tag lists are precomputed.</summary>
internal sealed class DiscoveryMetrics
{
    private readonly GuardedGauge _catalogSize;
    private readonly GuardedCounter _peersDiscovered;
    private readonly GuardedCounter _peersUpdated;
    private readonly GuardedCounter _peersDeparted;
    private readonly GuardedCounter _syncs;
    private readonly GuardedCounter _syncsFailed;
    private readonly GuardedCounter _entriesRejected;
    private readonly GuardedGauge _oversizedGauge;
    private readonly TagList _networkTags;
    private readonly Dictionary<UpsertResult, TagList> _rejectionTags = [];

    public DiscoveryMetrics(Meter meter, NetworkId network)
    {
        var label = network.ToString("S", null);
        _networkTags = new TagList { { "network", label } };
        foreach ((var result, var reason) in RejectionReasons)
            _rejectionTags[result] = new TagList { { "network", label }, { "reason", reason } };
        _catalogSize = meter.CreateGauge<long>("mosaik.discovery.catalog.size", null, "Number of peers in the catalog.");
        _peersDiscovered = meter.CreateCounter<long>("mosaik.discovery.peers.discovered", null,
            "Signed peer entries added to the catalog, from any source.");
        _peersUpdated = meter.CreateCounter<long>("mosaik.discovery.peers.updated", null,
            "Signed peer entries updated in the catalog, from any source.");
        _peersDeparted = meter.CreateCounter<long>("mosaik.discovery.peers.departed", null,
            "Signed peer entries removed because the peer left or the entry expired.");
        _syncs = meter.CreateCounter<long>("mosaik.discovery.catalog.syncs", null, "Successful outgoing catalog syncs.");
        _syncsFailed = meter.CreateCounter<long>("mosaik.discovery.catalog.syncs.failed", null, "Failed outgoing catalog syncs.");
        _oversizedGauge = meter.CreateGauge<long>(
            "mosaik.discovery.announce.oversized", null,
                "1 while this node's peer entry is too large for a gossip announcement, otherwise 0.");
        _entriesRejected = meter.CreateCounter<long>("mosaik.discovery.entries.rejected", null, "Received peer entries that were rejected.");
        GuardedCounter.Initialize(_networkTags, _peersDiscovered, _peersUpdated, _peersDeparted, _syncs, _syncsFailed);
        _entriesRejected.Initialize(_networkTags, "reason", [.. RejectionReasons.Select(static r => r.Reason)]);
        SetOversized(false);
    }

    private static (UpsertResult Result, string Reason)[] RejectionReasons =>
    [
        (UpsertResult.DifferentNetwork, "network"), (UpsertResult.FromFuture, "future"), (UpsertResult.Outdated, "outdated"),
        (UpsertResult.Departed, "departed"), (UpsertResult.Invalid, "invalid"), (UpsertResult.Full, "full"),
        (UpsertResult.Throttled, "throttled"),
    ];

    public void SetCatalogSize(int peers) => _catalogSize.Record(peers, _networkTags);

    public void SetOversized(bool isOversized) => _oversizedGauge.Record(isOversized ? 1 : 0, _networkTags);

    /// <summary>
    /// Counts an attempt to store a peer entry in the catalog. An entry that is rejected only because the catalog already has the same or a
    /// newer version is not counted.
    /// </summary>
    public void RecordUpsertResult(UpsertResult result)
    {
        switch (result)
        {
            case UpsertResult.New:
                _peersDiscovered.Add(1, _networkTags);
                break;
            case UpsertResult.Updated:
                _peersUpdated.Add(1, _networkTags);
                break;
            default:
                if (_entriesRejected.Enabled && _rejectionTags.TryGetValue(result, out var tags))
                    _entriesRejected.Add(1, tags);
                break;
        }
    }

    public void OnDeparted(int count)
    {
        if (count > 0 && _peersDeparted.Enabled)
            _peersDeparted.Add(count, _networkTags);
    }

    public void OnSync(bool succeeded) => (succeeded ? _syncs : _syncsFailed).Add(1, _networkTags);
}
