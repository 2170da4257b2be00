using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>
/// Coalesces catalog exchanges. When a peer rejects a group handshake because it does not know this node, the two nodes exchange their peer
/// catalogs. If several groups are rejected at the same time, they share one exchange. Thread-safe.
/// </summary>
internal sealed class CatalogExchangeCoalescer
{
    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, Completion> _pendingExchanges = [];

    /// <summary>
    /// Exchanges catalogs with the peer, or waits for an exchange that is already in progress. Completion does not guarantee that the peer
    /// now knows this node; the caller finds out by connecting again.
    /// </summary>
    public async ValueTask ExchangeAsync(GroupsContext context, EndpointAddress address, CancellationToken cancellationToken)
    {
        var completion = new Completion(context.Scheduler);
        Completion? pendingExchange;
        lock (_lock)
        {
            if (!_pendingExchanges.TryGetValue(address.Id, out pendingExchange))
                _pendingExchanges.Add(address.Id, completion);
        }

        if (pendingExchange is not null)
        {
            await pendingExchange.WaitAsync(cancellationToken).ConfigureAwait(false);
            return;
        }

        try
        {
            await context.Discovery.SyncIgnoringClockSkewAsync(address, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
                _pendingExchanges.Remove(address.Id);
            completion.TrySetResult();
        }
    }
}
