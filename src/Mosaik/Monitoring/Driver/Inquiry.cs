using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Monitoring.Driver;

/// <summary>Asks one node again and again, and knows whether it answers, and why not.</summary>
/// <param name="node">Who asks.</param>
/// <param name="peer">Who is asked.</param>
/// <param name="pace">How often.</param>
/// <param name="question">The next question.</param>
/// <param name="told">Takes an answer, and says whether the connection is to be kept for more.</param>
internal sealed class Inquiry(LocalNode node, PeerId peer, InquiryPace pace, Func<Question> question, Func<NodeFigures, bool> told) : IDisposable
{
    // Codes of QUIC, and alerts of TLS as it carries them.
    private const ulong ConnectionRefused = 0x02, BadCertificate = 0x12a, NoApplicationProtocol = 0x178;

    private static readonly TimeSpan ShortPause = TimeSpan.FromMilliseconds(500), LongPause = TimeSpan.FromSeconds(5);

    /// <summary>After so long a silent node is asked with long pauses.</summary>
    private static readonly TimeSpan Hope = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly FiguresClient _client = new(node);
    private readonly CancellationTokenSource _stop = CancellationTokenSource.CreateLinkedTokenSource(node.Termination);
    private readonly Signal _wake = new(node.Links.Scheduler, node.Links.TimeProvider);
    private Reach _reach = new(pace.Patience);
    private TransportAddress? _path;
    private TimeSpan? _rtt;
    private bool _isNotedSilent;

    /// <summary>The path and its round-trip time at the last answer.</summary>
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

    /// <summary>What has come of it by now. A node that has fallen silent goes into the chronicle.</summary>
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

    /// <summary>Somebody knows why it does not answer.</summary>
    public void Explain(Silence why) => Change(reach => reach.Failed(why));

    /// <summary>There is a sign of life: one that is silent is asked now.</summary>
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
            // Nobody wants to know any more.
        }
    }

    /// <summary>Asks over one connection for as long as it lasts, and says when to make the next one.</summary>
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

/// <summary>How often a node is asked.</summary>
/// <param name="Interval">Between an answer and the next question.</param>
/// <param name="MuteInterval">The same where each question takes a new connection.</param>
/// <param name="Patience">A node that takes longer to answer is silent.</param>
internal sealed record InquiryPace(TimeSpan Interval, TimeSpan MuteInterval, TimeSpan Patience);
