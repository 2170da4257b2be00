using Mosaik.Discovery;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Waiting;

namespace Mosaik.Monitoring.Driver;

/// <summary>
/// Probes whether this node can reach the peers with which it shares groups, streams or connections. A probe is a minimal status request,
/// which asks only for the peer's name. Probing runs only while a monitoring client (watcher) requests it. Without probing, detecting an
/// outage takes up to 30 s. Thread-safe.
/// </summary>
internal sealed class PeerProber(NetworkDiscovery discovery, NetworkStreams streams, PeerNameCache peerNames)
{
    private const int MaxProbedPeers = 32;

    private static readonly TimeSpan SelectionInterval = TimeSpan.FromSeconds(2);

    private static readonly PollTiming Timing = new(
        Interval: TimeSpan.FromMilliseconds(500), ReconnectInterval: TimeSpan.FromSeconds(30), Timeout: TimeSpan.FromSeconds(2));

    private readonly Lock _lock = new();
    private readonly LocalNode _node = discovery.Driver.Node;
    private readonly SortedDictionary<PeerId, (StatusPoller Poller, DateTimeOffset PeerStartedAt)> _pollers = [];
    private TimeSpan? _probeUntil; // null while KeepProbing may start a new RunAsync loop

    /// <summary>Keeps probing for at least <paramref name="duration"/>, and returns the current results.</summary>
    public IReadOnlyList<PeerProbeResult> KeepProbing(TimeSpan duration)
    {
        lock (_lock)
        {
            var now = _node.Now;
            if (_probeUntil is null && duration > TimeSpan.Zero)
            {
                _probeUntil = now;
                SelectPeers();
                _node.StartBackgroundTask(RunAsync);
            }

            if (_probeUntil < now + duration)
                _probeUntil = now + duration;
            return [.. _pollers.Select(entry => GetResult(entry.Key, entry.Value.Poller, now))];
        }
    }

    private PeerProbeResult GetResult(PeerId peer, StatusPoller poller, TimeSpan now)
    {
        var reachability = poller.GetReachability();
        var (path, rtt) = poller.LastPath;
        var unansweredFor = (now - reachability.PendingSince) ?? TimeSpan.Zero;
        if (reachability.GetOutageReason(now) is { } reason)
            return new PeerProbeResult(peer, PeerProbeState.Unresponsive, unansweredFor) { Reason = reason, Name = peerNames.GetName(peer) };
        if (reachability.RespondedAt is not { } respondedAt)
            return new PeerProbeResult(peer, PeerProbeState.Pending, unansweredFor) { Name = peerNames.GetName(peer) };
        var state = path is TransportAddress.Relay ? PeerProbeState.Relayed : PeerProbeState.Direct;
        return new PeerProbeResult(peer, state, now - respondedAt) { Rtt = rtt ?? default };
    }

    private async Task RunAsync()
    {
        var delayTimer = new Signal(_node.Links.Scheduler, _node.Links.TimeProvider); // never set; only its timeout is used
        try
        {
            do
                await delayTimer.WaitAsync(SelectionInterval, _node.Termination).ConfigureAwait(false);
            while (TryContinueProbing(isStopping: false));
        }
        catch (OperationCanceledException)
        {
            TryContinueProbing(isStopping: true);
        }
    }

    private bool TryContinueProbing(bool isStopping)
    {
        lock (_lock)
        {
            if (!isStopping && _node.Now < _probeUntil)
            {
                SelectPeers();
                return true;
            }

            foreach (var (poller, _) in _pollers.Values)
                poller.Dispose();
            _pollers.Clear();
            _probeUntil = isStopping ? TimeSpan.MaxValue : null; // stay non-null on a stopping node, so that no new loop starts
            return false;
        }
    }

    /// <summary>
    /// Selects the peers to probe, in this order of priority: group members, peers that have stopped answering probes, connected peers, and
    /// stream producers that a local consumer is waiting for. An unresponsive peer thus stays selected after its connection closes.
    /// </summary>
    private void SelectPeers()
    {
        var catalog = discovery.Catalog;
        var localGroups = discovery.Driver.Local.Entry.Groups;
        var now = _node.Now;
        var members = localGroups.IsEmpty
            ? []
            : catalog.Peers.Where(peer => peer.Groups.Any(localGroups.Contains)).Select(static peer => peer.Id).Order().ToList();
        var awaitedProducers = streams.GetCounters().Where(static stream => stream is { IsProducer: false, ConnectedCount: 0 })
            .SelectMany(stream => catalog.PeersOf(stream.Stream)).Select(static peer => peer.Id).Order();
        var unresponsivePeers = _pollers
            .Where(entry => entry.Value.Poller.GetReachability().GetOutageReason(now) is not null).Select(static entry => entry.Key);
        var candidates = members.Concat(unresponsivePeers).Concat(_node.GetActivePeers()).Concat(awaitedProducers).Distinct();
        var selectedPeers = candidates.Where(peer => peer != _node.Id).Select(catalog.Get).OfType<PeerInfo>().Take(MaxProbedPeers).ToList();

        // Stop the pollers of peers that are no longer selected or have restarted. Then start the missing pollers.
        foreach (var (peer, (poller, startedAt)) in _pollers.ToList())
        {
            if (selectedPeers.Exists(selectedPeer => selectedPeer.Id == peer && selectedPeer.StartedAt == startedAt))
                continue;
            poller.Dispose();
            _pollers.Remove(peer);
        }

        foreach (var peer in selectedPeers.Where(peer => !_pollers.ContainsKey(peer.Id)))
        {
            var poller = new StatusPoller(_node, peer.Id, Timing, static () => new StatusRequest(StatusDepth.Name), report => peerNames.Update(report.Peer, report.Name));
            _pollers[peer.Id] = (poller, peer.StartedAt);
            poller.Start();
        }
    }
}
