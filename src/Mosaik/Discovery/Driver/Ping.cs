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
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);

    public static async ValueTask<PingResult> RunAsync(
        DiscoveryDriver driver, EndpointAddress address, CancellationToken cancellationToken)
    {
        using var deadline = new Deadline(driver.TimeProvider, Limit, "A ping", address.Id, null, cancellationToken);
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

    public static async ValueTask<PingResult> ExchangeAsync(DiscoveryDriver driver, Link link, PeerId dialled, Deadline deadline)
    {
        await link.SendRawAsync(ReadOnlyMemory<byte>.Empty, deadline).ConfigureAwait(false);
        var answer = await link.ReceiveAsync(deadline).ConfigureAwait(false);
        var entry = Check(driver, link, dialled, answer);
        var result = new PingResult(entry, link.Rtt);
        await link.CloseAsync(CloseCode.Success).ConfigureAwait(false);
        return result;
    }

    private static SignedPeerEntry Check(DiscoveryDriver driver, Link link, PeerId dialled, ReadOnlyMemory<byte> answer)
    {
        if (!ParsedPeerEntry.TryRead(answer, out var parsed))
            throw link.Receiver.AbortUndecodable(new DecodeError("not a signed peer entry", 0));
        if (parsed.Id != dialled)
            throw DiscoveryException.UnexpectedPeer(dialled, parsed.Id);
        if (parsed.TryVerify(driver.Verification.Verifier, out var entry) != EntryFault.None || entry is null)
            throw DiscoveryException.InvalidSignature(dialled);
        return entry.NetworkId == driver.Node.NetworkId
            ? entry
            : throw DiscoveryException.DifferentNetwork(driver.Node.NetworkId, entry.NetworkId);
    }
}
