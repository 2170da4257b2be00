using Mosaik.Networking;
using Mosaik.Primitives;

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
    private readonly EventQueue<DiscoveryEvent> _queue = new(backlog, scheduler);
    private CancellationToken _cancellationToken;
    private volatile bool _abandoned;
    private Exception? _failure;
    private bool _enumerated;

    /// <summary>Whether nobody will ever read again.</summary>
    public bool IsAbandoned => _abandoned;

    public void Post(DiscoveryEvent item)
    {
        if (options.IncludeKeepAlives || item is not DiscoveryEvent.PeerUpdated { ContentChanged: false })
            _queue.Post(item);
    }

    /// <summary>Nothing more will come; what is queued can still be read.</summary>
    /// <param name="failure">Why the node has failed, if it has: what is queued comes first, then an exception.</param>
    public void End(Exception? failure)
    {
        _failure = failure;
        _queue.End();
    }

    /// <summary>Ties the subscription to the token it was made with.</summary>
    public EventSubscription With(CancellationToken cancellationToken)
    {
        _cancellationToken = cancellationToken;
        return this;
    }

    public async IAsyncEnumerator<DiscoveryEvent> GetAsyncEnumerator(CancellationToken cancellationToken = default)
    {
        if (Interlocked.Exchange(ref _enumerated, true))
            throw new InvalidOperationException("An event subscription can be enumerated only once. Create a new subscription.");
        using var both = CancellationTokenSource.CreateLinkedTokenSource(_cancellationToken, cancellationToken);
        try
        {
            for (var isOpen = true; isOpen;)
            {
                while (_queue.TryRead(static missed => new DiscoveryEvent.Lagged(missed), out var item))
                    yield return item;
                setAwaited(this, true);
                try
                {
                    isOpen = await _queue.WaitToReadAsync(both.Token).ConfigureAwait(false);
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

        if (_failure is not null)
            throw new NetworkClosedException(_failure);
    }
}
