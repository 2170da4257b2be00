using Mosaik.Diagnostics;
using Mosaik.Discovery.Driver.Readiness;
using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Jobs.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Jobs.Driver;

// Reports the problems of a work queue's local workers and schedules as findings. A finding is an entry in the node's health report.
internal sealed partial class JobDriver
{
    private const int MaxApplicationLength = 24;

    // A dropped job is an event, so its finding must clear by itself. It degrades the status for long enough to raise an alert.
    private static readonly TimeSpan DropDegradesFor = TimeSpan.FromMinutes(10), DropIsShownFor = TimeSpan.FromDays(1);

    private readonly IDisposable _findingsRegistration;
    private RefusedWorker? _refusal;

    /// <summary>
    /// Sets the name that this process shows to other workers to "node (id) [application]". The worker of a second application
    /// in the default consumer group is then refused. The name is used because version 1 of the queue has no other text field.
    /// </summary>
    public void AnnounceApplication(string application)
    {
        // The names of related services usually differ at their end.
        var nameEnd = application[Math.Max(0, application.Length - MaxApplicationLength)..];
        var suffix = $" ({Context.LocalId:S}) [{JobText.Truncate(nameEnd, MaxApplicationLength)}]";
        lock (SyncRoot)
            _session.NodeName = JobText.Truncate(Context.LocalName, JobLimits.MaxNameLength - suffix.Length) + suffix;
    }

    /// <summary>Whether this node has a worker in the given consumer group that runs its handlers without a timeout.</summary>
    public bool HasWorkerWithoutTimeout(string group) =>
        Read(_ => _session.Workers.Cast<JobWorker>().Any(worker => worker.Offer.Group == group && worker.Options.Timeout is null));

    /// <summary>Makes the node unready while its worker is refused, so that the deployment stops. Runs under the lock.</summary>
    private void ReportRefusal(string? rival)
    {
        if (rival == _refusal?.Rival)
            return;
        if (_refusal is not null)
            Context.Discovery.Driver.Readiness.Remove(_refusal);
        _refusal = rival is null ? null : new RefusedWorker(Name, rival);
        if (_refusal is null)
            return;
        Context.Discovery.Driver.Readiness.Add(_refusal);
        JobsLog.WorkerRefused(Logger, Name, _refusal.Reason);
    }

    private Finding? FindUnsubscribedJobs(string queue)
    {
        if (Read(static replica => replica.Unsubscribed?[JobListKind.Successor].Min) is not { } oldestJob)
            return null;
        var type = JobText.Truncate(QueueReplicaCore.ReadUnsubscribedType(oldestJob) ?? "", JobLimits.MaxNameLength);
        return new(
            "jobs-unsubscribed", FindingLevel.Degraded, $"Jobs of {queue} have no subscriber.",
            $"No consumer group subscribes to their types{(Options.Secret is null ? $", such as {SettingText.Visible(type)}" : "")}.",
            "These jobs wait for their first subscriber, and count against MaxBytes.",
            "Deploy a handler for each type that log event 9128 names. If no service needs the jobs, stop enqueuing them, and run "
                + $"'mosaik jobs remove-group {CommandAdvice.FormatArguments(Options.Secret is null ? Name : "QUEUE", WorkerOptions.UnsubscribedGroup)}'.");
    }

    private Finding? FindDroppedJobs(string queue)
    {
        var (count, lastAt) = Read(static replica => replica.DroppedJobs);
        var ageMs = QuorumUnixTimeMs - lastAt;
        if (count == 0 || ageMs >= DropIsShownFor.TotalMilliseconds)
            return null;
        var types = Read(static replica => string.Join(", ", replica.UnsubscribedTypes.TakeLast(3).Select(static type => JobText.Truncate(type, JobLimits.MaxNameLength))));
        return new(
            "jobs-dropped", ageMs < DropDegradesFor.TotalMilliseconds ? FindingLevel.Degraded : FindingLevel.Notice, $"Jobs of {queue} were dropped.",
            $"No consumer group subscribed to their types{(Options.Secret is null ? $", such as {SettingText.Visible(types)}" : "")}. Dropped jobs: {count}.",
            "These jobs run only if a member has enqueued them again, which needs feature level 4.",
            "Upgrade all members, and deploy a handler for each type that log event 9126 names. Enqueue the jobs that still do not run.");
    }

    private IEnumerable<Finding> GetFindings()
    {
        var queue = $"the work queue '{(Options.Secret is null ? Name : $"{Group.Id:S}")}'";
        foreach (var finding in GetRestoreFindings(queue))
            yield return finding;
        if (FindDroppedJobs(queue) is { } droppedJobs)
            yield return droppedJobs;
        if (FindUnsubscribedJobs(queue) is { } unsubscribedJobs)
            yield return unsubscribedJobs;
        var (overdueCount, conflictingCount) = Schedules.ProblemCounts;
        var hungCount = Read(_ => _session.Workers.Cast<JobWorker>().Sum(static worker => worker.AbandonedAttempts.Count));
        if (hungCount > 0)
        {
            yield return new(
                "handler-hung", FindingLevel.Degraded, $"A handler of {queue} ignores its timeout.",
                $"Handlers that are still running after their cancellation: {hungCount}.",
                "Each such handler occupies a slot, and may overlap with the job's next attempt.",
                "Pass the cancellation token to every call, and restart the node.");
        }

        if (Read(_ => _session.GetDefaultGroupApplications()) is { Length: > 1 } applications)
        {
            yield return new(
                "shared-default-group", FindingLevel.Degraded, $"Several applications share the consumer group 'default' of {queue}.",
                $"The workers belong to {string.Join(" and ", applications.Take(3).Select(static name => SettingText.Visible(name)))}.",
                "Each application receives only some of the jobs.",
                "Give each service its own consumerGroup. If the applications should compete, set WorkerOptions.IsSharedByApplications.");
        }

        if (overdueCount > 0)
        {
            yield return new(
                "schedule-overdue", FindingLevel.Degraded, $"A schedule of {queue} is more than five minutes late.",
                $"Late schedules: {overdueCount}. The queue is full, the payload factory throws, or no running node has the declaration and its time zone.",
                "The scheduled jobs are not enqueued.",
                $"See 'mosaik jobs schedules list {CommandAdvice.FormatArguments(Options.Secret is null ? Name : "QUEUE")}' and log event 5505. Remove the schedules of retired services.");
        }

        if (conflictingCount > 0)
        {
            yield return new(
                "schedule-conflict", FindingLevel.Notice, $"Replicas define a schedule of {queue} differently.",
                $"Schedules that this node omits or declares differently: {conflictingCount}.",
                "Only the stored definition runs.", "Finish the rollout, or give all replicas the same schedules, expressions, time zones and policies.");
        }
    }

    private sealed record RefusedWorker(string Name, string Rival) : IReadinessComponent
    {
        public string Kind => "work queue";

        public bool AffectsReadiness => true;

        public string Reason => $"has refused this application's worker, because the application {SettingText.Visible(Rival)} has workers in the consumer "
            + "group \"default\", and each application would receive only some of the jobs. Give each service its own consumerGroup. If the applications "
            + "should compete, or if this one was renamed, set WorkerOptions.IsSharedByApplications";

        public ComponentReadiness CheckReadiness(ReadinessContext readinessContext) => ComponentReadiness.NotReady(Reason);
    }
}
