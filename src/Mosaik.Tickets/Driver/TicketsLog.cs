using Microsoft.Extensions.Logging;

namespace Mosaik.Tickets.Driver;

/// <summary>Log messages for signing key refresh and token renewal.</summary>
internal static partial class TicketsLog
{
    [LoggerMessage(2301, LogLevel.Warning,
        "Failed to fetch the identity provider's signing keys: {Problem} The {Keys} previously fetched keys remain in "
        + "use. Retrying in {Delay}.")]
    public static partial void KeysNotFetched(ILogger logger, string problem, int keys, TimeSpan delay);

    [LoggerMessage(2302, LogLevel.Warning, "Failed to renew this node's token. The current token expires at {End:u}. Retrying in {Delay}.")]
    public static partial void NotRenewed(ILogger logger, Exception error, DateTimeOffset end, TimeSpan delay);
}
