using Microsoft.Extensions.Logging;

namespace Mosaik.Hosting.Driver;

/// <summary>The hosting log messages, with event ids 7000–7099, 7205–7209, 7830 and 9120.</summary>
internal static partial class HostingLog
{
    [LoggerMessage(7001, LogLevel.Warning,
        "The configuration section {Section}:{Name} matches nothing that this application registers, so it is "
        + "ignored. Registered names: {Known}", EventName = "Unused")]
    public static partial void UnusedSection(ILogger logger, string section, string name, string known);

    [LoggerMessage(7002, LogLevel.Error,
        "The leader-only service {Service} failed. It will be restarted in {Pause} if this node is still the leader", EventName = "JobFailed")]
    public static partial void LeaderServiceFailed(ILogger logger, Exception exception, string service, string pause);

    [LoggerMessage(7003, LogLevel.Error, "The leader-only service {Service} threw an exception while stopping", EventName = "JobFailedToStop")]
    public static partial void LeaderServiceFailedToStop(ILogger logger, Exception exception, string service);

    [LoggerMessage(7004, LogLevel.Warning,
        "The leader-only service {Service} did not stop in time and is still running, possibly alongside the next "
        + "leader's instance. Make sure that it observes its cancellation token", EventName = "JobOutlives")]
    public static partial void LeaderServiceStillRunning(ILogger logger, string service);

    [LoggerMessage(7005, LogLevel.Warning, "The leader-only service {Service} will no longer run on this node: {Reason}", EventName = "JobHasNoGroup")]
    public static partial void LeaderServiceGroupStopped(ILogger logger, string service, string reason);

    [LoggerMessage(7006, LogLevel.Warning,
        "The host's shutdown timeout of {Timeout} has almost elapsed. The node leaves the network now, although "
        + "services that may need it are still running", EventName = "LeavesEarly")]
    public static partial void LeavingBeforeServicesStopped(ILogger logger, string timeout);

    [LoggerMessage(7007, LogLevel.Information,
        "The setting {Section}:Network differs from the network name in the code and overrides it", EventName = "OtherNetwork")]
    public static partial void NetworkNameOverridden(ILogger logger, string section);

    [LoggerMessage(7205, LogLevel.Warning, "The configuration entry {Key} {Problem}", EventName = "NearMiss")]
    public static partial void LikelyTypo(ILogger logger, string key, string problem);

    [LoggerMessage(9120, LogLevel.Warning, "{Work} cannot start on this replica until its data is ready. {Reason}")]
    public static partial void WorkDelayed(ILogger logger, string work, string reason);

    [LoggerMessage(7830, LogLevel.Error, "A worker of the work queue {Queue} has stopped, so this replica no longer processes its jobs. Fix the cause and restart the replica")]
    public static partial void WorkerStopped(ILogger logger, Exception error, string queue);

    [LoggerMessage(7480, LogLevel.Critical, "The handler of the shared subscription {Subscription} cannot run, so the host stops. The exception has the cause.")]
    public static partial void StreamHandlerStopped(ILogger logger, Exception error, string subscription);
}
