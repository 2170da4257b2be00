using Mosaik.Simulation.Mutants;

namespace Mosaik.Simulation;

/// <summary>Seeds that have failed, or have detected a mutant. <c>run all</c> includes them. Add a seed here when you fix its failure.</summary>
internal static class RegressionSeeds
{
    private static readonly (string World, ulong[] Seeds)[] ByWorld =
    [
        ("discovery", [0x496ee68, 0xe3d7a23, 0xadd994f, 0x4c4b9e, 0x4c4cf1, 0x4c4d2d]),
        ("quic", [0x8d, 0xf5e37, 0xf6589, 0xa6b3c71]),
        ("streams", [0xedf67db]),
        ("streams/shared", [0x7b, 0x198, 0x1e6]),
        ("groups", [0x1f, 0x53, 0xf2]),
        ("disks", [0x35307]),
        ("disks/memory", [0x3c, 0x2e3]),
        ("disks/voters", [0x3e, 0x1c7]),
        ("deployments/disasters", [0x2b2, 0x30a, 0x3fb, 0x4a5, 0x61b, 0x736]),
        ("application", [0x29, 0xec, 0x69e]),
        ("application/database", [0xb]),
        ("database", [0xe1a, 0x1dc8]),
        ("database/nodes", [0xc2, 0x290, 0x370]),
        ("collections", [0xc4, 0x85a9330]),
        ("collections/disks", [0xe]),
        ("collections/splits", [0x4aa21, 0x2dc7e64, 0x7a636, 0x7b47f]),
    ];

    /// <summary>Returns one tally for each seed that the given tallies do not run.</summary>
    public static IEnumerable<WorldTally> Except(WorldTally[] tallies) =>
        from run in ByWorld.SelectMany(static row => row.Seeds.Select(seed => (row.World, Seed: seed))).Union(ReadSeedsOfMutants())
        where !Array.Exists(tallies, tally => tally.Includes(run.World, run.Seed))
        select new WorldTally(Worlds.Find(run.World) ?? throw new InvalidOperationException($"There is no world '{run.World}'."), run.Seed, 1);

    // The slowest seeds come first, so that no thread runs alone at the end.
    private static IEnumerable<(string World, ulong Seed)> ReadSeedsOfMutants()
    {
        var path = Path.Combine(AppContext.BaseDirectory, "Mutants", "seeds.txt");
        return KnownSeed.ReadAll(path) is { Count: > 0 } known
            ? known.Values.OrderByDescending(static run => run.Milliseconds).Select(static run => (run.World, run.Seed))
            : throw new InvalidOperationException($"{path} is missing or empty. Build the simulator again.");
    }
}
