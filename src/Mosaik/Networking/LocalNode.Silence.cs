using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;
using static Mosaik.Networking.Protocol.PeerStateCore;

namespace Mosaik.Networking;

/// <content>Waits for silent peers on behalf of all subsystems. <see cref="Outage"/> makes the decisions.</content>
public sealed partial class LocalNode
{
    private const int MaxSilentPeers = 4096; // connection attempts to further peers do not wait

    private readonly SortedDictionary<PeerId, SilentPeer> _silentPeers = [];
    private readonly Outage.ProbeBudget _probeBudget = new();

    /// <summary>Called on any thread when a silent peer has answered. Must not block or throw.</summary>
    internal Action<PeerId>? PeerReturned { get; set; }

    /// <summary>
    /// Whether the peer answers no handshake. A subsystem then retries without a backoff, because its connection attempt sends nothing, and
    /// continues as soon as the peer is back.
    /// </summary>
    internal bool IsSilent(PeerId peer)
    {
        lock (_lock)
            return _silentPeers.ContainsKey(peer);
    }

    /// <summary>Starts the connection attempts that wait for a silent peer, because there is evidence that the peer is running.</summary>
    internal void RetrySilentPeer(PeerId peer)
    {
        lock (_lock)
            _silentPeers.GetValueOrDefault(peer)?.Retry(Now);
    }

    private async ValueTask WaitWhileSilentAsync(PeerId peer, IReadOnlyList<TransportAddress> addresses, TimeSpan probePeriod, CancellationToken token)
    {
        Completion gate;
        lock (_lock)
        {
            if (!_silentPeers.TryGetValue(peer, out var silent))
                return;
            if (!silent.Outage.OnDial(addresses, probePeriod, Now))
            {
                silent.ReleaseDials();
                return;
            }

            gate = silent.Gate ??= new Completion(_context.Scheduler);
            silent.Wake.Set();
        }

        await gate.WaitAsync(token).ConfigureAwait(false);
    }

    /// <summary>Starts an outage if neither a pending connection attempt nor any open connection gets an answer, until the timer is disposed.</summary>
    private ITimer WatchForSilence(PeerId peer, IReadOnlyList<TransportAddress> addresses, TimeSpan probePeriod, TimeSpan minDelay)
    {
        var patience = GetDialPatience(TryGetRtt(peer) ?? TimeSpan.Zero);
        var answerCount = _context.Peers.CountAnswers(peer);
        return _context.TimeProvider.StartTimer(_ => Check(), state: null, TimeMath.Max(patience, minDelay), patience);

        void Check()
        {
            var previousCount = answerCount;
            answerCount = _context.Peers.CountAnswers(peer);
            if (answerCount != previousCount && answerCount > 0)
                return;
            lock (_lock)
            {
                if (_silentPeers.ContainsKey(peer) || _silentPeers.Count >= MaxSilentPeers)
                    return;
                var outage = new Outage(_probeBudget, addresses, _connections.GetPath(peer) ?? _addressBook.GetLastPath(peer, Now), Now)
                {
                    Rtt = _connections.GetRtt(peer) ?? _addressBook.GetLastRtt(peer),
                };
                outage.OnDial(addresses, probePeriod, Now);
                var silent = _silentPeers[peer] = new SilentPeer(outage, new Signal(_context.Scheduler, _context.TimeProvider));
                _tasks.Start(() => ProbeWhileSilentAsync(peer, silent));
            }
        }
    }

    private async Task ProbeWhileSilentAsync(PeerId peer, SilentPeer silent)
    {
        try
        {
            while (true)
            {
                TimeSpan delay;
                lock (_lock)
                {
                    var now = Now;
                    if (_silentPeers.GetValueOrDefault(peer) != silent)
                        return;
                    if (silent.Outage.Advance(now, out var dueProbe) is not { } nextAt)
                        break;
                    if (dueProbe is { } probe)
                        _tasks.Start(() => ProbeAsync(peer, probe.Addresses, probe.Timeout));
                    delay = TimeMath.Max(nextAt - now, TimeSpan.FromMilliseconds(1)); // timers truncate to milliseconds
                }

                await silent.Wake.WaitAsync(delay, Termination).ConfigureAwait(false);
            }

            EndOutage(peer, hasAnswered: false);
        }
        catch (OperationCanceledException)
        {
            // The node is stopping, which also cancels the waiting connection attempts.
        }
    }

    // The handshake proves the peer's identity. The connection attempts that follow verify the network key.
    private async Task ProbeAsync(PeerId peer, IReadOnlyList<TransportAddress> addresses, TimeSpan timeout)
    {
        using var deadline = new Deadline(_context.TimeProvider, timeout, "Probing", peer, null, Termination);
        try
        {
            (await Endpoint.ConnectAsync(peer, addresses, WireProtocol.Ping.Alpn, deadline.Token).ConfigureAwait(false)).Abort(CloseCode.None, "");
            _dialThrottle.OnSuccess(peer);
            EndOutage(peer, hasAnswered: true);
        }
        catch (Exception e) when (e is OperationCanceledException or TransportException { CloseInfo.Kind: TransportCloseKind.TimedOut })
        {
            // The peer is still silent, or the node is stopping.
        }
        catch (TransportException)
        {
            EndOutage(peer, hasAnswered: false); // a refusal is not silence, so each connection attempt gets its own error
        }
    }

    private void EndOutage(PeerId peer, bool hasAnswered)
    {
        lock (_lock)
        {
            if (!_silentPeers.Remove(peer, out var silent))
                return;
            silent.ReleaseDials();
            if (!hasAnswered)
                return;
            foreach (var (dial, _) in _pendingDials.Where(pending => pending.Value == peer))
                dial.OnLocalAddressChanged(); // starts another attempt, because the next retransmission may be seconds away
        }

        PeerReturned?.Invoke(peer);
    }

    /// <summary>An outage, with the signal that wakes its probing task. The node's lock guards it.</summary>
    private sealed record SilentPeer(Outage Outage, Signal Wake)
    {
        public Completion? Gate { get; set; }

        public void Retry(TimeSpan now)
        {
            Outage.OnHint(now);
            ReleaseDials();
        }

        public void ReleaseDials()
        {
            Gate?.TrySetResult();
            Gate = null;
            Wake.Set();
        }
    }
}
