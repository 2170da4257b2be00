using System.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Bench.Overload;

/// <summary>Makes one call, and returns whether it did useful work. The number selects the replica and the key.</summary>
internal delegate ValueTask<bool> Operation(int number);

/// <summary>Successful calls per second, and per second of the CPU time of all replicas and callers.</summary>
internal sealed record Rate(double PerSecond, double PerCpuSecond)
{
    public static Rate Median(List<Rate> rates) => new(
        rates.Select(static rate => rate.PerSecond).Order().ElementAt(rates.Count / 2),
        rates.Select(static rate => rate.PerCpuSecond).Order().ElementAt(rates.Count / 2));
}

/// <summary>Offers a multiple of a workload's capacity.</summary>
internal abstract class Load
{
    protected static readonly TimeSpan Window = TimeSpan.FromSeconds(1);

    private long _served;

    public abstract Task<Rate> RunAsync(Operation call, int factor);

    protected async Task<Rate> MeasureAsync(Func<Task> run)
    {
        var (before, cpu, clock) = (Volatile.Read(ref _served), Environment.CpuUsage.TotalTime, Stopwatch.StartNew());
        await run();
        var served = Volatile.Read(ref _served) - before;
        return new Rate(served / clock.Elapsed.TotalSeconds, served / (Environment.CpuUsage.TotalTime - cpu).TotalSeconds);
    }

    /// <summary>Calls once, and then again until the token is canceled.</summary>
    protected async Task CallAsync(Operation call, int number, CancellationToken stop)
    {
        do
        {
            try
            {
                if (await call(number))
                    Interlocked.Increment(ref _served);
            }
            catch (MosaikException error) when (error.IsTransient)
            {
                // A refusal is a valid response to overload, but it is not useful work.
            }
        }
        while (!stop.IsCancellationRequested);
    }
}

/// <summary>An open loop: calls arrive at a fixed rate, whether or not earlier ones have completed.</summary>
internal sealed class Arrivals(int capacityPerSecond) : Load
{
    public override async Task<Rate> RunAsync(Operation call, int factor)
    {
        var (calls, clock) = (new List<Task>(), Stopwatch.StartNew());

        // The measurement starts when the queues are full and waiters are timing out.
        await OfferAsync(Window / 2);
        var rate = await MeasureAsync(() => OfferAsync(clock.Elapsed + Window));
        await Task.WhenAll(calls);
        return rate;

        async Task OfferAsync(TimeSpan end)
        {
            for (var now = clock.Elapsed; now < end; now = clock.Elapsed)
            {
                while (calls.Count < now.TotalSeconds * capacityPerSecond * factor)
                    calls.Add(CallAsync(call, calls.Count, new CancellationToken(canceled: true)));
                await Task.Delay(1);
            }
        }
    }
}

/// <summary>A closed loop, for workloads that only the CPU limits: the same CPU cannot start 100 times the calls that it can complete.</summary>
internal sealed class Callers(int count) : Load
{
    /// <summary>The measurement lasts until the last call has completed, because calls complete in large batches.</summary>
    public override Task<Rate> RunAsync(Operation call, int factor) => MeasureAsync(async () =>
    {
        using var stop = new CancellationTokenSource(Window);
        await Task.WhenAll(Enumerable.Range(0, count * factor).Select(number => CallAsync(call, number, stop.Token)));
    });
}
