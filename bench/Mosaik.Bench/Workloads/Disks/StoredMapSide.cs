using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Disks;

/// <summary>Benchmark D3: one process fills a persistent map and exits, and a new process is timed while it opens the map.</summary>
internal sealed class StoredMapSide(int entries) : IWorkloadSide
{
    public string Name => "mosaik";

    public bool IsEncrypted => false;

    public ValueTask StartAsync(RunPlan plan) => ValueTask.CompletedTask;

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        using var folder = new DiskFolder();
        await RunAsync(folder, StoredMapNode.Fill);
        var bytes = folder.Bytes;
        var opened = await RunAsync(folder, "");
        return new Sample(opened.Seconds * 1000, "ms", IsHigherBetter: false, entries, opened.Seconds)
        {
            Resources = opened.Resources,
            Details = new Dictionary<string, double>(opened.Details!, StringComparer.Ordinal) // the role reports them
            {
                ["diskBytesPerEntry"] = (double)bytes / entries,
                ["peakBytesPerEntry"] = (double)opened.Resources.PeakResidentBytes / entries,
            },
        };
    }

    public ValueTask StopAsync() => ValueTask.CompletedTask;

    private async Task<MeasureResult> RunAsync(DiskFolder folder, string variant)
    {
        await using var node = NodeProcess.Launch(StoredMapNode.Role, core: null);
        await node.StartAsync(new NodeStart(folder.Path, "", entries, 0) { Variant = variant });
        return await node.MeasureAsync(new MeasureRequest(0, 1, 0));
    }
}
