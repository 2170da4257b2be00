using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Lane = Mosaik.Discovery.Gossip.Driver.GossipInbox.Lane;

namespace Mosaik.Discovery.Gossip.Driver;

// Dials peers by id. Attempts beyond the concurrency limit are queued.
internal sealed partial class GossipDriver
{
    internal const int MaxDials = 16;
    internal const int MaxDialsWaiting = 256;

    private readonly Queue<GossipDial> _dialsWaiting = new();
    private int _dialsRunning;

    /// <summary>
    /// The number of running and queued connection attempts. The value is unreliable while the event loop is processing inputs.
    /// </summary>
    internal int Dials => _dialsRunning + _dialsWaiting.Count;

    private bool TryDial(GossipPeer peer)
    {
        if (_dialsRunning >= MaxDials && _dialsWaiting.Count >= MaxDialsWaiting)
        {
            _context.Metrics.OnDial("failure");
            GossipLog.DialFailed(_context.Logger, peer.Id, "too many connection attempts are pending");
            return false;
        }

        var dial = new GossipDial(peer.Id);
        peer.Dial = dial;
        if (_dialsRunning < MaxDials)
            StartDial(dial);
        else
            _dialsWaiting.Enqueue(dial);
        return true;
    }

    private void StartDial(GossipDial dial)
    {
        _dialsRunning++;
        _tasks.Start(async () =>
        {
            (var connection, var problem) = await ConnectAsync(dial).ConfigureAwait(false);
            if (!await _inbox.PostAsync(Lane.Dials, () => OnDialled(dial, connection, problem)).ConfigureAwait(false))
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

    private void OnDialled(GossipDial dial, ITransportConnection? connection, string? problem)
    {
        _dialsRunning--;
        while (_dialsRunning < MaxDials && _dialsWaiting.TryDequeue(out var next))
        {
            if (next.IsCancelled)
                next.Dispose();
            else
                StartDial(next);
        }

        dial.Dispose();
        _context.Metrics.OnDial(connection is not null ? "success" : dial.IsCancelled ? "cancelled" : "failure");
        if (!_peers.TryGetValue(dial.Peer, out var peer) || peer.Dial != dial)
        {
            connection?.Abort(CloseCode.None, ""); // the dial is no longer needed
            return;
        }

        peer.Dial = null;
        if (connection is not null)
        {
            OnEstablished(connection, isDialled: true);
            return;
        }

        GossipLog.DialFailed(_context.Logger, dial.Peer, problem!); // not null when the dial failed
        peer.IsReleased = false;
        if (peer.Sending is not null)
            return;
        DropPending(peer); // the next message for this peer starts a new dial
        Run((core, _) => core.OnPeerDisconnected(dial.Peer));
    }

    private static void CancelDial(GossipPeer peer)
    {
        peer.Dial?.Cancel();
        peer.Dial = null;
        peer.Waiting.Clear();
    }
}
