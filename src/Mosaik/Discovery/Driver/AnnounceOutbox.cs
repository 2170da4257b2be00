using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// What discovery wants gossip to do, carried out by a loop of its own, so that a full queue of gossip never holds up
/// discovery. It keeps facts, not messages: that the own entry is due (the latest one, whenever its turn comes), which
/// entries of others are, whom to join, and the farewell, after which nothing follows.
/// </summary>
internal sealed class AnnounceOutbox(DiscoveryDriver driver) : IAsyncDisposable
{
    /// <summary>
    /// Most peers that wait to be joined, and most entries of others: the rounds of joining and the next keep-alives bring
    /// up what had no room.
    /// </summary>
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

    /// <summary>The topic to send to; null while there is none, and then nothing is kept.</summary>
    public IGossipTopic? Topic
    {
        get => Volatile.Read(ref _topic);
        set => Volatile.Write(ref _topic, value);
    }

    public void Start() => _loop = driver.Scheduler.Start(RunAsync);

    /// <summary>The own entry is to be broadcast.</summary>
    public void Announce()
    {
        lock (_lock)
            _announce = true;
        _work.Set();
    }

    /// <summary>Entries of others are to be broadcast.</summary>
    public void PassOn(IEnumerable<SignedPeerEntry> entries) => Keep(entries, _passedOn);

    /// <summary>Peers are to be joined.</summary>
    public void Join(IEnumerable<PeerId> peers) => Keep(peers, _joins);

    /// <summary>Peers need not be joined any more. Who is to be joined afterwards is.</summary>
    public void Withdraw(IReadOnlyCollection<PeerId> peers)
    {
        lock (_lock)
            _joins.ExceptWith(peers);
        Keep(peers, _withdrawn);
    }

    /// <summary>Broadcasts a departure as the last thing; completes when it is queued, or cannot be.</summary>
    public async ValueTask SayFarewellAsync(Departure departure, CancellationToken cancellationToken)
    {
        var farewell = new Farewell(departure, driver.Scheduler);
        lock (_lock)
            _farewell = farewell;
        _work.Set();
        await farewell.Said.WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Ends the loop, if it has not ended with the farewell. May be called again.</summary>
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
            // StopAsync.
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
            DiscoveryLog.AnnouncingFailed(driver.Logger, e.Message); // the topic has ended; its reader deals with that
        }
    }

    private ValueTask BroadcastAsync(IGossipTopic topic, byte[] content) =>
        topic.BroadcastAsync(content, GossipScope.Swarm, _stop.Token);

    private Work Take()
    {
        lock (_lock)
        {
            // Ascending: the order of a hash table must not show on the wire.
            var work = new Work([.. _withdrawn.Order()], [.. _joins.Order()], _announce, [.. _passedOn], _farewell);
            _withdrawn.Clear();
            _joins.Clear();
            _announce = false;
            _passedOn.Clear();
            return work;
        }
    }

    /// <summary>What is to be done, in this order; a farewell is all there is.</summary>
    private sealed record Work(
        PeerId[] Withdrawn, PeerId[] Joins, bool Announce, SignedPeerEntry[] PassedOn, Farewell? Farewell);

    private sealed class Farewell(Departure departure, TaskScheduler scheduler)
    {
        public Departure Departure { get; } = departure;

        public Completion Said { get; } = new(scheduler);
    }
}
