using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// One subscriber's bounded event queue. The writer never blocks: when the queue is full, the oldest event is dropped and counted.
/// </summary>
/// <param name="options">Selects the events to deliver.</param>
/// <param name="capacity">The capacity of the queue.</param>
/// <param name="scheduler">Runs the subscriber's continuations.</param>
/// <param name="setAwaited">
/// Called with true before each wait for events, and with false afterward. The publisher normally references subscriptions weakly, and must
/// hold a strong reference during the wait. Otherwise the waiting subscriber could be garbage-collected.
/// </param>
/// <param name="subscriptionToken">Cancels the enumeration, in addition to the token of the enumerator.</param>
internal sealed class EventSubscription(
    DiscoveryEventOptions options, int capacity, TaskScheduler scheduler, Action<EventSubscription, bool> setAwaited, CancellationToken subscriptionToken)
    : IAsyncEnumerable<DiscoveryEvent>
{
    private readonly EventQueue<DiscoveryEvent> _queue = new(capacity, scheduler);
    private volatile bool _isFinished;
    private Exception? _failure;
    private bool _hasEnumerator;

    /// <summary>Whether the subscriber has stopped enumerating, and therefore needs no further events.</summary>
    public bool IsFinished => _isFinished;

    public void Post(DiscoveryEvent item)
    {
        if (options.IncludeKeepAlives || item is not DiscoveryEvent.PeerUpdated { ContentChanged: false })
            _queue.Post(item);
    }

    /// <summary>Completes the subscription. Queued events can still be read.</summary>
    /// <param name="failure">The node's failure, if any. The enumeration then throws after the queued events.</param>
    public void Complete(Exception? failure)
    {
        _failure = failure;
        _queue.Complete();
    }

    public async IAsyncEnumerator<DiscoveryEvent> GetAsyncEnumerator(CancellationToken cancellationToken = default)
    {
        if (Interlocked.Exchange(ref _hasEnumerator, true))
            throw new InvalidOperationException("An event subscription can be enumerated only once. Create a new subscription.");
        using var linkedCancellation = CancellationTokenSource.CreateLinkedTokenSource(subscriptionToken, cancellationToken);
        try
        {
            for (var isOpen = true; isOpen;)
            {
                while (_queue.TryRead(static missedCount => new DiscoveryEvent.Lagged(missedCount), out var item))
                    yield return item;
                setAwaited(this, true);
                try
                {
                    isOpen = await _queue.WaitToReadAsync(linkedCancellation.Token).ConfigureAwait(false);
                }
                finally
                {
                    setAwaited(this, false);
                }
            }
        }
        finally
        {
            _isFinished = true;
        }

        if (_failure is not null)
            throw new NetworkClosedException(_failure);
    }
}
