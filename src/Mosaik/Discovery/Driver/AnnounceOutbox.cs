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
internal sealed class AnnounceOutbox(DiscoveryDriver driver) : IAsyncDisposable
{
    /// <summary>
    /// The maximum number of pending requests of each kind. Excess requests are dropped, which is safe because joins and announcements are
    /// repeated periodically.
    /// </summary>
    private const int MaxPending = 1_024;

    private readonly Lock _lock = new();
    private readonly Signal _work = new(driver.Scheduler, driver.TimeProvider);
    private readonly CancellationTokenSource _stop = new();
    private readonly HashSet<PeerId> _joins = [];
    private readonly HashSet<PeerId> _withdrawn = [];
    private readonly List<SignedPeerEntry> _forwarded = [];
    private IGossipTopic? _topic;
    private bool _announce;
    private PendingDeparture? _pendingDeparture;
    private Task _loop = Task.CompletedTask;
    private int _stopped;

    /// <summary>The topic to send to. While it is null, requests are discarded.</summary>
    public IGossipTopic? Topic
    {
        get => Volatile.Read(ref _topic);
        set => Volatile.Write(ref _topic, value);
    }

    public void Start() => _loop = driver.Scheduler.Start(RunAsync);

    public void Announce()
    {
        lock (_lock)
            _announce = true;
        _work.Set();
    }

    /// <summary>Requests a broadcast of other peers' entries.</summary>
    public void Forward(IEnumerable<SignedPeerEntry> entries) => Enqueue(entries, _forwarded);

    public void Join(IEnumerable<PeerId> peers) => Enqueue(peers, _joins);

    /// <summary>Cancels pending joins. A later <see cref="Join"/> of the same peer still takes effect.</summary>
    public void Withdraw(IReadOnlyCollection<PeerId> peers)
    {
        lock (_lock)
            _joins.ExceptWith(peers);
        Enqueue(peers, _withdrawn);
    }

    /// <summary>
    /// Broadcasts this node's leave notification as the final message. Completes when the gossip layer has accepted or rejected the
    /// message.
    /// </summary>
    public async ValueTask AnnounceDepartureAsync(Departure departure, CancellationToken cancellationToken)
    {
        var pending = new PendingDeparture(departure, driver.Scheduler);
        lock (_lock)
            _pendingDeparture = pending;
        _work.Set();
        await pending.Queued.WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Stops the loop. Idempotent.</summary>
    public async ValueTask StopAsync()
    {
        if (Interlocked.Exchange(ref _stopped, 1) == 0)
            _stop.Cancel();
        await _loop.ConfigureAwait(false);
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync().ConfigureAwait(false);
        _stop.Dispose();
    }

    private void Enqueue<T>(IEnumerable<T> items, ICollection<T> waiting)
    {
        lock (_lock)
        {
            foreach (var item in items)
            {
                if (waiting.Count < MaxPending)
                    waiting.Add(item);
            }
        }
        _work.Set();
    }

    private async Task RunAsync()
    {
        try
        {
            while (await _work.WaitAsync(_stop.Token).ConfigureAwait(false))
            {
                var work = TakeWork();
                try
                {
                    if (Topic is { } topic)
                        await SendAsync(topic, work).ConfigureAwait(false);
                }
                finally
                {
                    work.PendingDeparture?.Queued.TrySetResult();
                }
                if (work.PendingDeparture is not null)
                    return;
            }
        }
        catch (OperationCanceledException)
        {
            // Canceled by StopAsync.
        }
    }

    private async ValueTask SendAsync(IGossipTopic topic, Work work)
    {
        try
        {
            if (work.PendingDeparture is not null)
            {
                await BroadcastAsync(topic, Announcement.Encode(work.PendingDeparture.Departure)).ConfigureAwait(false);
                return;
            }
            if (work.Withdrawn.Length > 0)
                await topic.WithdrawJoinsAsync(work.Withdrawn, _stop.Token).ConfigureAwait(false);
            if (work.Joins.Length > 0)
                await topic.JoinPeersAsync(work.Joins, _stop.Token).ConfigureAwait(false);
            if (work.Announce)
                await BroadcastAsync(topic, Announcement.Encode(driver.Published)).ConfigureAwait(false);
            foreach (var entry in work.Forwarded.Where(e => Announcement.LengthOf(e) <= topic.MaxContentBytes))
                await BroadcastAsync(topic, Announcement.Encode(entry)).ConfigureAwait(false);
        }
        catch (Exception e) when (e is MosaikException or ObjectDisposedException)
        {
            DiscoveryLog.AnnouncingFailed(driver.Logger, e.Message); // the topic was closed; the Announcer subscribes again
        }
    }

    private ValueTask BroadcastAsync(IGossipTopic topic, byte[] content) =>
        topic.BroadcastAsync(content, GossipScope.Swarm, _stop.Token);

    private Work TakeWork()
    {
        lock (_lock)
        {
            // Sort the peers, so that the message order does not depend on hash order.
            var work = new Work([.. _withdrawn.Order()], [.. _joins.Order()], _announce, [.. _forwarded], _pendingDeparture);
            _withdrawn.Clear();
            _joins.Clear();
            _announce = false;
            _forwarded.Clear();
            return work;
        }
    }

    /// <summary>A batch of requests, listed in execution order. If a departure is pending, the other requests are skipped.</summary>
    private sealed record Work(
        PeerId[] Withdrawn, PeerId[] Joins, bool Announce, SignedPeerEntry[] Forwarded, PendingDeparture? PendingDeparture);

    private sealed class PendingDeparture(Departure departure, TaskScheduler scheduler)
    {
        public Departure Departure { get; } = departure;

        public Completion Queued { get; } = new(scheduler);
    }
}
