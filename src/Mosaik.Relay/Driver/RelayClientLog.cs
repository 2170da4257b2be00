using Microsoft.Extensions.Logging;

namespace Mosaik.Relay.Driver;

/// <summary>Log messages of clients, event ids 6000–6099.</summary>
internal static partial class RelayClientLog
{
    [LoggerMessage(6001, LogLevel.Information, "Connected to relay {Relay}")]
    public static partial void Connected(ILogger logger, Uri relay);

    [LoggerMessage(6002, LogLevel.Warning, "Relay {Relay} is unavailable: {Reason}. The node keeps retrying")]
    public static partial void Lost(ILogger logger, Uri relay, string reason);

    [LoggerMessage(6003, LogLevel.Debug, "Relay {Relay} is unavailable: {Reason}")]
    public static partial void StillLost(ILogger logger, Uri relay, string reason);

    [LoggerMessage(6004, LogLevel.Warning, "Relay {Relay} rejected this node: {Reason}. The node retries once a minute")]
    public static partial void Refused(ILogger logger, Uri relay, string reason);

    [LoggerMessage(6005, LogLevel.Warning,
        "Relay {Relay} reports: {Text}. If another node uses the same identity key, give each node its own key")]
    public static partial void SameId(ILogger logger, Uri relay, string text);

    [LoggerMessage(6006, LogLevel.Information, "Relay {Relay} reports: {Text}")]
    public static partial void Says(ILogger logger, Uri relay, string text);

    [LoggerMessage(6007, LogLevel.Information, "Relay {Relay} is restarting")]
    public static partial void Restarts(ILogger logger, Uri relay);

    [LoggerMessage(6008, LogLevel.Debug,
        "Disconnected from relay {Relay}: {Sent} frames sent, {Received} received, {Dropped} datagrams dropped from "
        + "the send queue")]
    public static partial void Left(ILogger logger, Uri relay, long sent, long received, long dropped);
}
