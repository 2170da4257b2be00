using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Lane = Mosaik.Discovery.Gossip.Driver.GossipInbox.Lane;

namespace Mosaik.Discovery.Gossip.Driver;

// Opens outbound gossip connections (dials). Each attempt runs in a background task and posts its result to the driver's event loop.
// Attempts beyond the concurrency limit are queued. If a dial fails and the peer has not connected either, its pending messages are dropped.
internal sealed partial class GossipDriver
{
    internal const int MaxConcurrentDials = 16;
    internal const int MaxQueuedDials = 256;

    private readonly Queue<GossipDial> _queuedDials = new();
    private int _runningDialCount;

    /// <summary>
    /// The number of running and queued connection attempts. The value is unreliable while the event loop is processing inputs.
    /// </summary>
    internal int DialCount => _runningDialCount + _queuedDials.Count;

    private bool TryDial(GossipPeer peer)
    {
        if (_runningDialCount >= MaxConcurrentDials && _queuedDials.Count >= MaxQueuedDials)
        {
            _context.Metrics.OnDial("failure");
            GossipLog.DialFailed(_context.Logger, peer.Id, "too many connection attempts are pending");
            return false;
        }

        var dial = new GossipDial(peer.Id);
        peer.Dial = dial;
        if (_runningDialCount < MaxConcurrentDials)
            StartDial(dial);
        else
            _queuedDials.Enqueue(dial);
        return true;
    }

    private void StartDial(GossipDial dial)
    {
        _runningDialCount++;
        _tasks.Start(async () =>
        {
            (var connection, var problem) = await ConnectAsync(dial).ConfigureAwait(false);
            if (!await _inbox.PostAsync(Lane.DialResults, () => OnDialCompleted(dial, connection, problem)).ConfigureAwait(false))
                connection?.Abort(CloseCode.None, "");
        });
    }

    private async Task<(ITransportConnection? Connection, string? Problem)> ConnectAsync(GossipDial dial)
    {
        try
        {
            return (await _context.ConnectAsync(dial.Peer, dial.Token).ConfigureAwait(false), null);
        }
        catch (OperationCanceledException)
        {
            return (null, "cancelled");
        }
        catch (MosaikException e)
        {
            return (null, e.Message);
        }
        catch (Exception e)
        {
            GossipLog.DialFailedUnexpectedly(_context.Logger, e, dial.Peer);
            return (null, e.Message);
        }
    }

    private void OnDialCompleted(GossipDial dial, ITransportConnection? connection, string? problem)
    {
        _runningDialCount--;
        while (_runningDialCount < MaxConcurrentDials && _queuedDials.TryDequeue(out var next))
        {
            if (next.IsCancellationRequested)
                next.Dispose();
            else
                StartDial(next);
        }

        dial.Dispose();
        var failureKind = dial.IsCancellationRequested ? "cancelled" : "failure";
        _context.Metrics.OnDial(connection is not null ? "success" : failureKind);
        if (!_peers.TryGetValue(dial.Peer, out var peer) || peer.Dial != dial)
        {
            connection?.Abort(CloseCode.None, ""); // the dial is no longer needed
            return;
        }

        peer.Dial = null;
        if (connection is not null)
        {
            OnEstablished(connection, isOutbound: true);
            return;
        }

        GossipLog.DialFailed(_context.Logger, dial.Peer, problem!); // not null when the dial failed
        peer.WasReleasedWhileDialing = false;
        if (peer.SendingConnection is not null)
            return;
        peer.PendingMessages.Clear();
        RemoveIfEmpty(peer); // the next message for this peer starts a new dial
        RunCoreStep((core, _) => core.OnPeerDisconnected(dial.Peer));
    }

    private static void CancelDial(GossipPeer peer)
    {
        peer.Dial?.Cancel();
        peer.Dial = null;
        peer.PendingMessages.Clear();
    }
}
