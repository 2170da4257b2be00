using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Judging;

/// <summary>How bad something is.</summary>
internal enum Level
{
    Well,

    /// <summary>It works, but.</summary>
    Impaired,

    /// <summary>Something does not do its work.</summary>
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

    /// <summary>Whether all else is known to work, so that the sentence may say so.</summary>
    public bool IsAlone { get; init; } = true;

    /// <summary>The nodes that it is about.</summary>
    public IReadOnlyList<PeerId> Nodes { get; init; } = [];

    /// <summary>The groups and streams that suffer from it, each as much as it does.</summary>
    public IReadOnlyList<(UniqueId Id, Level Level)> Subjects { get; init; } = [];
}

/// <summary>What is wrong with a network.</summary>
/// <param name="Problems">The worst first.</param>
internal sealed record Verdict(IReadOnlyList<Problem> Problems)
{
    public Level Level => Problems is [var worst, ..] ? worst.Level : Level.Well;

    /// <summary>What page, terminal and health check say first.</summary>
    public string Sentence => Problems switch
    {
        [] => "All is well.",
        [{ Level: Level.Impaired, IsAlone: true } only] => $"Everything works, but {only.What}",
        _ => Problems[0].What,
    };

    public Level LevelOf(PeerId node) => Problems.Where(problem => problem.Nodes.Contains(node)).Select(static problem => problem.Level).FirstOrDefault();

    public Level LevelOf(UniqueId subject) =>
        Problems.SelectMany(static problem => problem.Subjects).Where(one => one.Id == subject).Select(static one => one.Level).DefaultIfEmpty().Max();

    /// <summary>The same, where a problem that goes on keeps its beginning: that is worked out from ages, which waver.</summary>
    public Verdict After(Verdict? before) => new(
        [.. Problems.Select(problem => problem with { Since = before?.Problems.FirstOrDefault(old => old.What == problem.What)?.Since ?? problem.Since })]);
}
