using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Waiting;
using Lane = Mosaik.Discovery.Gossip.Driver.GossipInbox.Lane;

namespace Mosaik.Discovery.Gossip.Driver;

// Graceful shutdown: leaves all gossip topics, waits until the peers have acknowledged the last messages, and closes the connections.
internal sealed partial class GossipDriver
{
    private const int StallRoundTrips = 8;

    private static readonly TimeSpan LeaveTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Shutdown stops waiting for acknowledgments after a period without progress. The period is this long or <see cref="StallRoundTrips"/>
    /// round trips, whichever is longer.
    /// </summary>
    private static readonly TimeSpan MinStallTimeout = TimeSpan.FromMilliseconds(500);

    private bool _isLeaving;

    public async ValueTask LeaveAsync(CancellationToken cancellationToken)
    {
        var waitFinished = new Completion(_context.Scheduler);
        using var deadline = new Deadline(_context.TimeProvider, LeaveTimeout, "Leaving gossip", cancellationToken: cancellationToken);
        try
        {
            if (!await _inbox.PostAsync(Lane.Lifecycle, () => BeginLeaving(waitFinished), deadline.Token).ConfigureAwait(false))
                return;
            await waitFinished.WaitAsync(deadline.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // Timed out. Undelivered messages are lost when the connections close.
        }

        await _inbox.PostAsync(Lane.Lifecycle, CloseAll, CancellationToken.None).ConfigureAwait(false);
    }

    /// <summary>
    /// Leaves all topics, and makes each connection finish its streams after the queued messages. A background task then waits for each
    /// connection's <c>Ack</c>, which completes when the peer has acknowledged all data or the connection has closed.
    /// </summary>
    private void BeginLeaving(Completion waitFinished)
    {
        _isLeaving = true;
        foreach (var topic in _topics.Values.ToArray())
            LeaveTopic(topic);
        List<(GossipConnection Connection, Completion Ack)> pendingAcks = [];
        foreach (var peer in _peers.Values.ToArray())
        {
            CancelDial(peer);
            foreach (var connection in peer.Connections)
            {
                var ack = new Completion(_context.Scheduler);
                pendingAcks.Add((connection, ack));
                connection.SendQueue.EnqueueFinishMarker(ack);
            }

            if (peer.IsEmpty)
                _peers.Remove(peer.Id);
        }

        _tasks.Start(() => WaitForAcknowledgementsAsync(pendingAcks, waitFinished));
    }

    /// <summary>
    /// Waits until all peers have acknowledged the sent data, or until no connection makes progress. The stall check is needed because the
    /// transport takes up to 30 s to detect a dead peer, which is too long for shutdown.
    /// </summary>
    private async Task WaitForAcknowledgementsAsync(List<(GossipConnection Connection, Completion Ack)> pendingAcks, Completion waitFinished)
    {
        var progress = new Signal(_context.Scheduler, _context.TimeProvider);
        foreach ((_, var ack) in pendingAcks)
        {
            _tasks.Start(async () =>
            {
                await ack.WaitAsync().ConfigureAwait(false);
                progress.Set();
            });
        }

        while (true)
        {
            pendingAcks.RemoveAll(static w => w.Ack.IsCompleted);
            if (pendingAcks.Count == 0)
                break;
            var dequeuedCount = pendingAcks.Sum(static w => w.Connection.SendQueue.DequeuedCount);
            var hasNewAck = await progress.WaitAsync(GetStallTimeout(pendingAcks)).ConfigureAwait(false);
            if (!hasNewAck && pendingAcks.Sum(static w => w.Connection.SendQueue.DequeuedCount) == dequeuedCount)
            {
                GossipLog.NotAcknowledged(_context.Logger, pendingAcks.Count);
                break;
            }
        }

        waitFinished.TrySetResult();
    }

    private static TimeSpan GetStallTimeout(List<(GossipConnection Connection, Completion Ack)> pendingAcks)
    {
        var timeout = pendingAcks.Max(static w => w.Connection.Transport.Rtt ?? TimeSpan.Zero) * StallRoundTrips;
        return timeout > MinStallTimeout ? timeout : MinStallTimeout;
    }

    private void CloseAll()
    {
        foreach (var connection in _peers.Values.SelectMany(static p => p.Connections))
            connection.Transport.Abort(CloseCode.None, "");
    }
}
