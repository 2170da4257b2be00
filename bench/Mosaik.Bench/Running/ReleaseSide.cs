using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Running;

/// <summary>Runs Mosaik's side of a benchmark in processes of another build, which has the libraries of an earlier release.</summary>
internal sealed class ReleaseSide(IWorkloadSide side, string build) : IWorkloadSide
{
    public string Name => build;

    public bool IsEncrypted => side.IsEncrypted;

    public bool IsReusable => side.IsReusable;

    /// <summary>Returns a benchmark whose only compared system is the release.</summary>
    /// <param name="workload">The benchmark.</param>
    /// <param name="twin">A second instance of the benchmark, so that the releases share no processes.</param>
    /// <param name="build">The name of the release's directory, beside that of this program.</param>
    public static Workload Compare(Workload workload, Workload twin, string build) => workload with
    {
        Peers = variant => [() => new ReleaseSide(twin.Ours(variant), build)],
        Targets = static (_, _) => null,
        CloseSharedProcessesAsync = async () =>
        {
            await (workload.CloseSharedProcessesAsync?.Invoke() ?? Task.CompletedTask);
            await (twin.CloseSharedProcessesAsync?.Invoke() ?? Task.CompletedTask);
        },
    };

    // These methods are async, so that their callers do not see the changed value.
    public async ValueTask StartAsync(RunPlan plan)
    {
        NodeProcess.Build.Value = build;
        await side.StartAsync(plan);
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        NodeProcess.Build.Value = build;
        return await side.RunAsync(plan);
    }

    public ValueTask StopAsync() => side.StopAsync();
}
