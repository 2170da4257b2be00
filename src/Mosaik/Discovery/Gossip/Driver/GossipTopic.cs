using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Driver;

/// <inheritdoc cref="IGossipTopic"/>
internal sealed class GossipTopic(GossipDriver driver, TopicId id, GossipEvents events) : IGossipTopic
{
    private int _disposed;

    /// <inheritdoc/>
    public TopicId Id => id;

    /// <inheritdoc/>
    public IReadOnlyCollection<PeerId> Neighbors => State?.Neighbors ?? [];

    /// <inheritdoc/>
    public int MaxContentBytes => GossipCodec.GetMaxContentLength(GossipScope.Swarm, driver.Options.MaxMessageSize);

    /// <inheritdoc/>
    public IGossipEvents Events => events;

    /// <summary>The same object as <see cref="Events"/>, typed so that the gossip event loop can post events to it.</summary>
    public GossipEvents EventSink => events;

    /// <summary>The topic's shared state. The gossip event loop sets it before the subscriber receives this handle.</summary>
    public TopicState? State { get; set; }

    public bool IsDisposed => Volatile.Read(ref _disposed) != 0;

    /// <inheritdoc/>
    public ValueTask BroadcastAsync(ReadOnlyMemory<byte> content, GossipScope scope, CancellationToken cancellationToken = default)
    {
        var limit = GossipCodec.GetMaxContentLength(scope, driver.Options.MaxMessageSize);
        if (content.Length > limit)
            throw new GossipMessageTooLargeException(limit, content.Length);
        ObjectDisposedException.ThrowIf(IsDisposed, this);
        var copy = content.ToArray();
        return driver.BroadcastAsync(id, copy, scope, cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask JoinPeersAsync(IReadOnlyCollection<PeerId> peers, CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(IsDisposed, this);
        PeerId[] copy = [.. peers];
        return driver.JoinAsync(id, copy, cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask CancelJoinsAsync(IReadOnlyCollection<PeerId> peers, CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(IsDisposed, this);
        PeerId[] copy = [.. peers];
        return driver.CancelJoinsAsync(id, copy, cancellationToken);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        if (Interlocked.Exchange(ref _disposed, 1) == 0)
            driver.OnHandleDisposed();
    }
}
