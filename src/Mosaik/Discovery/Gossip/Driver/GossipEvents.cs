using System.Diagnostics.CodeAnalysis;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>
/// One subscriber's bounded event queue, with a single reader. On overflow the oldest events are dropped, and the next event read is
/// <see cref="GossipEvent.Lagged"/>.
/// </summary>
internal sealed class GossipEvents(int capacity, TaskScheduler scheduler, Action onDisposed) : EventQueue<GossipEvent>(capacity, scheduler), IDisposable
{
    private bool _isDisposed;

    public bool IsDisposed => Volatile.Read(ref _isDisposed);

    public bool TryRead([MaybeNullWhen(false)] out GossipEvent item) => TryRead(static missed => new GossipEvent.Lagged(missed), out item);

    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isDisposed, true))
            return;
        Complete();
        Clear();
        onDisposed();
    }
}
