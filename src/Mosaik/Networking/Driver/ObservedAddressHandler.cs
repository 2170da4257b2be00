using Mosaik.Primitives;

namespace Mosaik.Networking.Driver;

/// <summary>
/// Reports to a connecting peer the source address that this node observes for it. The address is sent as the connection's close reason,
/// which is empty for a relayed connection (docs/protocol/links.md#public-addresses).
/// </summary>
internal sealed class ObservedAddressHandler : IProtocolHandler
{
    public ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination) =>
        inbound.Connection.CloseAsync(
            CloseCode.Success, inbound.Connection.RemoteAddress is TransportAddress.Ip observed ? observed.ToString() : "");
}
