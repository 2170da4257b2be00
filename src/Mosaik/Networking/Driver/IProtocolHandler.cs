namespace Mosaik.Networking.Driver;

/// <summary>Serves the inbound connections of one protocol.</summary>
internal interface IProtocolHandler
{
    /// <summary>
    /// Serves a connection in a dedicated task. The method may return while the connection is open if it has transferred ownership. An
    /// exception closes the connection with code 102 (Cancelled).
    /// </summary>
    /// <param name="inbound">The connection.</param>
    /// <param name="termination">Cancelled when the node stops.</param>
    ValueTask ServeAsync(InboundConnection inbound, CancellationToken termination);
}
