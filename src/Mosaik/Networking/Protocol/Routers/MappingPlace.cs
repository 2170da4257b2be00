using System.Net;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>Where a port is to be mapped; all of IPv4.</summary>
/// <param name="Router">Who is asked: the gateway of this host.</param>
/// <param name="Inside">The node's socket, as the router sees it.</param>
/// <param name="SeenAt">Where others see the node. A mapping at another address is of a router behind a further one, and of no use.</param>
internal sealed record MappingPlace(IPAddress Router, IPEndPoint Inside, IPAddress SeenAt);
