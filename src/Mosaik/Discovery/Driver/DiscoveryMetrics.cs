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
    private readonly GuardedCounter _discovered;
    private readonly GuardedCounter _updated;
    private readonly GuardedCounter _departed;
    private readonly GuardedCounter _syncs;
    private readonly GuardedCounter _syncsFailed;
    private readonly GuardedCounter _rejected;
    private readonly GuardedGauge _oversized;
    private readonly TagList _network;
    private readonly Dictionary<UpsertResult, TagList> _reasons = [];

    public DiscoveryMetrics(Meter meter, NetworkId network)
    {
        var label = network.ToString("S", null);
        _network = new TagList { { "network", label } };
        foreach ((var result, var reason) in Reasons)
            _reasons[result] = new TagList { { "network", label }, { "reason", reason } };
        _catalogSize = meter.CreateGauge<long>("mosaik.discovery.catalog.size", null, "Number of peers in the catalog.");
        _discovered = meter.CreateCounter<long>("mosaik.discovery.peers.discovered", null,
            "Signed peer entries added to the catalog, from any source.");
        _updated = meter.CreateCounter<long>("mosaik.discovery.peers.updated", null,
            "Signed peer entries updated in the catalog, from any source.");
        _departed = meter.CreateCounter<long>("mosaik.discovery.peers.departed", null,
            "Signed peer entries removed because the peer left or the entry expired.");
        _syncs = meter.CreateCounter<long>("mosaik.discovery.catalog.syncs", null, "Successful outgoing catalog syncs.");
        _syncsFailed = meter.CreateCounter<long>("mosaik.discovery.catalog.syncs.failed", null, "Failed outgoing catalog syncs.");
        _oversized = meter.CreateGauge<long>(
            "mosaik.discovery.announce.oversized", null,
                "1 while this node's peer entry is too large for a gossip announcement, otherwise 0.");
        _rejected = meter.CreateCounter<long>("mosaik.discovery.entries.rejected", null, "Received peer entries that were rejected.");
        GuardedCounter.Initialize(_network, _discovered, _updated, _departed, _syncs, _syncsFailed);
        _rejected.Initialize(_network, "reason", [.. Reasons.Select(static r => r.Reason)]);
        SetOversized(false);
    }

    private static (UpsertResult Result, string Reason)[] Reasons =>
    [
        (UpsertResult.DifferentNetwork, "network"), (UpsertResult.FromFuture, "future"), (UpsertResult.Outdated, "outdated"),
        (UpsertResult.Departed, "departed"), (UpsertResult.Invalid, "invalid"), (UpsertResult.Full, "full"),
        (UpsertResult.Throttled, "throttled"),
    ];

    public void SetCatalogSize(int peers) => _catalogSize.Record(peers, _network);

    public void SetOversized(bool isOversized) => _oversized.Record(isOversized ? 1 : 0, _network);

    /// <summary>
    /// Counts an attempt to store a peer entry in the catalog. An entry that is rejected only because the catalog already has the same or a
    /// newer version is not counted.
    /// </summary>
    public void OnEntry(UpsertResult result)
    {
        switch (result)
        {
            case UpsertResult.New:
                _discovered.Add(1, _network);
                break;
            case UpsertResult.Updated:
                _updated.Add(1, _network);
                break;
            default:
                if (_rejected.Enabled && _reasons.TryGetValue(result, out var tags))
                    _rejected.Add(1, tags);
                break;
        }
    }

    public void OnDeparted(int count)
    {
        if (count > 0 && _departed.Enabled)
            _departed.Add(count, _network);
    }

    public void OnSync(bool succeeded) => (succeeded ? _syncs : _syncsFailed).Add(1, _network);
}
