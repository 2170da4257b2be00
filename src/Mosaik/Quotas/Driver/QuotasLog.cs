using Microsoft.Extensions.Logging;
using Mosaik.Quotas.Protocol;

namespace Mosaik.Quotas.Driver;

/// <summary>The log events of the memory and disk quotas.</summary>
internal static partial class QuotasLog
{
    [LoggerMessage(4480, LogLevel.Warning, "This node uses {Percent}% of its {Resource} quota ({Usage}). At the quota, writes that add data are refused. {Fix}")]
    public static partial void NearlyFull(ILogger logger, long percent, string resource, Usage usage, string fix);

    [LoggerMessage(4481, LogLevel.Information, "This node is back at {Percent}% of its {Resource} quota.")]
    public static partial void Recovered(ILogger logger, long percent, string resource);

    [LoggerMessage(4482, LogLevel.Warning, "A quota has been reached. {Reason}")]
    public static partial void Refused(ILogger logger, string reason);

    [LoggerMessage(4483, LogLevel.Warning, "The free space of {Path} cannot be measured, so writes may fill the volume. Set Mosaik:DiskQuota to the size of the volume.")]
    public static partial void DiskNotMeasured(ILogger logger, Exception error, string path);

    [LoggerMessage(4484, LogLevel.Warning, "The peer entry has no room for this node's quota usage, so other nodes may write more than it can hold. Use fewer tags, tickets or groups.")]
    public static partial void NotAnnounced(ILogger logger, Exception error);
}
