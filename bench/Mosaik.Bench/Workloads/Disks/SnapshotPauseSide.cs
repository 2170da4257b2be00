using System.Diagnostics;
using System.Net;
using System.Runtime;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Workloads.Collections;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Storage.Protocol;

namespace Mosaik.Bench.Workloads.Disks;

/// <summary>Benchmark D5: a single voter fills a map, and then overwrites batches of entries until it has saved a snapshot of the full map.</summary>
internal sealed class SnapshotPauseSide(int entries) : IWorkloadSide
{
    private const int Batch = 500, ValueBytes = 100;

    // The files of older snapshots are deleted after the new one is complete.
    private const int WritesAfterwards = 200;

    private readonly GCLatencyMode _previousMode = GCSettings.LatencyMode;

    public string Name => "mosaik";

    public bool IsEncrypted => false;

    public ValueTask StartAsync(RunPlan plan)
    {
        GCSettings.LatencyMode = GCLatencyMode.SustainedLowLatency; // as docs/operations/sizing.md recommends for large states
        return ValueTask.CompletedTask;
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        using var folder = new DiskFolder();
        await using var network = await OpenNode.StartAsync(
            "bench", new NetworkOptions { DataDirectory = folder.Path, BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] });
        var map = network.Collections.Map<ulong, byte[]>("bench", new CollectionOptions { Safety = Safety.Majority(1) });
        await StoredMapNode.FillAsync(map, entries);
        var temporary = Path.Combine(Directory.GetDirectories(folder.Path, $"{map.SharedInstance.Group.Id}", SearchOption.AllDirectories)[0], SnapshotWriter.TempFileName);
        var (value, written) = (new byte[ValueBytes], 0);

        await WriteWhileAsync(() => File.Exists(temporary)); // this snapshot was started before the map was full
        var before = await WriteWhileAsync(() => !File.Exists(temporary));
        var (meter, start, first, left) = (new ResourceMeter(), Stopwatch.GetTimestamp(), written, WritesAfterwards);
        var during = await WriteWhileAsync(() => File.Exists(temporary) || left-- > 0);
        return new Sample(during.Longest, "ms", IsHigherBetter: false, written - first, Stopwatch.GetElapsedTime(start).TotalSeconds)
        {
            Resources = meter.Stop(),
            Details = new Dictionary<string, double>(StringComparer.Ordinal)
            {
                ["gcMsOfLongest"] = during.GcPause,
                ["lastBlockingGcMs"] = GC.GetGCMemoryInfo(GCKind.FullBlocking).PauseDurations[0].TotalMilliseconds,
                ["longestMsBefore"] = before.Longest,
                ["gcMsOfLongestBefore"] = before.GcPause,
            },
        };

        async Task<(double Longest, double GcPause)> WriteWhileAsync(Func<bool> condition)
        {
            var worst = (Longest: 0.0, GcPause: 0.0);
            for (; condition(); written += Batch)
            {
                var (began, paused) = (Stopwatch.GetTimestamp(), GC.GetTotalPauseDuration());
                await map.SetManyAsync(Enumerable.Range(written, Batch).Select(i => KeyValuePair.Create(Keys.At((ulong)(i % entries)), value)));
                if (Stopwatch.GetElapsedTime(began).TotalMilliseconds is var time && time > worst.Longest)
                    worst = (time, (GC.GetTotalPauseDuration() - paused).TotalMilliseconds);
            }

            return worst;
        }
    }

    public ValueTask StopAsync()
    {
        GCSettings.LatencyMode = _previousMode;
        return ValueTask.CompletedTask;
    }
}
