using Microsoft.Extensions.Logging;

namespace Mosaik.Collections.Driver.Caching;

/// <summary>What caches log: event ids 51xx.</summary>
internal static partial class CacheLog
{
    [LoggerMessage(5100, LogLevel.Information, "Opened the cache {Name}. Nodes with another channel than {Channel} have other types.")]
    public static partial void Opened(ILogger logger, string name, string channel);

    [LoggerMessage(5101, LogLevel.Warning,
        "The cache {Name} has missed writes of another node and cannot get them. It forgets {Count} values within {Time}, and copies what "
        + "other nodes have. ({Suppressed} others since the last message.)")]
    public static partial void Forgets(ILogger logger, string name, int count, TimeSpan time, int suppressed);

    [LoggerMessage(5102, LogLevel.Warning,
        "The cache {Name} has got values that are not of its type, and takes them for removed. Give all nodes the same type, or the new type "
        + "a new name of the cache. ({Suppressed} others since the last message.)")]
    public static partial void Undecodable(ILogger logger, string name, int suppressed);

    [LoggerMessage(5103, LogLevel.Warning,
        "The cache {Name} cannot send a message, because StreamsOptions.MaxDatumBytes is too small for its entries. ({Suppressed} others "
        + "since the last message.)")]
    public static partial void TooLarge(ILogger logger, Exception error, string name, int suppressed);

    [LoggerMessage(5104, LogLevel.Error, "The cache {Name} has failed, and has ended on this node.")]
    public static partial void Failed(ILogger logger, Exception error, string name);
}
