using Microsoft.Extensions.Logging;

namespace Mosaik.Cli.Commands;

/// <summary>The startup log messages of <c>mosaik relay</c>.</summary>
internal static partial class RelayLog
{
    [LoggerMessage(9101, LogLevel.Information, "Relay started. Configure nodes with the URL above")]
    public static partial void Started(ILogger logger);

    [LoggerMessage(9102, LogLevel.Information, "Open to: {Nodes}")]
    public static partial void Access(ILogger logger, string nodes);

    [LoggerMessage(9103, LogLevel.Information, "Serving STUN on UDP port {Port}", EventName = "Addresses")]
    public static partial void ServingStun(ILogger logger, int port);

    [LoggerMessage(9104, LogLevel.Information,
        "No certificate was given, so nodes connect over plain HTTP. Traffic between nodes is still encrypted "
        + "end to end")]
    public static partial void NoCertificate(ILogger logger);
}
