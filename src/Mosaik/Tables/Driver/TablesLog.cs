using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.Tables.Driver;

/// <summary>The log events of tables.</summary>
internal static partial class TablesLog
{
    [LoggerMessage(5600, LogLevel.Warning, "Table {Store:N}: the rows of this process expired, because it did not renew its lease for 10 seconds. "
        + "The rows that nobody has changed since are being restored. Check for network partitions and long pauses.")]
    public static partial void LeaseExpired(ILogger logger, StoreId store);

    [LoggerMessage(5601, LogLevel.Debug, "Table {Store:N}: rows could not be expired now, so a leader will expire them later: {Reason}")]
    public static partial void UpkeepFailed(ILogger logger, StoreId store, string reason);
}
