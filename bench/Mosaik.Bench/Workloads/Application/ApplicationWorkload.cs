using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Application;

/// <summary>
/// Defines benchmark P1: three replicas of an application on a database, compared with PostgreSQL and two standbys. New processes are
/// compared with warm ones.
/// </summary>
internal static class ApplicationWorkload
{
    private const string New = "write,callers=3,first", NewNative = "write,callers=3,native,first";

    public static Workload Create()
    {
        var targets = new OrderedDictionary<string, Target?>(StringComparer.Ordinal)
        {
            ["write,callers=48"] = new(2.5, 5),
            ["write,callers=3"] = new(1.2, 2),
            ["write-16-tables,callers=48"] = new(1.5, 3),
            ["read,callers=48"] = new(3, 5),
            ["read,callers=3"] = new(1, 2),
            ["hot-row,callers=48"] = new(2, 10),
            ["order,callers=48"] = new(2, 5),
            [New] = new(0.5, 0.8),
            [NewNative] = null,
        };
        string[] variants = [.. targets.Keys];
        ApplicationSide mosaik = new("mosaik", variants[..^2]), postgres = new("postgres", variants[..^2]);
        return new("P1", "three replicas of an application, all calling, with rows of 1 KB on disks", "rate", variants, 3, [Placement.Free])
        {
            Ours = variant => variant switch
            {
                New => new ApplicationSide("new", []),
                NewNative => new ApplicationSide("native", []) { Launch = static () => NodeProcess.LaunchProject("Mosaik.Bench.Native", "replica") },
                _ => mosaik,
            },
            Peers = variant => [() => variant is New or NewNative ? mosaik : postgres],
            Targets = (variant, _) => targets[variant],
            CloseSharedProcessesAsync = () => Task.WhenAll(mosaik.CloseAsync(), postgres.CloseAsync()),
        };
    }
}
