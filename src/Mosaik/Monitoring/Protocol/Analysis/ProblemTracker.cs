namespace Mosaik.Monitoring.Protocol.Analysis;

/// <summary>Decides which problems have lasted long enough to be logged, and which of the logged problems have been resolved.</summary>
internal sealed class ProblemTracker
{
    private const int MaxTracked = 64;

    private static readonly TimeSpan Delay = TimeSpan.FromSeconds(30), DeploymentDelay = TimeSpan.FromMinutes(10);

    private List<TrackedProblem> _tracked = [];

    /// <summary>The problems that a successful deployment causes temporarily. The alert rules in docs/alerts.yaml have the same list.</summary>
    public static IReadOnlyList<string> DeploymentCodes { get; } =
        ["bootstrap-pending", "migration-pending", "migration-sealed", "no-worker", "replicas-mismatch", "single-zone", "voters-missing"];

    public (List<Problem> Confirmed, List<Problem> Resolved) Update(HealthAssessment health, TimeSpan now)
    {
        var (previous, confirmed) = (_tracked, new List<Problem>());
        _tracked = [];
        foreach (var problem in health.Problems.Concat(health.Notices).Take(MaxTracked))
        {
            // A problem can be reworded while it lasts, for example when a second node fails, so its duration is tracked by its code.
            var since = previous.Find(old => old.Problem.Code == problem.Code)?.Since ?? now;
            var isConfirmed = now - since >= (DeploymentCodes.Contains(problem.Code, StringComparer.Ordinal) ? DeploymentDelay : Delay);
            if (isConfirmed && !previous.Exists(old => old.IsConfirmed && old.Matches(problem)))
                confirmed.Add(problem);
            _tracked.Add(new TrackedProblem(problem, since, isConfirmed));
        }

        var ended = previous.Where(old => old.IsConfirmed && !_tracked.Exists(tracked => tracked.Problem.Code == old.Problem.Code));
        return (confirmed, [.. ended.Select(static old => old.Problem)]);
    }

    private sealed record TrackedProblem(Problem Problem, TimeSpan Since, bool IsConfirmed)
    {
        public bool Matches(Problem other) => (Problem.Code, Problem.Level, Problem.Summary) == (other.Code, other.Level, other.Summary);
    }
}
