using Mosaik.Discovery;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Waiting;

namespace Mosaik.Monitoring.Driver;

/// <summary>
/// While a watcher requests it, probes whether this node can reach the peers that it works with. Connections also detect an outage, but
/// take up to 30 s. Thread-safe.
/// </summary>
internal sealed class Prober(NetworkDiscovery discovery, NetworkStreams streams, Acquaintances acquaintances)
{
    private const int MaxAsked = 32;

    private static readonly TimeSpan ChooseEvery = TimeSpan.FromSeconds(2);

    private static readonly InquiryPace Pace = new(
        Interval: TimeSpan.FromMilliseconds(500), MuteInterval: TimeSpan.FromSeconds(30), Patience: TimeSpan.FromSeconds(2));

    private readonly Lock _lock = new();
    private readonly LocalNode _node = discovery.Driver.Node;
    private readonly SortedDictionary<PeerId, (Inquiry Poller, DateTimeOffset StartedAt)> _asked = [];
    private TimeSpan? _until; // null while no watcher requests probing

    /// <summary>Keeps probing for at least <paramref name="time"/>, and returns the current results.</summary>
    public IReadOnlyList<Contact> Keep(TimeSpan time)
    {
        lock (_lock)
        {
            var now = _node.Now;
            if (_until is null && time > TimeSpan.Zero)
            {
                _until = now;
                Choose();
                _node.Own(RunAsync);
            }

            if (_until < now + time)
                _until = now + time;
            return [.. _asked.Select(asked => ContactOf(asked.Key, asked.Value.Poller, now))];
        }
    }

    private Contact ContactOf(PeerId peer, Inquiry inquiry, TimeSpan now)
    {
        var (reach, (path, rtt)) = (inquiry.Look(), inquiry.Way);
        if (reach.SilenceAt(now) is { } why)
            return new Contact(peer, ContactState.Silent, now - reach.AskedAt ?? default) { Why = why, Name = acquaintances.NameOf(peer) };
        return reach.HeardAt is { } heardAt
            ? new Contact(peer, path is TransportAddress.Relay ? ContactState.Relayed : ContactState.Direct, now - heardAt) { Rtt = rtt ?? default }
            : new Contact(peer, ContactState.Asked, now - reach.AskedAt ?? default) { Name = acquaintances.NameOf(peer) };
    }

    private async Task RunAsync()
    {
        var pause = new Signal(_node.Links.Scheduler, _node.Links.TimeProvider);
        try
        {
            do
                await pause.WaitAsync(ChooseEvery, _node.Termination).ConfigureAwait(false);
            while (GoesOn(isEnding: false));
        }
        catch (OperationCanceledException)
        {
            GoesOn(isEnding: true);
        }
    }

    private bool GoesOn(bool isEnding)
    {
        lock (_lock)
        {
            if (!isEnding && _node.Now < _until)
            {
                Choose();
                return true;
            }

            foreach (var (inquiry, _) in _asked.Values)
                inquiry.Dispose();
            _asked.Clear();
            _until = isEnding ? TimeSpan.MaxValue : null; // MaxValue prevents a restart
            return false;
        }
    }

    /// <summary>
    /// Selects group members first, then connected peers, then producers that a consumer is waiting for. An unresponsive peer stays
    /// selected, although the outage closes its connection.
    /// </summary>
    private void Choose()
    {
        var (catalog, own, now) = (discovery.Catalog, discovery.Driver.Local.Entry, _node.Now);
        var members = own.Groups.IsEmpty ? [] : catalog.Peers.Where(peer => peer.Groups.Any(own.Groups.Contains)).Select(static peer => peer.Id).Order().ToList();
        var awaited = streams.Tallies().Where(static end => end is { IsProducer: false, Connected: 0 })
            .SelectMany(end => catalog.PeersOf(end.Stream)).Select(static peer => peer.Id).Order();
        var silent = _asked.Where(asked => asked.Value.Poller.Look().SilenceAt(now) is not null).Select(static asked => asked.Key);
        var chosen = members.Concat(silent).Concat(_node.Partners()).Concat(awaited).Distinct().Where(peer => peer != _node.Id)
            .Select(catalog.Get).OfType<PeerInfo>().Take(MaxAsked).ToList();
        foreach (var (peer, (inquiry, startedAt)) in _asked.ToList())
        {
            if (chosen.Exists(one => one.Id == peer && one.StartedAt == startedAt))
                continue;
            inquiry.Dispose();
            _asked.Remove(peer);
        }

        foreach (var peer in chosen.Where(peer => !_asked.ContainsKey(peer.Id)))
        {
            var inquiry = new Inquiry(_node, peer.Id, Pace, static () => new Question(QuestionDepth.Name), Learn);
            _asked[peer.Id] = (inquiry, peer.StartedAt);
            inquiry.Start();
        }
    }

    /// <summary>
    /// Returns false for a node without a name. It runs an earlier version with few status connection slots, which are left to watchers.
    /// </summary>
    private bool Learn(NodeFigures figures)
    {
        acquaintances.Learn(figures);
        return figures.Name.Length > 0;
    }
}
