using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Driver;

/// <inheritdoc cref="IGossipTopic"/>
internal sealed class GossipTopic(GossipDriver driver, TopicId id, GossipEvents events) : IGossipTopic
{
    private int _disposed;

    public TopicId Id => id;

    public IReadOnlyCollection<PeerId> Neighbors => State?.Neighbors ?? [];

    public int MaxContentBytes => GossipCodec.GetMaxContentLength(GossipScope.Swarm, driver.Options.MaxMessageSize);

    public GossipEvents Events => events;

    /// <summary>The topic's shared state. The gossip event loop sets it before the subscriber receives this handle.</summary>
    public TopicState? State { get; set; }

    public bool IsDisposed => Volatile.Read(ref _disposed) != 0;

    public ValueTask BroadcastAsync(ReadOnlyMemory<byte> content, GossipScope scope, CancellationToken cancellationToken = default)
    {
        var limit = GossipCodec.GetMaxContentLength(scope, driver.Options.MaxMessageSize);
        if (content.Length > limit)
            throw new GossipMessageTooLargeException(limit, content.Length);
        ObjectDisposedException.ThrowIf(IsDisposed, this);
        return driver.BroadcastAsync(id, content.ToArray(), scope, cancellationToken);
    }

    public ValueTask JoinPeersAsync(IReadOnlyCollection<PeerId> peers, CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(IsDisposed, this);
        return driver.JoinAsync(id, [.. peers], cancellationToken);
    }

    public ValueTask CancelJoinsAsync(IReadOnlyCollection<PeerId> peers, CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(IsDisposed, this);
        return driver.CancelJoinsAsync(id, [.. peers], cancellationToken);
    }

    public void Dispose()
    {
        if (Interlocked.Exchange(ref _disposed, 1) == 0)
            driver.OnHandleDisposed();
    }
}
