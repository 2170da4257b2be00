using Mosaik.Diagnostics;
using Mosaik.Jobs;

namespace Mosaik.Monitoring.Protocol.Analysis;

/// <summary>Detects consumer groups of a work queue that do not complete their jobs.</summary>
internal static class ConsumerGroupHealth
{
    public const double NearlyFullRatio = 0.9;

    private const int MinConsecutiveFailures = 5;

    private static readonly TimeSpan StallThreshold = TimeSpan.FromMinutes(1);

    public static string FormatSubject(string queue, ConsumerGroupStatistics group) =>
        group.Name.Length == 0 ? $"The work queue '{queue}'" : $"The consumer group '{group.Name}' of the work queue '{queue}'";

    public static string DescribeBacklog(ConsumerGroupStatistics group) =>
        $"{Phrases.FormatCount(group.Waiting, "job")} {Phrases.Pluralize(group.Waiting, "is", "are")} waiting, "
        + $"the oldest for {Phrases.FormatRounded(group.OldestAge.TotalSeconds)} s.";

    /// <summary>Returns the findings of one consumer group.</summary>
    /// <param name="queue">The queue name to show in findings, which other nodes can read.</param>
    /// <param name="group">The statistics of the consumer group.</param>
    /// <param name="hungThreshold">How long a job may run before it is reported as hung, or null for no limit.</param>
    public static IEnumerable<Finding> Evaluate(string queue, ConsumerGroupStatistics group, TimeSpan? hungThreshold)
    {
        var subject = FormatSubject(queue, group);
        var isStalled = group.OldestAge >= StallThreshold && group.CompletedPerSecond == 0;

        // Report a long-running job six times sooner if other jobs are waiting and none completes, because it may be blocking them.
        if (group.OldestRunningAge >= (isStalled && !group.IsPaused ? hungThreshold / 6 : hungThreshold))
        {
            yield return new Finding(
                "jobs-hung", FindingLevel.Degraded, $"{subject} has a job that does not finish.",
                $"The job has been running for {Phrases.FormatRounded(group.OldestRunningAge.TotalMinutes)} min.",
                group.Waiting > 0 ? DescribeBacklog(group) : "The job occupies a worker, and blocks later jobs with the same key.",
                $"Find the job with 'mosaik jobs running {CommandAdvice.FormatArguments(queue)}', and restart its node. Set WorkerOptions.Timeout to limit how long a handler runs.");
        }

        if (group.MaxBytes > 0 && group.Bytes >= NearlyFullRatio * group.MaxBytes)
        {
            yield return new Finding(
                "queue-full", FindingLevel.Degraded, $"{subject} is full or nearly full.",
                $"It uses {Phrases.FormatCount(group.Bytes)} of {Phrases.FormatCount(group.MaxBytes)} bytes.",
                "Enqueuing a job for this consumer group fails immediately when there is no room.",
                "Add workers, remove dead letters, or raise WorkerOptions.MaxBytes.");
        }

        // Past failures are reported only while the group still has jobs or keeps failing.
        var hasJobs = group.Waiting + group.Delayed + group.Running + group.DeadLetters > 0;
        if (group.IsPaused)
        {
            yield return new Finding(
                "jobs-paused", group.Waiting > 0 ? FindingLevel.Degraded : FindingLevel.Notice, $"{subject} is paused.",
                "An operator or the application has paused it.",
                group.Waiting > 0 ? DescribeBacklog(group) : "New jobs will wait.", $"Run 'mosaik jobs resume {CommandAdvice.FormatArguments(queue)}'.");
        }
        else if (group.FailuresSinceCompletion >= MinConsecutiveFailures && (hasJobs || group.FailedPerSecond > 0))
        {
            yield return new Finding(
                "jobs-failing", FindingLevel.Degraded, $"{subject} fails every job.",
                $"The last {Phrases.FormatCount(group.FailuresSinceCompletion)} attempts have failed{DescribeError(group.LastError)}.",
                "The jobs are retried, and become dead letters after their last attempt.",
                "Read the error in the dashboard or in log events 5500 to 5502. Repair the dependency or roll back the release, then requeue any dead letters.");
        }
        else if (isStalled && group is { Workers: > 0, Running: 0 })
        {
            yield return new Finding(
                "jobs-stalled", FindingLevel.Degraded, $"{subject} has a backlog that stands still.",
                "The group has workers, but no job is running.", DescribeBacklog(group),
                "Check that the workers' replicas are ready. A job that waits for a retry blocks later jobs with the same key: requeue or cancel that job.");
        }
    }

    /// <summary>Names only the type of an exception, because an error message can contain application data.</summary>
    private static string DescribeError(string? error) => error?.Split(':')[0] is { } type
        && type.EndsWith("Exception", StringComparison.Ordinal) && type.All(static c => char.IsAsciiLetterOrDigit(c) || c is '.' or '+')
            ? $", most recently with {type}"
            : "";
}
