namespace Mosaik.Simulation.Backups;

/// <summary>A world of backup scripts. Consecutive seeds run the scripts in turn.</summary>
internal sealed class BackupWorldKind(string name, string summary, params Func<BackupWorld, Task>[] scripts) : IWorld
{
    public string Name => name;

    public int Plan => 1;

    public string Summary => summary;

    public int SeedsAmongAll(int seeds) => Math.Min(seeds, Math.Max(scripts.Length, (seeds + 19) / 20));

    public RunResult Run(ulong seed, RunOptions options)
    {
        var script = scripts[seed % (ulong)scripts.Length];
        using var world = new BackupWorld(seed, options, script);
        return world.Run(seed) with { Notes = [script.Method.Name] };
    }
}
