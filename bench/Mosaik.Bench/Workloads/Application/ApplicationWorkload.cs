using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Application;

/// <summary>Defines benchmark P1: three replicas of an application on tables, compared with PostgreSQL and two standbys.</summary>
internal static class ApplicationWorkload
{
    private const string OneRound = "write,callers=1";

    public static Workload Create()
    {
        var targets = new OrderedDictionary<string, Target?>(StringComparer.Ordinal)
        {
            ["write,callers=48,first"] = new(1.2, 2),
            ["write,callers=48"] = new(2.5, 5),
            ["write,callers=3"] = new(1.2, 2),
            ["write-16-tables,callers=48"] = new(1.5, 3),
            ["read,callers=48"] = new(3, 5),
            ["read,callers=3"] = new(1, 2),
            ["hot-row,callers=48"] = new(2, 10),
            [OneRound] = null,
        };
        string[] variants = [.. targets.Keys];
        ApplicationSide mosaik = new("mosaik", variants[1..^1]), postgres = new("postgres", variants[1..^1]), floor = new("floor", [OneRound]);
        return new("P1", "three replicas of an application, all calling, with rows of 1 KB on disks", "rate", variants, 3, [Placement.Free])
        {
            Ours = _ => mosaik,
            Peers = variant => variant == OneRound ? [() => postgres, () => floor] : [() => postgres],
            Targets = (variant, _) => targets[variant],
            CloseSharedProcessesAsync = () => Task.WhenAll(mosaik.CloseAsync(), postgres.CloseAsync(), floor.CloseAsync()),
        };
    }
}
