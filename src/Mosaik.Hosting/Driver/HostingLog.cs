using Microsoft.Extensions.Logging;

namespace Mosaik.Hosting.Driver;

/// <summary>Log messages of hosts, event ids 7000–7099 and 7204–7209.</summary>
internal static partial class HostingLog
{
    [LoggerMessage(7001, LogLevel.Warning, "{Section}:{Name} is for nothing in this program; here are {Known}")]
    public static partial void Unused(ILogger logger, string section, string name, string known);

    [LoggerMessage(7002, LogLevel.Error, "The leader-only service {Service} has failed; it is made anew in {Pause} if this node still leads")]
    public static partial void JobFailed(ILogger logger, Exception exception, string service, string pause);

    [LoggerMessage(7003, LogLevel.Error, "The leader-only service {Service} has failed while it was stopped")]
    public static partial void JobFailedToStop(ILogger logger, Exception exception, string service);

    [LoggerMessage(7004, LogLevel.Warning,
        "The leader-only service {Service} has not ended in time and is left running, perhaps beside that of the next leader. Does it heed its token?")]
    public static partial void JobOutlives(ILogger logger, string service);

    [LoggerMessage(7005, LogLevel.Warning, "The leader-only service {Service} will not run on this node any more: {Reason}")]
    public static partial void JobHasNoGroup(ILogger logger, string service, string reason);

    [LoggerMessage(7006, LogLevel.Warning,
        "The host has nearly used up its {Timeout} to stop: the node leaves now, though services that may need it have not stopped")]
    public static partial void LeavesEarly(ILogger logger, string timeout);

    [LoggerMessage(7007, LogLevel.Information, "{Section}:Network names another network than the program does; the setting counts")]
    public static partial void OtherNetwork(ILogger logger, string section);

    [LoggerMessage(7204, LogLevel.Warning,
        "The node accepts connections from other hosts and has no network key, so anyone who can reach its port can read and change its data. "
        + "Set {Section}:Key to the same random value on all replicas, or listen on a loopback address")]
    public static partial void NoKey(ILogger logger, string section);

    [LoggerMessage(7205, LogLevel.Warning, "The configuration entry {Key} {Problem}")]
    public static partial void NearMiss(ILogger logger, string key, string problem);
}
