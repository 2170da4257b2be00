namespace Mosaik.Simulation.Deployments.Scenarios;

/// <summary>A world of short scripts. Consecutive seeds run the scripts in turn, and vary their timing and choices.</summary>
internal sealed class ScenarioWorldKind(string name, string summary, params Func<ScenarioWorld, Task>[] scripts) : IWorld
{
    public string Name => name;

    public int Plan => 1;

    public string Summary => summary;

    public int SeedsAmongAll(int seeds) => Math.Min(seeds, 4 * scripts.Length);

    public RunResult Run(ulong seed, RunOptions options)
    {
        var script = scripts[seed % (ulong)scripts.Length];
        using var world = new ScenarioWorld(seed, options, script);
        return world.Run(seed) with { Notes = [script.Method.Name] };
    }
}
