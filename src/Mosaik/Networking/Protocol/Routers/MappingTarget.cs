using System.Net;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>The addresses involved in a NAT port mapping. All are IPv4.</summary>
/// <param name="Router">This host's gateway, which receives the requests.</param>
/// <param name="InternalEndPoint">The node's socket address on the local network.</param>
/// <param name="ObservedAddress">The node's address as peers observe it. A mapping at any other address indicates double NAT, and is useless.</param>
internal sealed record MappingTarget(IPAddress Router, IPEndPoint InternalEndPoint, IPAddress ObservedAddress);
