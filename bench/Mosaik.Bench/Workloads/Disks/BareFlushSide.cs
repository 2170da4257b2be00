using System.Diagnostics;
using Mosaik.Bench.Contracts;
using Mosaik.FileSystem.Driver;

namespace Mosaik.Bench.Workloads.Disks;

/// <summary>The baseline of benchmark D2: writes and flushes (fsync) one block at a time in a preallocated file.</summary>
internal sealed class BareFlushSide : IWorkloadSide
{
    private const int Block = 4096, Blocks = 4096;

    public string Name => "bare-disk";

    public bool IsEncrypted => false;

    public ValueTask StartAsync(RunPlan plan) => ValueTask.CompletedTask;

    public ValueTask<Sample> RunAsync(RunPlan plan)
    {
        using var folder = new DiskFolder();
        using var file = new SystemDisk(folder.Path).CreateFile("blocks");
        var block = new byte[Block];
        for (var i = 0; i < Blocks; i++)
            file.Write((long)i * Block, block);
        file.Flush();
        new Random(1).NextBytes(block);
        var (start, count) = (Stopwatch.GetTimestamp(), 0L);
        while (Stopwatch.GetElapsedTime(start) < plan.Window)
        {
            file.Write(count++ % Blocks * Block, block);
            file.Flush();
        }

        var time = Stopwatch.GetElapsedTime(start);
        return ValueTask.FromResult(new Sample(time.TotalMicroseconds / count, "us", IsHigherBetter: false, count, time.TotalSeconds));
    }

    public ValueTask StopAsync() => ValueTask.CompletedTask;
}
