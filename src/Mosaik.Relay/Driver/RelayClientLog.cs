using Microsoft.Extensions.Logging;

namespace Mosaik.Relay.Driver;

/// <summary>The relay client's log messages, with event ids 6000–6099.</summary>
internal static partial class RelayClientLog
{
    [LoggerMessage(6001, LogLevel.Information, "Connected to relay {Relay}")]
    public static partial void Connected(ILogger logger, Uri relay);

    [LoggerMessage(6002, LogLevel.Warning, "Relay {Relay} is unavailable: {Reason}. The node keeps retrying", EventName = "Lost")]
    public static partial void Unavailable(ILogger logger, Uri relay, string reason);

    [LoggerMessage(6003, LogLevel.Debug, "Relay {Relay} is unavailable: {Reason}", EventName = "StillLost")]
    public static partial void StillUnavailable(ILogger logger, Uri relay, string reason);

    [LoggerMessage(6004, LogLevel.Warning, "Relay {Relay} rejected this node: {Reason}. The node retries once a minute")]
    public static partial void Refused(ILogger logger, Uri relay, string reason);

    [LoggerMessage(6005, LogLevel.Warning,
        "Relay {Relay} reports: {Text}. If another node uses the same identity key, give each node its own key", EventName = "SameId")]
    public static partial void DuplicateId(ILogger logger, Uri relay, string text);

    [LoggerMessage(6006, LogLevel.Information, "Relay {Relay} reports: {Text}", EventName = "Says")]
    public static partial void StatusReceived(ILogger logger, Uri relay, string text);

    [LoggerMessage(6007, LogLevel.Information, "Relay {Relay} is restarting", EventName = "Restarts")]
    public static partial void Restarting(ILogger logger, Uri relay);

    [LoggerMessage(6008, LogLevel.Debug,
        "Disconnected from relay {Relay}: {Sent} frames sent, {Received} received, {Dropped} datagrams dropped from "
        + "the send queue", EventName = "Left")]
    public static partial void Disconnected(ILogger logger, Uri relay, long sent, long received, long dropped);
}
