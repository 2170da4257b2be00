namespace Mosaik.Monitoring.Protocol.Analysis;

/// <summary>Decides which problems have lasted long enough to be logged, and which of the logged problems have been resolved.</summary>
internal sealed class ProblemTracker
{
    private const int MaxTrackedProblems = 64;

    private static readonly TimeSpan ConfirmationDelay = TimeSpan.FromSeconds(30), DeploymentConfirmationDelay = TimeSpan.FromMinutes(10);

    private List<TrackedProblem> _trackedProblems = [];

    /// <summary>The problems that a successful deployment causes temporarily. The alert rules in docs/alerts.yaml have the same list.</summary>
    public static IReadOnlyList<string> DeploymentCodes { get; } =
        ["bootstrap-pending", "migration-pending", "migration-sealed", "no-worker", "replicas-mismatch", "single-zone", "voters-missing"];

    public (List<Problem> Confirmed, List<Problem> Resolved) Update(HealthAssessment health, TimeSpan now)
    {
        var previousProblems = _trackedProblems;
        var confirmedProblems = new List<Problem>();
        _trackedProblems = [];
        foreach (var problem in health.Problems.Concat(health.Notices).Take(MaxTrackedProblems))
        {
            // A problem can be reworded while it lasts, for example when a second node fails, so its duration is tracked by its code.
            var firstSeenAt = previousProblems.Find(previousEntry => previousEntry.Problem.Code == problem.Code)?.FirstSeenAt ?? now;
            var delay = DeploymentCodes.Contains(problem.Code, StringComparer.Ordinal) ? DeploymentConfirmationDelay : ConfirmationDelay;
            var isConfirmed = now - firstSeenAt >= delay;
            if (isConfirmed && !previousProblems.Exists(previousEntry => previousEntry.IsConfirmed && previousEntry.Matches(problem)))
                confirmedProblems.Add(problem);
            _trackedProblems.Add(new TrackedProblem(problem, firstSeenAt, isConfirmed));
        }

        var resolvedProblems = previousProblems.Where(previousEntry =>
            previousEntry.IsConfirmed && !_trackedProblems.Exists(entry => entry.Problem.Code == previousEntry.Problem.Code));
        return (confirmedProblems, [.. resolvedProblems.Select(static previousEntry => previousEntry.Problem)]);
    }

    private sealed record TrackedProblem(Problem Problem, TimeSpan FirstSeenAt, bool IsConfirmed)
    {
        public bool Matches(Problem other) => (Problem.Code, Problem.Level, Problem.Summary) == (other.Code, other.Level, other.Summary);
    }
}
