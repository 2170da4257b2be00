using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Protocols.Driver;

/// <summary>Log messages of custom protocols.</summary>
internal static partial class ProtocolsLog
{
    [LoggerMessage(1301, LogLevel.Error,
        "Protocol {Protocol}: the handler for the link with {Peer:N} threw an exception, so the link was closed "
        + "({Suppressed} similar messages suppressed).")]
    public static partial void HandlerFailed(ILogger logger, Exception error, string protocol, PeerId peer, int suppressed);

    [LoggerMessage(1302, LogLevel.Warning, "Protocol {Protocol}: rejected {Peer:N}: {Reason} ({Suppressed} similar messages suppressed).")]
    public static partial void Refused(ILogger logger, string protocol, PeerId peer, string reason, int suppressed);

    [LoggerMessage(1303, LogLevel.Warning,
        "Protocol {Protocol}: an access rule or ticket validator threw an exception for {Peer:N}, so the peer is rejected.")]
    public static partial void RuleFailed(ILogger logger, Exception error, string protocol, PeerId peer);

    [LoggerMessage(1304, LogLevel.Debug, "Protocol {Protocol}: the link with {Peer:N} was closed while its handler was running: {Problem}", EventName = "LinkEnded")]
    public static partial void LinkClosed(ILogger logger, string protocol, PeerId peer, string problem);

    [LoggerMessage(1305, LogLevel.Warning,
        "Protocol {Protocol}: cancelling {Count} handlers that were still running {Timeout} after the listener "
        + "stopped. Raise DrainTimeout to give them more time.", EventName = "NotDrained")]
    public static partial void DrainTimedOut(ILogger logger, string protocol, int count, TimeSpan timeout);

    [LoggerMessage(1306, LogLevel.Warning,
        "Protocol {Protocol}: a callback registered on a handler's cancellation token threw an exception.", EventName = "CancellingFailed")]
    public static partial void CancellationCallbackFailed(ILogger logger, Exception error, string protocol);

    [LoggerMessage(1307, LogLevel.Error,
        "Protocol {Protocol}: rejected {Peer:N}, because its message types are incompatible. {Conflict} ({Suppressed} similar messages suppressed)")]
    public static partial void TypesRefused(ILogger logger, string protocol, PeerId peer, string conflict, int suppressed);
}
