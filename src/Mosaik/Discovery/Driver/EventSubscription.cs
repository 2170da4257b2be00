using Mosaik.Networking;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// One subscriber's bounded queue of events. The writer never waits: when it is full, the oldest event goes and is
/// counted.
/// </summary>
/// <param name="options">What it is told.</param>
/// <param name="backlog">How many events may wait.</param>
/// <param name="scheduler">Where the subscriber continues.</param>
/// <param name="setAwaited">
/// Told when somebody begins and ends to wait for an event: nothing else may refer to who waits, and then the
/// collector would take him.
/// </param>
internal sealed class EventSubscription(
    DiscoveryEventOptions options, int backlog, TaskScheduler scheduler, Action<EventSubscription, bool> setAwaited)
    : IAsyncEnumerable<DiscoveryEvent>
{
    private readonly Lock _lock = new();
    private readonly Queue<DiscoveryEvent> _queue = new();
    private readonly Signal _signal = new(scheduler);
    private CancellationToken _cancellationToken;
    private volatile bool _abandoned;
    private long _missed;
    private bool _ended;
    private Exception? _failure;
    private bool _enumerated;

    /// <summary>Whether nobody will ever read again.</summary>
    public bool IsAbandoned => _abandoned;

    public void Post(DiscoveryEvent item)
    {
        if (!options.IncludeKeepAlives && item is DiscoveryEvent.PeerUpdated { ContentChanged: false })
            return;
        lock (_lock)
        {
            if (_ended || _abandoned)
                return;
            if (_queue.Count == backlog)
            {
                _queue.Dequeue();
                _missed++;
            }
            _queue.Enqueue(item);
        }
        _signal.Set();
    }

    /// <summary>Nothing more will come; what is queued can still be read.</summary>
    /// <param name="failure">Why the node has failed, if it has: what is queued comes first, then an exception.</param>
    public void End(Exception? failure)
    {
        lock (_lock)
            (_ended, _failure) = (true, failure);
        _signal.Set();
    }

    /// <summary>Ties the subscription to the token it was made with.</summary>
    public EventSubscription With(CancellationToken cancellationToken)
    {
        _cancellationToken = cancellationToken;
        return this;
    }

    public async IAsyncEnumerator<DiscoveryEvent> GetAsyncEnumerator(CancellationToken cancellationToken = default)
    {
        lock (_lock)
        {
            if (_enumerated)
                throw new InvalidOperationException("An event subscription can be enumerated only once. Create a new subscription.");
            _enumerated = true;
        }
        using var both = CancellationTokenSource.CreateLinkedTokenSource(_cancellationToken, cancellationToken);
        try
        {
            while (true)
            {
                while (TryTake() is { } item)
                    yield return item;
                if (HasEnded)
                {
                    if (_failure is not null) // written before the end, for good
                        throw new NetworkClosedException(_failure);
                    yield break;
                }

                setAwaited(this, true);
                try
                {
                    await _signal.WaitAsync(both.Token).ConfigureAwait(false);
                }
                finally
                {
                    setAwaited(this, false);
                }
            }
        }
        finally
        {
            _abandoned = true;
        }
    }

    private bool HasEnded
    {
        get
        {
            lock (_lock)
                return _ended && _queue.Count == 0;
        }
    }

    private DiscoveryEvent? TryTake()
    {
        lock (_lock)
        {
            if (_missed == 0)
                return _queue.TryDequeue(out var item) ? item : null;
            var lagged = new DiscoveryEvent.Lagged(_missed);
            _missed = 0;
            return lagged;
        }
    }
}
