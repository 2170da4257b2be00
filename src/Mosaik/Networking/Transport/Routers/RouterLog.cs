using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Networking.Protocol.Routers;
using Mosaik.Primitives;

namespace Mosaik.Networking.Transport.Routers;

/// <summary>Log messages about NAT traversal, event ids 1400 to 1499.</summary>
internal static partial class RouterLog
{
    [LoggerMessage(1401, LogLevel.Information, "Port mapping: router {Router} forwards {Outside} to this node ({Protocol})", EventName = "Mapped")]
    public static partial void PortMapped(ILogger logger, IPAddress router, IPEndPoint outside, string protocol);

    [LoggerMessage(1402, LogLevel.Debug, "Port mapping: router {Router} did not forward a port to this node. {Reasons}", EventName = "NotMapped")]
    public static partial void PortMappingFailed(ILogger logger, IPAddress router, string reasons);

    [LoggerMessage(1403, LogLevel.Debug, "Port guessing (NAT traversal) with {Peer:N}: {Outcome} after {Count} datagrams", EventName = "Guessed")]
    public static partial void PortGuessingCompleted(ILogger logger, PeerId peer, PortGuessOutcome outcome, int count);
}
