using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Waiting;
using Lane = Mosaik.Discovery.Gossip.Driver.GossipInbox.Lane;

namespace Mosaik.Discovery.Gossip.Driver;

// Graceful shutdown.
internal sealed partial class GossipDriver
{
    private const int StallRoundTrips = 8;

    private static readonly TimeSpan LeaveTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Shutdown stops waiting for acknowledgments after a period without progress. The period is this long or <see cref="StallRoundTrips"/>
    /// round trips, whichever is longer.
    /// </summary>
    private static readonly TimeSpan MinStallTimeout = TimeSpan.FromMilliseconds(500);

    private bool _leaving;

    /// <inheritdoc/>
    public async ValueTask LeaveAsync(CancellationToken cancellationToken)
    {
        var acknowledged = new Completion(_context.Scheduler);
        using var deadline = new Deadline(
            _context.TimeProvider, LeaveTimeout, "Leaving gossip", null, null, cancellationToken);
        try
        {
            if (!await _inbox.PostAsync(Lane.Accepted, () => BeginLeaving(acknowledged), deadline.Token).ConfigureAwait(false))
                return;
            await acknowledged.WaitAsync(deadline.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // Timed out. Undelivered messages are lost when the connections close.
        }

        await _inbox.PostAsync(Lane.Accepted, CloseAll, CancellationToken.None).ConfigureAwait(false);
    }

    /// <summary>Leaves all topics, and waits in the background until the peers have acknowledged the final messages.</summary>
    private void BeginLeaving(Completion acknowledged)
    {
        _leaving = true;
        foreach (var topic in _topics.Values.ToArray())
            EndTopic(topic);
        List<(GossipConnection Connection, Completion Mark)> waiting = [];
        foreach (var peer in _peers.Values.ToArray())
        {
            CancelDial(peer);
            foreach (var connection in peer.Connections)
            {
                var mark = new Completion(_context.Scheduler);
                waiting.Add((connection, mark));
                connection.Queue.Finish(mark);
            }

            if (peer.IsEmpty)
                _peers.Remove(peer.Id);
        }

        _tasks.Start(() => WaitForAcknowledgementsAsync(waiting, acknowledged));
    }

    /// <summary>
    /// Waits until all peers have acknowledged the sent data, or until no connection makes progress. The stall check is needed because the
    /// transport takes up to 30 s to detect a dead peer, which is too long for shutdown.
    /// </summary>
    private async Task WaitForAcknowledgementsAsync(
        List<(GossipConnection Connection, Completion Mark)> waiting, Completion acknowledged)
    {
        var progress = new Signal(_context.Scheduler, _context.TimeProvider);
        foreach ((_, var mark) in waiting)
        {
            _tasks.Start(async () =>
            {
                await mark.WaitAsync().ConfigureAwait(false);
                progress.Set();
            });
        }

        while (true)
        {
            waiting.RemoveAll(static w => w.Mark.IsCompleted);
            if (waiting.Count == 0)
                break;
            var dequeued = waiting.Sum(static w => w.Connection.Queue.DequeuedCount);
            if (await progress.WaitAsync(GetStallTimeout(waiting)).ConfigureAwait(false)
                || waiting.Sum(static w => w.Connection.Queue.DequeuedCount) != dequeued)
            {
                continue;
            }

            GossipLog.NotAcknowledged(_context.Logger, waiting.Count);
            break;
        }

        acknowledged.TrySetResult();
    }

    private static TimeSpan GetStallTimeout(List<(GossipConnection Connection, Completion Mark)> waiting)
    {
        var roundTrips = waiting.Max(static w => w.Connection.Transport.Rtt ?? TimeSpan.Zero) * StallRoundTrips;
        return roundTrips > MinStallTimeout ? roundTrips : MinStallTimeout;
    }

    private void CloseAll()
    {
        foreach (var connection in _peers.Values.SelectMany(static p => p.Connections))
            connection.Transport.Abort(CloseCode.None, "");
    }
}
