using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// Responds to pings with this node's peer entry, signed with a new version. The response is reused for up to 50 ms. A ping from this
/// node's own id is a probe for another process with the same identity key, which <see cref="DuplicateDetector"/> answers.
/// </summary>
internal sealed class PingHandler(DiscoveryDriver driver) : IProtocolHandler
{
    private static readonly TimeSpan CacheDuration = TimeSpan.FromMilliseconds(50);

    private CachedResponse? _cachedResponse;

    public async ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination)
    {
        try
        {
            using var deadline = inbound.StartDeadline(termination);
            var link = await inbound.AcceptLinkAsync(deadline, termination).ConfigureAwait(false);
            await using (link.ConfigureAwait(false))
            {
                await link.ReceiveAsync(deadline).ConfigureAwait(false); // the request's content is ignored
                var isDuplicate = inbound.RemoteId == driver.Node.Id;
                await link.SendRawAsync(isDuplicate ? driver.Duplicates.CreateResponse() : GetResponse(), deadline).ConfigureAwait(false);
                if (isDuplicate)
                    await driver.OnDuplicateSeenAsync(inbound.Connection.RemoteEndPoint).ConfigureAwait(false);
                await CatalogSync.WaitForCloseAsync(driver, link, termination).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is MosaikException or OperationCanceledException)
        {
            DiscoveryLog.ServingEnded(driver.Logger, WireProtocol.Ping.Name, inbound.RemoteId, e.Message);
        }
    }

    private ReadOnlyMemory<byte> GetResponse()
    {
        var now = driver.Now.Monotonic;
        driver.Local.Sign(driver.WallMs); // sign pending changes first
        // The response must carry the newest version that this node has signed (HighWaterMark), so an older response is not reused.
        var cached = Volatile.Read(ref _cachedResponse);
        if (cached is not null && now - cached.CreatedAt < CacheDuration && cached.Entry.Version == driver.Local.HighWaterMark)
            return cached.Entry.Bytes;
        var entry = driver.Local.SignForPingResponse(driver.WallMs);
        Volatile.Write(ref _cachedResponse, new CachedResponse(entry, now));
        return entry.Bytes;
    }

    private sealed record CachedResponse(SignedPeerEntry Entry, TimeSpan CreatedAt);
}
