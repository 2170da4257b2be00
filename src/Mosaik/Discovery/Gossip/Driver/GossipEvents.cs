using System.Diagnostics.CodeAnalysis;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Driver;

/// <inheritdoc cref="IGossipEvents"/>
internal sealed class GossipEvents(int capacity, TaskScheduler scheduler, Action onDisposed) : EventQueue<GossipEvent>(capacity, scheduler), IGossipEvents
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
