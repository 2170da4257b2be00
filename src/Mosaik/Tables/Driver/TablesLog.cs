using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Tables.Driver;

internal static partial class TablesLog
{
    [LoggerMessage(5600, LogLevel.Warning, "Table {Store:N}: the rows of this process expired, because it did not renew its lease for 10 seconds. "
        + "The rows that nobody has changed since are being restored. Check for network partitions and long pauses.")]
    public static partial void LeaseExpired(ILogger logger, StoreId store);

    [LoggerMessage(5601, LogLevel.Debug, "Table {Store:N}: rows could not be expired now, so a leader will expire them later: {Reason}", EventName = "UpkeepFailed")]
    public static partial void ExpirationFailed(ILogger logger, StoreId store, string reason);

    [LoggerMessage(5400, LogLevel.Warning,
        "Table {Store:N}: the agreed time was set back from {From:O} to {To:O}, to follow the clocks of a quorum. Rows may have expired early before that.")]
    public static partial void TimeRewound(ILogger logger, StoreId store, DateTimeOffset from, DateTimeOffset to);

    [LoggerMessage(5602, LogLevel.Warning, "Table '{Store:N}': a transaction needed {Amount} of at most {Limit} {Unit}. It will fail if its data keeps growing. "
        + "Read fewer rows with Take, remove ranges with RemoveRange or RemoveStartingWith, or use several transactions.")]
    public static partial void TransactionNearLimit(ILogger logger, StoreId store, long amount, int limit, string unit);

    [LoggerMessage(5603, LogLevel.Error, "Database '{Store:N}': this node is not ready, because {Reason}.")]
    public static partial void SchemaNotReady(ILogger logger, StoreId store, string reason);

    [LoggerMessage(5604, LogLevel.Debug, "Database '{Store:N}': the schema could not be declared, so the node will retry: {Reason}")]
    public static partial void DeclarationInterrupted(ILogger logger, StoreId store, string reason);

    [LoggerMessage(5605, LogLevel.Warning, "Database '{Store:N}': some queries of an index fail, because {Reason}.")]
    public static partial void IndexMissesRow(ILogger logger, StoreId store, string reason);

    [LoggerMessage(5861, LogLevel.Warning, "Table '{Store:N}': StartingWith found no row in the index {Index}, although a longer string starts with its argument. "
        + "On a composite index, StartingWith compares whole members. To search by the start of a string, call StartingWithText.")]
    public static partial void PrefixMatchesWholeString(ILogger logger, StoreId store, string index);
}
