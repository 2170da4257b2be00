using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>
/// Coalesces catalog exchanges with a peer that does not know this node, so that all rejected groups share one exchange. Thread-safe.
/// </summary>
internal sealed class CatalogExchangeCoalescer
{
    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, Completion> _running = [];

    /// <summary>
    /// Exchanges catalogs, or waits for the exchange in progress. Only the next dial shows whether the peer now knows this node.
    /// </summary>
    public async ValueTask ExchangeAsync(GroupsContext context, EndpointAddress address, CancellationToken cancellationToken)
    {
        var completion = new Completion(context.Scheduler);
        Completion? running;
        lock (_lock)
        {
            if (!_running.TryGetValue(address.Id, out running))
                _running.Add(address.Id, completion);
        }

        if (running is not null)
        {
            await running.WaitAsync(cancellationToken).ConfigureAwait(false);
            return;
        }

        try
        {
            await context.Discovery.SyncIgnoringClockSkewAsync(address, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
                _running.Remove(address.Id);
            completion.TrySetResult();
        }
    }
}
