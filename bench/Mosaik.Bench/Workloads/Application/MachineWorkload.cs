using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Application;

/// <summary>Defines benchmark L1: durable writes of nodes without settings, compared with SQLite.</summary>
internal static class MachineWorkload
{
    private const string One = "processes=1", Four = "processes=4";

    public static Workload Create()
    {
        List<Lazy<DiskFolder>> homes = [];
        ApplicationSide[] mosaik = [CreateSide("mosaik", One, 1), CreateSide("mosaik", Four, 4)], sqlite = [CreateSide("sqlite", One, 1), CreateSide("sqlite", Four, 4)];
        return new("L1", "nodes without settings: durable writes of 48 callers, with rows of 1 KB", "rate", [One, Four], 4, [Placement.Free])
        {
            Ours = variant => mosaik[variant == One ? 0 : 1],
            Peers = variant => [() => sqlite[variant == One ? 0 : 1]],
            Targets = static (variant, _) => variant == Four ? new Target(2, null) : null,
            CloseSharedProcessesAsync = async () =>
            {
                await Task.WhenAll(mosaik.Concat(sqlite).Select(static side => side.CloseAsync()));
                foreach (var home in homes.Where(static home => home.IsValueCreated))
                    home.Value.Dispose();
            },
        };

        // A node without settings keeps its data and finds its peers in the home directory, so a temporary one isolates the benchmark.
        ApplicationSide CreateSide(string name, string variant, int processes)
        {
            var home = new Lazy<DiskFolder>();
            homes.Add(home);
            return new(name, [variant]) { Processes = processes, Launch = () => NodeProcess.Launch($"{name}-writers", core: null, ("HOME", home.Value.Path)) };
        }
    }
}
