using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

/// <summary>The severity of a problem or an event.</summary>
internal enum Level
{
    /// <summary>No problem. Findings with this level are informational notices.</summary>
    Healthy,

    /// <summary>The network works, with less redundancy or capacity.</summary>
    Degraded,

    /// <summary>A part of the network does not work.</summary>
    Unhealthy,
}

/// <summary>One root cause and its consequences. The summary is one sentence.</summary>
internal sealed record Problem(Level Level, string Summary, string Cause, string Impact, string Fix)
{
    /// <summary>The permanent name of this kind of problem, for alerts and scripts.</summary>
    public string Code { get; init; } = "";

    /// <summary>When the problem started, or null if unknown.</summary>
    public DateTimeOffset? Since { get; init; }

    /// <summary>The latest possible start, if only a range is known. <see cref="Since"/> is then the earliest possible start.</summary>
    public DateTimeOffset? LatestStart { get; init; }

    public IReadOnlyList<PeerId> Nodes { get; init; } = [];

    /// <summary>The affected groups and streams, each with its own severity.</summary>
    public IReadOnlyList<(UniqueId Id, Level Level)> Subjects { get; init; } = [];
}

/// <summary>The health of a network.</summary>
/// <param name="Problems">The problems, most severe first.</param>
internal sealed record HealthAssessment(IReadOnlyList<Problem> Problems)
{
    /// <summary>Informational findings, which do not affect the health level.</summary>
    public IReadOnlyList<Problem> Notices { get; init; } = [];

    public Level Level => Problems is [var worstProblem, ..] ? worstProblem.Level : Level.Healthy;

    /// <summary>The first line of the dashboard, the CLI output and the health check.</summary>
    public string Headline => Problems is [var worstProblem, ..] ? worstProblem.Summary : "The network is healthy.";

    public Level GetLevel(PeerId node) => Problems.FirstOrDefault(problem => problem.Nodes.Contains(node))?.Level ?? Level.Healthy;

    public Level GetLevel(UniqueId subject) => Problems.SelectMany(static problem => problem.Subjects)
        .Where(entry => entry.Id == subject).Select(static entry => entry.Level).DefaultIfEmpty(Level.Healthy).Max();

    /// <summary>
    /// Returns a copy in which ongoing problems keep their start times from the previous assessment. Start times are derived from durations
    /// that nodes report, so they would otherwise vary slightly with every update.
    /// </summary>
    public HealthAssessment WithStartTimesFrom(HealthAssessment? previous) =>
        new(PreserveStartTimes(Problems, previous?.Problems ?? [])) { Notices = PreserveStartTimes(Notices, previous?.Notices ?? []) };

    private static Problem[] PreserveStartTimes(IReadOnlyList<Problem> problems, IReadOnlyList<Problem> previous) =>
        [.. from problem in problems
            let sameProblem = previous.FirstOrDefault(candidate => candidate.Summary == problem.Summary)
            select sameProblem?.Since is null ? problem : problem with { Since = sameProblem.Since, LatestStart = sameProblem.LatestStart }];
}
