using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Judging;

/// <summary>The severity of a problem or an event.</summary>
internal enum Level
{
    /// <summary>No problem. A finding of this level is a notice.</summary>
    Well,

    /// <summary>The network works, with less redundancy or capacity.</summary>
    Impaired,

    /// <summary>A part of the network does not work.</summary>
    Broken,
}

/// <summary>One root cause and its consequences.</summary>
/// <param name="Level">The severity.</param>
/// <param name="What">One sentence that states the problem.</param>
/// <param name="Why">The evidence and the cause.</param>
/// <param name="Means">The consequences.</param>
/// <param name="Cure">The recommended action.</param>
internal sealed record Problem(Level Level, string What, string Why, string Means, string Cure)
{
    /// <summary>When the problem started, or null if unknown.</summary>
    public DateTimeOffset? Since { get; init; }

    /// <summary>The affected nodes.</summary>
    public IReadOnlyList<PeerId> Nodes { get; init; } = [];

    /// <summary>The affected groups and streams, each with its own severity.</summary>
    public IReadOnlyList<(UniqueId Id, Level Level)> Subjects { get; init; } = [];
}

/// <summary>The health of a network.</summary>
/// <param name="Problems">The problems, most severe first.</param>
internal sealed record Verdict(IReadOnlyList<Problem> Problems)
{
    /// <summary>Conditions that an operator should know about, but that do not lower the level.</summary>
    public IReadOnlyList<Problem> Notices { get; init; } = [];

    public Level Level => Problems is [var worst, ..] ? worst.Level : Level.Well;

    /// <summary>The first line of the dashboard, the CLI output and the health check.</summary>
    public string Sentence => Problems is [var worst, ..] ? worst.What : "The network is healthy.";

    public Level LevelOf(PeerId node) => Problems.Where(problem => problem.Nodes.Contains(node)).Select(static problem => problem.Level).FirstOrDefault();

    public Level LevelOf(UniqueId subject) =>
        Problems.SelectMany(static problem => problem.Subjects).Where(one => one.Id == subject).Select(static one => one.Level).DefaultIfEmpty().Max();

    /// <summary>
    /// Returns a copy in which ongoing problems keep their previous start times, because times that are computed from reported ages jitter.
    /// </summary>
    public Verdict After(Verdict? before) => new(KeepSince(Problems, before?.Problems ?? [])) { Notices = KeepSince(Notices, before?.Notices ?? []) };

    private static Problem[] KeepSince(IReadOnlyList<Problem> now, IReadOnlyList<Problem> before) =>
        [.. now.Select(problem => problem with { Since = before.FirstOrDefault(old => old.What == problem.What)?.Since ?? problem.Since })];
}
