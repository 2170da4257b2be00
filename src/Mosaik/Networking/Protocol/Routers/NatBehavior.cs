namespace Mosaik.Networking.Protocol.Routers;

/// <summary>
/// Whether a NAT maps a socket to the same external port for all destinations. The numeric values are part of the wire format.
/// </summary>
internal enum NatBehavior : byte
{
    /// <summary>Endpoint-independent mapping: the NAT preserved the socket's port, or several observers saw the same port.</summary>
    EndpointIndependent = 1,

    /// <summary>The NAT changed the port, but only one observer has reported it.</summary>
    Unknown = 2,

    /// <summary>Symmetric NAT: each destination gets a different port.</summary>
    Symmetric = 3,
}
