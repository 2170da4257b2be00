using Mosaik.Diagnostics;
using Mosaik.Jobs;

namespace Mosaik.Monitoring.Protocol.Analysis;

// Health rules for work queues whose jobs are not being processed. Each queue is stored in one Raft group and processed by consumer groups
// of workers. A rule reports a Problem(level, summary, cause, impact, fix), which is only a notice if the level is Healthy.
internal sealed partial class HealthAnalyzer
{
    // How long the oldest job must have waited before missing workers or a backlog count as a problem. The thresholds avoid false alarms
    // for a worker restart or a short burst of jobs.
    private static readonly TimeSpan NoWorkerThreshold = TimeSpan.FromSeconds(10), BacklogThreshold = TimeSpan.FromMinutes(1);

    private IEnumerable<Problem> GetQueueProblems(string name, WorkQueueStatistics queue)
    {
        if (queue.Bytes >= ConsumerGroupHealth.NearlyFullRatio * queue.MaxBytes)
        {
            yield return new Problem(
                Level.Degraded, $"The work queue '{name}' is full or nearly full.",
                $"It uses {Phrases.FormatCount(queue.Bytes)} of {Phrases.FormatCount(queue.MaxBytes)} bytes.",
                "Enqueuing waits and then fails when there is no room.", "Add workers, remove dead letters and unused consumer groups, or raise MaxBytes.")
            { Code = "queue-full" };
        }

        foreach (var group in queue.ConsumerGroups)
        {
            var subject = ConsumerGroupHealth.FormatSubject(name, group);
            var backlog = ConsumerGroupHealth.DescribeBacklog(group);
            if (group.Workers == 0)
            {
                yield return new Problem(
                    group.OldestAge >= NoWorkerThreshold ? Level.Degraded : Level.Healthy, $"{subject} has no worker.",
                    group.Waiting > 0 ? backlog : "No running node processes its jobs.",
                    "Its jobs are kept until the queue is full.",
                    $"Start its service, or run 'mosaik jobs remove-group {CommandAdvice.FormatArguments(name, group.Name.Length == 0 ? "GROUP" : group.Name)}' "
                        + "if the service is retired.")
                { Code = "no-worker" };
            }
            else if (group.OldestAge >= BacklogThreshold && group.EnqueuedPerSecond > group.CompletedPerSecond && !IsBacklogExplained(subject))
            {
                yield return new Problem(
                    Level.Degraded, $"{subject} has a growing backlog.",
                    $"{Phrases.FormatRounded(60 * group.EnqueuedPerSecond)} jobs arrive per minute, "
                        + $"and {Phrases.FormatRounded(60 * group.CompletedPerSecond)} are completed.",
                    backlog,
                    $"Raise the concurrency or add replicas. Look for stuck jobs with 'mosaik jobs running {CommandAdvice.FormatArguments(name)}', and for failing jobs in the log.")
                { Code = "jobs-backlog" };
            }

            if (group.DeadLetters > 0)
            {
                yield return new Problem(
                    Level.Healthy, $"{subject} has dead letters.", $"{Phrases.FormatCount(group.DeadLetters, "job")} failed permanently.",
                    "Dead letters do not run again, and count against MaxBytes.",
                    $"Inspect them with 'mosaik jobs dead {CommandAdvice.FormatArguments(name)}', then requeue or remove them.")
                { Code = "dead-letters" };
            }
        }
    }

    /// <summary>Whether an earlier problem already gives a cause for the backlog of the consumer group with this display name.</summary>
    private bool IsBacklogExplained(string subject) => _problems.Exists(problem =>
        problem.Code is "jobs-failing" or "jobs-hung" or "jobs-paused" or "jobs-stalled"
        && problem.Summary.StartsWith($"{subject} ", StringComparison.Ordinal));

    private void FindQueueProblems()
    {
        foreach (var group in _overview.Groups)
        {
            // Skip queues without a leader. Their root cause is the lost quorum, which another rule reports.
            // Subjects names the affected group. ToList is needed because the rules read _problems.
            if (group is { Leader: not null, Queue: { } queue })
                _problems.AddRange(GetQueueProblems(group.Name, queue).Select(p => p with { Subjects = ToSubjects([group], p.Level) }).ToList());
        }
    }
}
