using Microsoft.Extensions.Logging;

namespace Mosaik.Tickets.Driver;

/// <summary>What keeping keys and tokens up to date logs.</summary>
internal static partial class TicketsLog
{
    [LoggerMessage(2301, LogLevel.Warning, "The keys of an identity provider were not fetched: {Problem} The last {Keys} count; next attempt in {Delay}.")]
    public static partial void KeysNotFetched(ILogger logger, string problem, int keys, TimeSpan delay);

    [LoggerMessage(2302, LogLevel.Warning, "The token of this node was not renewed. The last one ends at {End:u}; next attempt in {Delay}.")]
    public static partial void NotRenewed(ILogger logger, Exception error, DateTimeOffset end, TimeSpan delay);
}
