using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Protocols.Driver;

/// <summary>What protocols of the application log.</summary>
internal static partial class ProtocolsLog
{
    [LoggerMessage(1301, LogLevel.Error, "Protocol {Protocol}: the handler of the link with {Peer:N} has thrown; the link is closed. ({Suppressed} others since the last message.)")]
    public static partial void HandlerFailed(ILogger logger, Exception error, string protocol, PeerId peer, int suppressed);

    [LoggerMessage(1302, LogLevel.Warning, "Protocol {Protocol}: {Peer:N} is refused: {Reason}. ({Suppressed} others since the last message.)")]
    public static partial void Refused(ILogger logger, string protocol, PeerId peer, string reason, int suppressed);

    [LoggerMessage(1303, LogLevel.Warning, "Protocol {Protocol}: a rule or a validator has thrown for {Peer:N}, which counts as no.")]
    public static partial void RuleFailed(ILogger logger, Exception error, string protocol, PeerId peer);

    [LoggerMessage(1304, LogLevel.Debug, "Protocol {Protocol}: the link with {Peer:N} has ended while it was served: {Problem}")]
    public static partial void LinkEnded(ILogger logger, string protocol, PeerId peer, string problem);

    [LoggerMessage(1305, LogLevel.Warning, "Protocol {Protocol}: {Count} handlers were not done {Timeout} after the listener had ended, and are cancelled. DrainTimeout allows more time.")]
    public static partial void NotDrained(ILogger logger, string protocol, int count, TimeSpan timeout);

    [LoggerMessage(1306, LogLevel.Warning, "Protocol {Protocol}: a callback of the handlers' token has thrown.")]
    public static partial void CancellingFailed(ILogger logger, Exception error, string protocol);
}
