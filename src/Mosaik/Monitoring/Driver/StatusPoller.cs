using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Networking;
using Mosaik.Networking.Driver.Peers;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Monitoring.Driver;

/// <summary>Polls one peer for status reports. Tracks whether the peer responds and, if it does not, the reason.</summary>
/// <param name="node">The local node.</param>
/// <param name="peer">The peer to poll.</param>
/// <param name="timing">The intervals and the timeout.</param>
/// <param name="createRequest">Creates the next request.</param>
/// <param name="onReport">Receives each status report (<see cref="NodeFigures"/>).</param>
internal sealed class StatusPoller(
    LocalNode node, PeerId peer, PollTiming timing, Func<StatusRequest> createRequest, Action<NodeFigures> onReport) : IDisposable
{
    // QUIC error codes. The second one is a TLS alert.
    private const ulong ConnectionRefused = 0x02, BadCertificate = 0x12a;

    private static readonly TimeSpan ShortRetryDelay = TimeSpan.FromMilliseconds(500), LongRetryDelay = TimeSpan.FromSeconds(5);

    /// <summary>A peer that has refused polls for this long is retried less often.</summary>
    private static readonly TimeSpan BackoffThreshold = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly StatusClient _client = new(node, timing.Patience);
    private readonly CancellationTokenSource _stopSource = CancellationTokenSource.CreateLinkedTokenSource(node.Termination);
    private readonly Signal _retrySignal = new(node.Links.Scheduler, node.Links.TimeProvider);
    private PollReachability _reachability = new(timing.Timeout) { Patience = timing.Patience };
    private volatile IPeerWatch? _watch;
    private TransportAddress? _path;
    private TimeSpan? _rtt;
    private bool _isOutageRecorded;

    /// <summary>Supplies the assessment that is offered with each request. Null unless the background health evaluation polls.</summary>
    public HealthExchange? HealthExchange { get; init; }

    /// <summary>The network path to the peer and its round-trip time, as of the last response.</summary>
    public (TransportAddress? Path, TimeSpan? Rtt) LastPath
    {
        get
        {
            lock (_lock)
                return (_path, _rtt);
        }
    }

    /// <summary>Whether the peer's host has reported a closed port to the connection of the current poll.</summary>
    public bool IsPortReportedClosed => _watch?.IsPortReportedClosed == true;

    public void Start()
    {
        var token = _stopSource.Token;
        OnRequest();
        node.StartBackgroundTask(() => RunAsync(token));
    }

    /// <summary>Returns the current reachability, and records an event if the peer has just become unresponsive.</summary>
    public PollReachability GetReachability()
    {
        lock (_lock)
        {
            if (_reachability.PendingSince is not null)
                _reachability = WithTraffic(_reachability);
            if (!_isOutageRecorded && _reachability.RespondedAt is not null && _reachability.GetOutageReason(node.Now) is { } reason)
            {
                _isOutageRecorded = true;
                node.RecordEvent(new NodeEvent(NodeEventKind.Silent, peer) { Number = (long)reason });
            }

            return _reachability;
        }
    }

    public void RecordFailure(OutageReason reason) => Update(reachability => reachability.WithFailure(reason));

    public void RecordLocalStall(TimeSpan stall) => Update(reachability => reachability.WithLocalStall(stall, node.Now));

    /// <summary>Retries an unresponsive peer immediately. Called when discovery shows that the peer is running.</summary>
    public void RetryNow() => _retrySignal.Set();

    public void Dispose()
    {
        _stopSource.Cancel();
        _stopSource.Dispose();
    }

    private static TransportCloseInfo? FindProtocolError(MosaikException error) =>
        (error.InnerException as TransportException)?.CloseInfo is { Kind: TransportCloseKind.Protocol } info ? info : null;

    private static OutageReason GetOutageReason(MosaikException error) => (error, FindProtocolError(error)?.Code.Value) switch
    {
        (_, BadCertificate) => OutageReason.OtherIdentity,
        (_, ConnectionRefused) => OutageReason.Refused,
        (LinkException e, _) when e.RemoteCode == CloseCode.DifferentNetwork => OutageReason.OtherNetwork,
        // Opening failed, and there was no connection that could have closed.
        (LinkException { Phase: LinkPhase.Open, InnerException: null or TransportException { CloseInfo: null } }, _) => OutageReason.NoAddress,
        _ => OutageReason.NoResponse,
    };

    private async Task RunAsync(CancellationToken token)
    {
        try
        {
            while (true)
            {
                var delay = await PollAsync(token).ConfigureAwait(false);
                var hasResponded = GetReachability().PendingSince is null; // PendingSince is the time of the oldest unanswered request
                if (hasResponded)
                    await _client.DelayAsync(delay, token).ConfigureAwait(false);
                else
                    await _retrySignal.WaitAsync(delay, token).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is OperationCanceledException or NetworkClosedException)
        {
            // The poller was disposed, or the node is stopping.
        }
    }

    /// <summary>Polls over one connection until it closes, and returns the delay before the next connection.</summary>
    private async Task<TimeSpan> PollAsync(CancellationToken token)
    {
        try
        {
            OnRequest();
            var link = await _client.OpenAsync(peer, token).ConfigureAwait(false);
            await using (link.ConfigureAwait(false))
            {
                _watch = node.Links.Peers.Watch(link.Connection);
                while (true)
                {
                    var report = await _client.RequestAsync(link, createRequest(), HealthExchange?.Offer, token).ConfigureAwait(false);
                    onReport(report);
                    OnResponse(hasNoStatus: false, link.Connection.RemoteAddress, link.Rtt);
                    if (timing.Interval >= StatusClient.MaxIdleTime)
                        return timing.Interval; // the connection may not stay idle that long
                    await _client.DelayAsync(timing.Interval, token).ConfigureAwait(false);
                    OnRequest();
                }
            }
        }
        catch (LinkException error) when (error.IsProtocolRefused || error.Kind == LinkErrorKind.Decode)
        {
            // The peer is reachable, but does not offer the status protocol or sent a report that cannot be decoded.
            OnResponse(hasNoStatus: true, node.PathTo(peer), node.TryGetRtt(peer));
            return timing.ReconnectInterval;
        }
        catch (MosaikException error) when (error is not NetworkClosedException)
        {
            if ((error as LinkException)?.RemoteCode == CloseCode.GracefulShutdown)
                node.RecordEvent(new NodeEvent(NodeEventKind.Left, peer));
            RecordFailure(GetOutageReason(error));
            return !node.IsSilent(peer) && node.Now - GetReachability().PendingSince > BackoffThreshold ? LongRetryDelay : ShortRetryDelay;
        }
        finally
        {
            _watch = null; // the peer can no longer refute a report on this connection
        }
    }

    private void OnRequest() => Update(reachability => WithTraffic(reachability.WithRequest(node.Now)));

    private PollReachability WithTraffic(PollReachability reachability) => reachability.WithTraffic(node.Links.Peers.CountTransferredBytes(peer), node.Now);

    /// <summary>Records that the peer is reachable. <paramref name="hasNoStatus"/> means that it responded without a usable report.</summary>
    private void OnResponse(bool hasNoStatus, TransportAddress? path, TimeSpan? rtt)
    {
        lock (_lock)
        {
            if (_isOutageRecorded)
                node.RecordEvent(new NodeEvent(NodeEventKind.Back, peer));
            if (path is not null && path != _path)
                node.RecordPath(peer, path);
            _reachability = _reachability.WithResponse(node.Now, hasNoStatus);
            _path = path;
            _rtt = rtt;
            _isOutageRecorded = false;
        }
    }

    private void Update(Func<PollReachability, PollReachability> change)
    {
        lock (_lock)
            _reachability = change(_reachability);
    }
}

/// <summary>The timing of a <see cref="StatusPoller"/>.</summary>
/// <param name="Interval">The delay between a response and the next request.</param>
/// <param name="ReconnectInterval">The delay for peers that respond without a usable report.</param>
/// <param name="Timeout">The response time after which a peer is considered unresponsive.</param>
/// <param name="Patience">See <see cref="WatchSettings.Patience"/>.</param>
internal sealed record PollTiming(TimeSpan Interval, TimeSpan ReconnectInterval, TimeSpan Timeout, TimeSpan Patience = default);
