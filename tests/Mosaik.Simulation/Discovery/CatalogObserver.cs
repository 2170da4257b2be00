using Mosaik.Discovery;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Discovery;

/// <summary>
/// Checks each discovery event of one process against the history of all nodes: versions only increase (DI-3), equal versions have equal
/// content (DI-4), departed runs do not reappear (DI-2), and the events match the catalog (DI-6).
/// </summary>
internal sealed class CatalogObserver(SimulatedNode node, DiscoveryOracle facts, DiscoveryPlan plan, EventLog log)
{
    private readonly Dictionary<PeerId, PeerVersion> _last = [];
    private readonly SortedSet<PeerId> _known = [];

    /// <summary>The peers that are present according to the events.</summary>
    public IReadOnlyCollection<PeerId> Known => _known;

    public async Task FollowAsync(IAsyncEnumerable<DiscoveryEvent> events)
    {
        await foreach (var e in events.ConfigureAwait(false))
        {
            switch (e)
            {
                case DiscoveryEvent.PeerDiscovered discovered:
                    OnDiscovered(discovered);
                    break;
                case DiscoveryEvent.PeerUpdated updated:
                    OnUpdated(updated);
                    break;
                case DiscoveryEvent.PeerDeparted departed:
                    OnDeparted(departed.PeerId);
                    break;
                default:
                    facts.Fail("DI-6", $"n{node.Index} was told {e} although nothing is slow");
                    break;
            }
        }
    }

    private void OnDiscovered(DiscoveryEvent.PeerDiscovered e)
    {
        log.Record(node.Index, "discovered", (ulong)facts.IndexOf(e.Entry.Id), e.Signed!.Digest.AsSpan()); // nothing is unsigned here
        if (!_known.Add(e.Entry.Id))
            facts.Fail("DI-6", $"n{node.Index} discovers n{facts.IndexOf(e.Entry.Id)} a second time");
        CheckEntry(e.Signed);
    }

    private void OnUpdated(DiscoveryEvent.PeerUpdated e)
    {
        log.Record(node.Index, e.ContentChanged ? "changed" : "alive", (ulong)facts.IndexOf(e.Entry.Id), e.Signed!.Digest.AsSpan());
        if (!_known.Contains(e.Entry.Id))
            facts.Fail("DI-6", $"n{node.Index} hears of a change of n{facts.IndexOf(e.Entry.Id)}, which it has not discovered");
        if (!e.ContentChanged && _last.TryGetValue(e.Entry.Id, out var last) && last.Start == e.Signed.Version.Start)
            facts.NoteKeepAlive(e.Signed.Version.Update - last.Update);
        CheckEntry(e.Signed);
    }

    private void OnDeparted(PeerId id)
    {
        log.Record(node.Index, "departed", (ulong)facts.IndexOf(id));
        if (!_known.Remove(id))
            facts.Fail("DI-6", $"n{node.Index} hears of the departure of n{facts.IndexOf(id)}, which it does not know");
        facts.CheckDeparture(node, id, _last.GetValueOrDefault(id));
        // An older version may reappear in three cases. Once an entry expires, the live run is accepted even if its start time is earlier.
        // An observer with a wrong clock expires a valid entry and receives it again. Plain (Rust-like) nodes do not record departures, so
        // they gossip removed entries back.
        if (facts.IndexOf(id) is >= 0 and var index && (plan.IsMixed || plan.HasWrongClock(index) || plan.HasWrongClock(node.Index)))
            _last.Remove(id);
    }

    private void CheckEntry(SignedPeerEntry entry)
    {
        if (_last.TryGetValue(entry.Id, out var last) && !entry.Version.IsNewerThan(last))
        {
            facts.Fail(
                "DI-3", $"n{node.Index} replaced version {last} of n{facts.IndexOf(entry.Id)} by {entry.Version}, which is not newer");
        }
        _last[entry.Id] = entry.Version;
        facts.CheckEntry(node, entry);
    }
}
