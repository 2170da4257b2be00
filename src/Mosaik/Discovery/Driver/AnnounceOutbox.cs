using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Passes discovery's requests to gossip on a separate loop, so that a full gossip queue never blocks discovery. Pending requests are
/// coalesced: announcing the latest local entry, forwarding other entries, joining peers, and finally announcing the departure.
/// </summary>
internal sealed class AnnounceOutbox(DiscoveryDriver driver) : IAsyncDisposable
{
    /// <summary>The limit for each pending collection. Later join rounds and keep-alives make up for dropped items.</summary>
    private const int MaxWaiting = 1_024;

    private readonly Lock _lock = new();
    private readonly Signal _work = new(driver.Scheduler, driver.TimeProvider);
    private readonly CancellationTokenSource _stop = new();
    private readonly HashSet<PeerId> _joins = [];
    private readonly HashSet<PeerId> _withdrawn = [];
    private readonly List<SignedPeerEntry> _passedOn = [];
    private IGossipTopic? _topic;
    private bool _announce;
    private Farewell? _farewell;
    private Task _loop = Task.CompletedTask;
    private int _stopped;

    /// <summary>The topic to send to. While it is null, requests are discarded.</summary>
    public IGossipTopic? Topic
    {
        get => Volatile.Read(ref _topic);
        set => Volatile.Write(ref _topic, value);
    }

    public void Start() => _loop = driver.Scheduler.Start(RunAsync);

    /// <summary>Requests a broadcast of the local entry.</summary>
    public void Announce()
    {
        lock (_lock)
            _announce = true;
        _work.Set();
    }

    /// <summary>Requests a broadcast of other peers' entries.</summary>
    public void PassOn(IEnumerable<SignedPeerEntry> entries) => Keep(entries, _passedOn);

    public void Join(IEnumerable<PeerId> peers) => Keep(peers, _joins);

    /// <summary>Cancels pending joins. A later <see cref="Join"/> of the same peer still takes effect.</summary>
    public void Withdraw(IReadOnlyCollection<PeerId> peers)
    {
        lock (_lock)
            _joins.ExceptWith(peers);
        Keep(peers, _withdrawn);
    }

    /// <summary>Broadcasts the departure as the final message. Completes when gossip has queued it or failed to.</summary>
    public async ValueTask SayFarewellAsync(Departure departure, CancellationToken cancellationToken)
    {
        var farewell = new Farewell(departure, driver.Scheduler);
        lock (_lock)
            _farewell = farewell;
        _work.Set();
        await farewell.Said.WaitAsync(cancellationToken).ConfigureAwait(false);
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

    private void Keep<T>(IEnumerable<T> items, ICollection<T> waiting)
    {
        lock (_lock)
        {
            foreach (var item in items)
            {
                if (waiting.Count < MaxWaiting)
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
                var work = Take();
                try
                {
                    if (Topic is { } topic)
                        await SendAsync(topic, work).ConfigureAwait(false);
                }
                finally
                {
                    work.Farewell?.Said.TrySetResult();
                }
                if (work.Farewell is not null)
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
            if (work.Farewell is not null)
            {
                await BroadcastAsync(topic, Announcement.Encode(work.Farewell.Departure)).ConfigureAwait(false);
                return;
            }
            if (work.Withdrawn.Length > 0)
                await topic.WithdrawJoinsAsync(work.Withdrawn, _stop.Token).ConfigureAwait(false);
            if (work.Joins.Length > 0)
                await topic.JoinPeersAsync(work.Joins, _stop.Token).ConfigureAwait(false);
            if (work.Announce)
                await BroadcastAsync(topic, Announcement.Encode(driver.Published)).ConfigureAwait(false);
            foreach (var entry in work.PassedOn.Where(e => Announcement.LengthOf(e) <= topic.MaxContentBytes))
                await BroadcastAsync(topic, Announcement.Encode(entry)).ConfigureAwait(false);
        }
        catch (Exception e) when (e is MosaikException or ObjectDisposedException)
        {
            DiscoveryLog.AnnouncingFailed(driver.Logger, e.Message); // the topic was closed; the Announcer subscribes again
        }
    }

    private ValueTask BroadcastAsync(IGossipTopic topic, byte[] content) =>
        topic.BroadcastAsync(content, GossipScope.Swarm, _stop.Token);

    private Work Take()
    {
        lock (_lock)
        {
            // Sort the peers, so that the message order does not depend on hash order.
            var work = new Work([.. _withdrawn.Order()], [.. _joins.Order()], _announce, [.. _passedOn], _farewell);
            _withdrawn.Clear();
            _joins.Clear();
            _announce = false;
            _passedOn.Clear();
            return work;
        }
    }

    /// <summary>A batch of requests, in execution order. A departure supersedes all the others.</summary>
    private sealed record Work(
        PeerId[] Withdrawn, PeerId[] Joins, bool Announce, SignedPeerEntry[] PassedOn, Farewell? Farewell);

    private sealed class Farewell(Departure departure, TaskScheduler scheduler)
    {
        public Departure Departure { get; } = departure;

        public Completion Said { get; } = new(scheduler);
    }
}
