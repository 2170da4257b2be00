using System.Net;
using Mosaik.Discovery;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Monitoring.Driver;

/// <summary>Monitors a network: polls the nodes in the catalog and periodically publishes a <see cref="Picture"/>. Thread-safe.</summary>
internal sealed class Watcher : IAsyncDisposable
{
    private static readonly TimeSpan LongestTurn = TimeSpan.FromMilliseconds(500), MuteInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2.5), KnockAfter = TimeSpan.FromMilliseconds(500);

    private readonly Lock _lock = new();
    private readonly NetworkDiscovery _discovery;
    private readonly LocalNode _node;
    private readonly FiguresSource _source;
    private readonly WatchSettings _settings;
    private readonly Func<IPEndPoint, Func<bool>, CancellationToken, Task<bool>>? _isClosed;
    private readonly WatchCore _core;
    private readonly Dictionary<PeerId, Asked> _asked = [];
    private readonly CancellationTokenSource _stop;
    private readonly TimeSpan _beganAt;
    private readonly Task _loop;
    private Picture _picture;
    private Completion _painted;

    /// <summary>Starts monitoring immediately.</summary>
    /// <param name="discovery">The local node's discovery.</param>
    /// <param name="source">Provides the local node's status.</param>
    /// <param name="settings">The options.</param>
    /// <param name="isClosed">Probes whether a UDP port is closed, or null if probing is unavailable.</param>
    public Watcher(
        NetworkDiscovery discovery, FiguresSource source, WatchSettings settings, Func<IPEndPoint, Func<bool>, CancellationToken, Task<bool>>? isClosed)
    {
        (_discovery, _node, _source, _settings, _isClosed) = (discovery, discovery.Driver.Node, source, settings, isClosed);
        _core = new WatchCore(_node.NetworkId, _node.Id, _node.Name, settings.Names);
        _stop = CancellationTokenSource.CreateLinkedTokenSource(_node.Termination);
        _painted = new Completion(_node.Links.Scheduler);
        _beganAt = _node.Now;
        _picture = Look();
        _loop = _node.Links.Scheduler.Start(RunAsync);
    }

    /// <summary>The latest overview of the network.</summary>
    public Picture Picture => Volatile.Read(ref _picture);

    /// <summary>The last ten minutes of all time series, oldest value first.</summary>
    public IReadOnlyList<(string Key, double?[] Values)> History
    {
        get
        {
            lock (_lock)
                return _core.History.Read();
        }
    }

    /// <summary>How long nodes should keep probing their peers: somewhat beyond the next request.</summary>
    private TimeSpan ProbeFor => _settings.Probes ? (2 * _settings.Interval) + MuteInterval : TimeSpan.Zero;

    /// <summary>Waits for the next overview.</summary>
    /// <exception cref="NetworkClosedException">The watcher or its node has stopped.</exception>
    public async ValueTask<Picture> NextAsync(CancellationToken cancellationToken)
    {
        await Volatile.Read(ref _painted).WaitAsync(cancellationToken).ConfigureAwait(false);
        return Picture;
    }

    /// <summary>Waits until the overview is settled, or until <paramref name="wait"/> has elapsed since the watcher started.</summary>
    public async ValueTask<Picture> SettleAsync(TimeSpan wait, CancellationToken cancellationToken)
    {
        var picture = Picture;
        while (!picture.IsSettled && _node.Now - _beganAt < wait)
            picture = await NextAsync(cancellationToken).ConfigureAwait(false);
        return picture;
    }

    public async ValueTask DisposeAsync()
    {
        _stop.Cancel();
        await _loop.ConfigureAwait(false);
        _stop.Dispose();
    }

    private async Task RunAsync()
    {
        var pause = new Signal(_node.Links.Scheduler, _node.Links.TimeProvider);
        Exception end = new NetworkClosedException();
        try
        {
            while (true)
            {
                await pause.WaitAsync(_settings.Interval < LongestTurn ? _settings.Interval : LongestTurn, _stop.Token).ConfigureAwait(false);
                Volatile.Write(ref _picture, Look());
                Interlocked.Exchange(ref _painted, new Completion(_node.Links.Scheduler)).TrySetResult();
            }
        }
        catch (OperationCanceledException)
        {
            // Disposed, or the node stops.
        }
        catch (Exception error)
        {
            end = error; // fail the waiters, so that a stale overview is not mistaken for a current one
        }

        foreach (var asked in _asked.Values)
            asked.Inquiry.Dispose();
        _painted.TrySetException(end);
    }

    private Picture Look()
    {
        var peers = _discovery.Catalog.Peers.OrderBy(static peer => peer.Id).ToList();
        var listed = peers.Select(static peer => peer.Id).ToHashSet();
        foreach (var gone in _asked.Keys.Where(id => !listed.Contains(id)).Order().ToList())
        {
            _asked.Remove(gone, out var asked);
            asked?.Inquiry.Dispose();
        }

        var seen = peers.Select(peer => new Sighting(peer.Entry, Follow(peer)?.Look(), _node.PathTo(peer.Id), peer.Rtt)).ToList();
        var own = _settings.ShowsItself
            ? _source.ReadDetails(QuestionTo(_node.Id))
            : _source.ReadName() with
            {
                Details = new NodeDetails { Events = _source.EventsAfter(QuestionTo(_node.Id).EventsAfter), Configuration = _source.ReadConfiguration() },
            };
        var now = _node.Now;
        if (_settings.ShowsItself)
            seen.Add(new Sighting(_discovery.Driver.Local.Entry, new Reach(Patience).Heard(now), null, null));
        lock (_lock)
        {
            _core.OnFigures(own, now);
            return _core.Look(seen, now, _node.Links.TimeProvider.GetUtcNow(), _discovery.Driver.Poller?.Catalogs);
        }
    }

    /// <summary>Gets or starts the poller of a peer. Returns null if too many peers are being polled.</summary>
    private Inquiry? Follow(PeerInfo peer)
    {
        if (_asked.TryGetValue(peer.Id, out var asked) && asked.Entry.StartedAt != peer.StartedAt)
        {
            asked.Inquiry.Dispose(); // it may still be connecting to the previous process's address
            _asked.Remove(peer.Id);
            asked = null;
        }

        if (asked is null)
        {
            if (_asked.Count >= _settings.MaxAsked)
                return null;
            var pace = new InquiryPace(_settings.Interval, MuteInterval, Patience);
            _asked[peer.Id] = asked = new Asked(new Inquiry(_node, peer.Id, pace, () => QuestionTo(peer.Id), Take), peer.Entry);
            asked.Inquiry.Start();
        }

        if (asked.Entry.Version != peer.Version)
            asked.Inquiry.Hurry();
        asked.Entry = peer.Entry;
        Knock(asked);
        return asked.Inquiry;
    }

    /// <summary>Probes for a closed port once per outage, at the last working address or else at all of the peer's addresses.</summary>
    private void Knock(Asked asked)
    {
        if (_isClosed is null || asked.Inquiry.Look().AskedAt is not { } since || _node.Now - since < KnockAfter || asked.KnockedFor == since)
            return;
        asked.KnockedFor = since;
        var path = _node.PathTo(asked.Entry.Id);
        IPEndPoint[] ports = path is TransportAddress.Ip direct ? [direct.ToEndPoint()] : path is null ? [.. asked.Entry.Address.EndPoints] : [];
        _node.Own(async () =>
        {
            var areClosed = await Task.WhenAll(ports.Select(port => _isClosed(port, GoesOn, _node.Termination))).ConfigureAwait(false);
            if (areClosed.Length > 0 && !areClosed.Contains(false) && GoesOn())
                asked.Inquiry.Explain(Silence.PortClosed);
        });

        bool GoesOn() => asked.Inquiry.Look().AskedAt == since && !_stop.IsCancellationRequested;
    }

    private Question QuestionTo(PeerId peer)
    {
        lock (_lock)
            return new Question(QuestionDepth.Details, ProbeFor, _core.LastEventOf(peer));
    }

    private bool Take(NodeFigures figures)
    {
        lock (_lock)
            _core.OnFigures(figures, _node.Now);
        return true;
    }

    private sealed class Asked(Inquiry inquiry, PeerEntry entry)
    {
        public Inquiry Inquiry => inquiry;

        public PeerEntry Entry { get; set; } = entry;

        public TimeSpan? KnockedFor { get; set; }
    }
}
