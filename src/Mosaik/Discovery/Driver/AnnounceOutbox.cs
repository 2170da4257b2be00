using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Queues discovery's requests to the gossip layer and sends them from a separate loop, so that a full gossip queue never blocks discovery.
/// The requests announce the local peer entry, forward other peers' entries, join peers, or announce this node's departure. Pending
/// requests are coalesced.
/// </summary>
internal sealed class AnnounceOutbox(DiscoveryDriver driver)
{
    /// <summary>
    /// The maximum number of pending requests of each kind. Excess requests are dropped, which is safe because joins and announcements are
    /// repeated periodically.
    /// </summary>
    private const int MaxPendingRequests = 1_024;

    private readonly Lock _lock = new();
    private readonly Signal _workSignal = new(driver.Scheduler, driver.TimeProvider);
    private readonly HashSet<PeerId> _joins = [];
    private readonly HashSet<PeerId> _canceledJoins = [];
    private readonly List<SignedPeerEntry> _entriesToForward = [];
    private IGossipTopic? _topic;
    private bool _isAnnouncePending;
    private PendingDeparture? _pendingDeparture;

    /// <summary>The topic to send to. While it is null, requests are discarded.</summary>
    public IGossipTopic? Topic
    {
        get => Volatile.Read(ref _topic);
        set => Volatile.Write(ref _topic, value);
    }

    /// <summary>Queues a broadcast of the local peer entry. The latest version at the time of sending is used.</summary>
    public void Announce()
    {
        lock (_lock)
            _isAnnouncePending = true;
        _workSignal.Set();
    }

    /// <summary>Requests a broadcast of other peers' entries.</summary>
    public void Forward(IEnumerable<SignedPeerEntry> entries) => Enqueue(entries, _entriesToForward);

    /// <summary>Asks the gossip layer to connect to these peers as neighbors.</summary>
    public void Join(IEnumerable<PeerId> peers) => Enqueue(peers, _joins);

    /// <summary>Cancels pending joins. A later <see cref="Join"/> of the same peer still takes effect.</summary>
    public void CancelJoins(IReadOnlyCollection<PeerId> peers)
    {
        lock (_lock)
            _joins.ExceptWith(peers);
        Enqueue(peers, _canceledJoins);
    }

    /// <summary>
    /// Broadcasts this node's leave notification as the final message. Completes when the gossip layer has accepted or rejected the
    /// message.
    /// </summary>
    public async ValueTask AnnounceDepartureAsync(Departure departure, CancellationToken cancellationToken)
    {
        var pendingDeparture = new PendingDeparture(departure, new Completion(driver.Scheduler));
        lock (_lock)
            _pendingDeparture = pendingDeparture;
        _workSignal.Set();
        await pendingDeparture.SendCompletion.WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    private void Enqueue<T>(IEnumerable<T> items, ICollection<T> queue)
    {
        lock (_lock)
        {
            foreach (var item in items)
            {
                if (queue.Count < MaxPendingRequests)
                    queue.Add(item);
            }
        }
        _workSignal.Set();
    }

    /// <summary>Sends the requests until the node has announced its departure or the token is canceled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (await _workSignal.WaitAsync(cancellationToken).ConfigureAwait(false))
            {
                var batch = TakeBatch();
                try
                {
                    if (Topic is { } topic)
                        await SendAsync(topic, batch, cancellationToken).ConfigureAwait(false);
                }
                finally
                {
                    batch.PendingDeparture?.SendCompletion.TrySetResult();
                }
                if (batch.PendingDeparture is not null)
                    return;
            }
        }
        catch (OperationCanceledException)
        {
            // Discovery is stopping.
        }
    }

    private async ValueTask SendAsync(IGossipTopic topic, RequestBatch batch, CancellationToken cancellationToken)
    {
        try
        {
            if (batch.PendingDeparture is not null)
            {
                await topic.BroadcastAsync(Announcement.Encode(batch.PendingDeparture.Departure), GossipScope.Swarm, cancellationToken).ConfigureAwait(false);
                return;
            }
            if (batch.CanceledJoins.Length > 0)
                await topic.CancelJoinsAsync(batch.CanceledJoins, cancellationToken).ConfigureAwait(false);
            if (batch.Joins.Length > 0)
                await topic.JoinPeersAsync(batch.Joins, cancellationToken).ConfigureAwait(false);
            if (batch.Announce)
                await topic.BroadcastAsync(Announcement.Encode(driver.PublishedEntry), GossipScope.Swarm, cancellationToken).ConfigureAwait(false);
            foreach (var entry in batch.EntriesToForward.Where(e => Announcement.GetEncodedLength(e) <= topic.MaxContentBytes))
                await topic.BroadcastAsync(Announcement.Encode(entry), GossipScope.Swarm, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is MosaikException or ObjectDisposedException)
        {
            DiscoveryLog.AnnouncingFailed(driver.Logger, e.Message); // the topic was closed; the Announcer subscribes again
        }
    }

    private RequestBatch TakeBatch()
    {
        lock (_lock)
        {
            // Sort the peers, so that the message order does not depend on hash order.
            var batch = new RequestBatch([.. _canceledJoins.Order()], [.. _joins.Order()], _isAnnouncePending, [.. _entriesToForward], _pendingDeparture);
            _canceledJoins.Clear();
            _joins.Clear();
            _isAnnouncePending = false;
            _entriesToForward.Clear();
            return batch;
        }
    }

    /// <summary>A batch of requests, listed in execution order. If a departure is pending, the other requests are skipped.</summary>
    private sealed record RequestBatch(
        PeerId[] CanceledJoins, PeerId[] Joins, bool Announce, SignedPeerEntry[] EntriesToForward, PendingDeparture? PendingDeparture);

    private sealed record PendingDeparture(Departure Departure, Completion SendCompletion);
}
