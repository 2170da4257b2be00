using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Bootstrap;

/// <summary>The messages that the node logs when it starts.</summary>
internal static partial class Log
{
    [LoggerMessage(1, LogLevel.Information, "Bootstrap node started: {Address}, network {Network}, tags {Tags}, bootstrap peers [{Peers}], relays [{Relays}]")]
    public static partial void Started(
        ILogger logger, EndpointAddress address, NetworkId network, string tags, string peers, string relays);

    [LoggerMessage(2, LogLevel.Warning, "No secret is set: the node's id changes with every start")]
    public static partial void RandomSecret(ILogger logger);

    [LoggerMessage(3, LogLevel.Warning, "No network name is set, so the node uses a random network id: {Network}")]
    public static partial void RandomNetwork(ILogger logger, string network);
}
