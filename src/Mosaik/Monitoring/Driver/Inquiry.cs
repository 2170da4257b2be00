using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Monitoring.Driver;

/// <summary>Polls one peer for status reports, and tracks whether it responds and why not.</summary>
/// <param name="node">The local node.</param>
/// <param name="peer">The peer to poll.</param>
/// <param name="pace">The intervals and the timeout.</param>
/// <param name="question">Creates the next request.</param>
/// <param name="told">Receives each report, and returns whether to keep the connection open.</param>
internal sealed class Inquiry(LocalNode node, PeerId peer, InquiryPace pace, Func<Question> question, Func<NodeFigures, bool> told) : IDisposable
{
    // QUIC error codes. The last two are TLS alerts.
    private const ulong ConnectionRefused = 0x02, BadCertificate = 0x12a, NoApplicationProtocol = 0x178;

    private static readonly TimeSpan ShortPause = TimeSpan.FromMilliseconds(500), LongPause = TimeSpan.FromSeconds(5);

    /// <summary>A peer that has been unresponsive for this long is retried less often.</summary>
    private static readonly TimeSpan Hope = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly FiguresClient _client = new(node);
    private readonly CancellationTokenSource _stop = CancellationTokenSource.CreateLinkedTokenSource(node.Termination);
    private readonly Signal _wake = new(node.Links.Scheduler, node.Links.TimeProvider);
    private Reach _reach = new(pace.Patience);
    private TransportAddress? _path;
    private TimeSpan? _rtt;
    private bool _isNotedSilent;

    /// <summary>The path and its round-trip time at the last response.</summary>
    public (TransportAddress? Path, TimeSpan? Rtt) Way
    {
        get
        {
            lock (_lock)
                return (_path, _rtt);
        }
    }

    public void Start()
    {
        var token = _stop.Token;
        Change(reach => reach.Asking(node.Now));
        node.Own(() => RunAsync(token));
    }

    /// <summary>Returns the current reachability, and records an event if the peer has just become unresponsive.</summary>
    public Reach Look()
    {
        lock (_lock)
        {
            if (!_isNotedSilent && _reach.HeardAt is not null && _reach.SilenceAt(node.Now) is { } why)
            {
                _isNotedSilent = true;
                node.Note(new Happening(HappeningKind.Silent, peer) { Number = (long)why });
            }

            return _reach;
        }
    }

    /// <summary>Records why the peer does not respond.</summary>
    public void Explain(Silence why) => Change(reach => reach.Failed(why));

    /// <summary>Retries an unresponsive peer immediately, after other evidence that it is running.</summary>
    public void Hurry() => _wake.Set();

    public void Dispose()
    {
        _stop.Cancel();
        _stop.Dispose();
    }

    private static TransportCloseInfo? RefusalOf(MosaikException error) =>
        (error.InnerException as TransportException)?.CloseInfo is { Kind: TransportCloseKind.Protocol } info ? info : null;

    private static Silence SilenceOf(MosaikException error) => (error, RefusalOf(error)?.Code.Value) switch
    {
        (_, BadCertificate) => Silence.OtherKey,
        (_, ConnectionRefused) => Silence.Refused,
        (LinkException e, _) when e.RemoteCode == CloseCode.DifferentNetwork => Silence.OtherNetwork,
        (LinkException { Phase: LinkPhase.Open, InnerException: null or TransportException { CloseInfo: null } }, _) => Silence.NoAddress,
        _ => Silence.NoAnswer,
    };

    private async Task RunAsync(CancellationToken token)
    {
        try
        {
            while (true)
            {
                var pause = await AskAsync(token).ConfigureAwait(false);
                if (Look().AskedAt is null)
                    await _client.PauseAsync(pause, token).ConfigureAwait(false);
                else
                    await _wake.WaitAsync(pause, token).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is OperationCanceledException or NetworkClosedException)
        {
            // The poller was disposed, or the node is stopping.
        }
    }

    /// <summary>Polls over one connection until it closes, and returns the delay before the next connection.</summary>
    private async Task<TimeSpan> AskAsync(CancellationToken token)
    {
        try
        {
            Change(reach => reach.Asking(node.Now));
            var link = await _client.OpenAsync(peer, token).ConfigureAwait(false);
            await using (link.ConfigureAwait(false))
            {
                while (true)
                {
                    var figures = await _client.AskAsync(link, question(), token).ConfigureAwait(false);
                    var isKept = told(figures);
                    Heard(isMute: false, link.Connection.RemoteAddress, link.Rtt);
                    if (!isKept || pace.Interval >= FiguresClient.LongestSilence)
                        return isKept ? pace.Interval : pace.MuteInterval;
                    await _client.PauseAsync(pace.Interval, token).ConfigureAwait(false);
                    Change(reach => reach.Asking(node.Now));
                }
            }
        }
        catch (MosaikException error) when (RefusalOf(error)?.Code.Value == NoApplicationProtocol || error is LinkException { Kind: LinkErrorKind.Decode })
        {
            Heard(isMute: true, node.PathTo(peer), node.TryGetRtt(peer));
            return pace.MuteInterval;
        }
        catch (MosaikException error) when (error is not NetworkClosedException)
        {
            if ((error as LinkException)?.RemoteCode == CloseCode.GracefulShutdown)
                node.Note(new Happening(HappeningKind.Left, peer));
            Explain(SilenceOf(error));
            return node.Now - Look().AskedAt > Hope ? LongPause : ShortPause;
        }
    }

    private void Heard(bool isMute, TransportAddress? path, TimeSpan? rtt)
    {
        lock (_lock)
        {
            if (_isNotedSilent)
                node.Note(new Happening(HappeningKind.Back, peer));
            if (path is not null && path != _path)
                node.NotePath(peer, path);
            (_reach, _path, _rtt, _isNotedSilent) = (_reach.Heard(node.Now, isMute), path, rtt, false);
        }
    }

    private void Change(Func<Reach, Reach> change)
    {
        lock (_lock)
            _reach = change(_reach);
    }
}

/// <summary>The timing of a <see cref="Inquiry"/>.</summary>
/// <param name="Interval">The delay between a response and the next request.</param>
/// <param name="MuteInterval">The delay for peers that need a new connection for each request.</param>
/// <param name="Patience">The response time after which a peer is considered unresponsive.</param>
internal sealed record InquiryPace(TimeSpan Interval, TimeSpan MuteInterval, TimeSpan Patience);
