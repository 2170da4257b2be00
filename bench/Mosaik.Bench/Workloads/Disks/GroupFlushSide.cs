using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Workloads.Groups;

namespace Mosaik.Bench.Workloads.Disks;

/// <summary>Benchmark D2: a single-member group executes one command at a time, and the flush duration is read from its metrics.</summary>
internal sealed class GroupFlushSide : IWorkloadSide
{
    private const string Flushes = "mosaik.groups.disk.flushes", Time = "mosaik.groups.disk.flush.time";

    private BenchGroup? _member;

    public string Name => "mosaik";

    public bool IsEncrypted => false;

    public async ValueTask StartAsync(RunPlan plan)
    {
        var localEndPoint = IPEndPoint.Parse(ClusterSide.FreeAddresses(1)[0]);
        _member = await BenchGroup.StartAsync(localEndPoint, [localEndPoint], ConsensusPlan.Parse("n=1,disk"));
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        await ExecuteAsync(plan.WarmUp);
        long flushes = 0, microseconds = 0;
        using var listener = new MeterListener
        {
            InstrumentPublished = static (instrument, listener) =>
            {
                if (instrument.Name is Flushes or Time)
                    listener.EnableMeasurementEvents(instrument);
            },
        };
        listener.SetMeasurementEventCallback<long>(
            (instrument, value, _, _) => Interlocked.Add(ref instrument.Name == Flushes ? ref flushes : ref microseconds, value));
        listener.Start();
        var (commands, time) = await ExecuteAsync(plan.Window);
        if (flushes == 0)
            throw new InvalidDataException("no flush was counted");
        return new Sample((double)microseconds / flushes, "us", IsHigherBetter: false, flushes, time.TotalSeconds)
        {
            Details = new Dictionary<string, double>(StringComparer.Ordinal)
            {
                ["usPerCommand"] = time.TotalMicroseconds / commands,
                ["flushesPerCommand"] = (double)flushes / commands,
            },
        };
    }

    public ValueTask StopAsync() => _member?.DisposeAsync() ?? ValueTask.CompletedTask;

    private async Task<(long Commands, TimeSpan Time)> ExecuteAsync(TimeSpan duration)
    {
        var (command, start, count) = (new byte[63], Stopwatch.GetTimestamp(), 0L); // 64 bytes with the length prefix
        for (; Stopwatch.GetElapsedTime(start) < duration; count++)
            await _member!.Group.ExecuteAsync(command); // set by StartAsync
        return (count, Stopwatch.GetElapsedTime(start));
    }
}
