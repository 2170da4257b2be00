using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Judging;

/// <summary>The severity of a problem or an event.</summary>
internal enum Level
{
    /// <summary>Healthy. A problem of this level is a notice.</summary>
    Well,

    /// <summary>Degraded: the network works, with less redundancy or capacity.</summary>
    Impaired,

    /// <summary>Unhealthy: something does not work.</summary>
    Broken,
}

/// <summary>One cause, with all that follows from it.</summary>
/// <param name="Level">How bad it is.</param>
/// <param name="What">What is wrong, as a sentence.</param>
/// <param name="Why">How that is known, and what has caused it.</param>
/// <param name="Means">What follows from it.</param>
/// <param name="Cure">What to do.</param>
internal sealed record Problem(Level Level, string What, string Why, string Means, string Cure)
{
    /// <summary>When it began; null = not known.</summary>
    public DateTimeOffset? Since { get; init; }

    /// <summary>The nodes that it is about.</summary>
    public IReadOnlyList<PeerId> Nodes { get; init; } = [];

    /// <summary>The groups and streams that suffer from it, each as much as it does.</summary>
    public IReadOnlyList<(UniqueId Id, Level Level)> Subjects { get; init; } = [];
}

/// <summary>What is wrong with a network.</summary>
/// <param name="Problems">The worst first.</param>
internal sealed record Verdict(IReadOnlyList<Problem> Problems)
{
    /// <summary>Conditions that an operator should know about, but that do not lower the level.</summary>
    public IReadOnlyList<Problem> Notices { get; init; } = [];

    public Level Level => Problems is [var worst, ..] ? worst.Level : Level.Well;

    /// <summary>What page, terminal and health check say first.</summary>
    public string Sentence => Problems is [var worst, ..] ? worst.What : "The network is healthy.";

    public Level LevelOf(PeerId node) => Problems.Where(problem => problem.Nodes.Contains(node)).Select(static problem => problem.Level).FirstOrDefault();

    public Level LevelOf(UniqueId subject) =>
        Problems.SelectMany(static problem => problem.Subjects).Where(one => one.Id == subject).Select(static one => one.Level).DefaultIfEmpty().Max();

    /// <summary>The same, where a problem that goes on keeps its beginning: that is worked out from ages, which waver.</summary>
    public Verdict After(Verdict? before) => new(KeepSince(Problems, before?.Problems ?? [])) { Notices = KeepSince(Notices, before?.Notices ?? []) };

    private static Problem[] KeepSince(IReadOnlyList<Problem> now, IReadOnlyList<Problem> before) =>
        [.. now.Select(problem => problem with { Since = before.FirstOrDefault(old => old.What == problem.What)?.Since ?? problem.Since })];
}
