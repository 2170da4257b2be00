using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// The client side of the ping protocol, which obtains a peer's round-trip time and current peer entry. The client sends an empty frame,
/// receives the signed entry, and closes the link with code 200. The 5 s timeout includes the time to connect.
/// </summary>
internal static class Ping
{
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    public static async ValueTask<PingResult> RunAsync(
        DiscoveryDriver driver, EndpointAddress address, CancellationToken cancellationToken)
    {
        using var deadline = new Deadline(driver.TimeProvider, Timeout, "A ping", address.Id, null, cancellationToken);
        try
        {
            var link = await driver.Node
                .OpenLinkAsync(WireProtocol.Ping, address, driver.Node.Termination, deadline.Token).ConfigureAwait(false);
            await using (link.ConfigureAwait(false))
            {
                return await ExchangeAsync(driver, link, address.Id, deadline).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException e) when (deadline.IsExpired)
        {
            throw deadline.ToException(e);
        }
    }

    /// <summary>Pings a peer. If the ping fails or is canceled, this method logs the reason and returns null.</summary>
    public static async Task<PingResult?> TryRunAsync(DiscoveryDriver driver, EndpointAddress address, CancellationToken cancellationToken)
    {
        try
        {
            return await RunAsync(driver, address, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is MosaikException or OperationCanceledException)
        {
            DiscoveryLog.PingFailed(driver.Logger, address.Id, e.Message);
            return null;
        }
    }

    public static async ValueTask<PingResult> ExchangeAsync(DiscoveryDriver driver, Link link, PeerId expectedPeer, Deadline deadline)
    {
        await link.SendRawAsync(ReadOnlyMemory<byte>.Empty, deadline).ConfigureAwait(false);
        var response = await link.ReceiveAsync(deadline).ConfigureAwait(false);
        var entry = VerifyResponse(driver, link, expectedPeer, response);
        var result = new PingResult(entry, link.Rtt);
        await link.CloseAsync(CloseCode.Success).ConfigureAwait(false);
        return result;
    }

    private static SignedPeerEntry VerifyResponse(DiscoveryDriver driver, Link link, PeerId expectedPeer, ReadOnlyMemory<byte> response)
    {
        if (ProtocolField.FindFutureVersion(response.Span) is { } version && !SignedPeerEntry.TryDecode(response.Span, out _))
            throw driver.ReportUnreadableVersion(expectedPeer, version, isSendersEntry: true);
        if (!ParsedPeerEntry.TryRead(response, out var parsedEntry))
            throw link.Receiver.AbortUndecodable(new DecodeError("not a signed peer entry", 0));
        if (parsedEntry.Id != expectedPeer)
            throw DiscoveryException.UnexpectedPeer(expectedPeer, parsedEntry.Id);
        if (parsedEntry.Verify(driver.EntryVerifier.Verifier, out var entry) != EntryFault.None || entry is null)
            throw DiscoveryException.InvalidSignature(expectedPeer);
        return entry.NetworkId == driver.Node.NetworkId
            ? entry
            : throw DiscoveryException.DifferentNetwork(driver.Node.NetworkId, entry.NetworkId);
    }
}
