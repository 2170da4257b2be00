using Mosaik.Primitives;

namespace Mosaik.Networking.Driver;

/// <summary>Reports to a connecting peer the source address that this node observes for it (docs/protocol/links.md#public-addresses).</summary>
internal sealed class ObservedAddressHandler : IProtocolHandler
{
    public ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination) =>
        inbound.Connection.CloseAsync(
            CloseCode.Success, inbound.Connection.RemoteAddress is TransportAddress.Ip observed ? observed.ToString() : "");
}
