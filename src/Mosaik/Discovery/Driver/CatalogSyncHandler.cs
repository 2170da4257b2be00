using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>Serves inbound catalog syncs. Each runs in a separate task, so a slow peer does not delay the others.</summary>
internal sealed class CatalogSyncHandler(DiscoveryDriver driver) : IProtocolHandler
{
    public async ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination)
    {
        try
        {
            Link link;
            using (var deadline = inbound.StartDeadline(termination))
                link = await inbound.AcceptLinkAsync(deadline, termination).ConfigureAwait(false);
            await using (link.ConfigureAwait(false))
                await CatalogSync.ServeAsync(driver, link, termination).ConfigureAwait(false);
        }
        catch (Exception e) when (e is MosaikException or OperationCanceledException)
        {
            DiscoveryLog.ServingEnded(driver.Logger, WireProtocol.Sync.Name, inbound.RemoteId, e.Message);
        }
    }
}
