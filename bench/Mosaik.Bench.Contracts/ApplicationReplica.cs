using System.Diagnostics;
using System.Security.Cryptography;

namespace Mosaik.Bench.Contracts;

/// <summary>One of the three application processes of benchmark P1. The callers run only during a measurement.</summary>
public abstract class ApplicationReplica : INodeRole
{
    protected const int TableCount = 16;

    private const int KeyCount = 16_000, CallersPerReplica = 16;

    private static readonly string Text = Convert.ToBase64String(RandomNumberGenerator.GetBytes(720));

    /// <summary>Whether this process runs the caller of the variant that has only one.</summary>
    protected abstract bool IsLeader { get; }

    public abstract Task<NodeReady> StartAsync(NodeStart start);

    public abstract ValueTask DisposeAsync();

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        ArgumentNullException.ThrowIfNull(measure);
        var parts = measure.Variant.Split(',');
        Func<Task> call = parts[0] switch
        {
            "write" => () => WriteAsync(0, new Row(Random.Shared.Next(KeyCount), Text)),
            "write-16-tables" => () => WriteAsync(Random.Shared.Next(TableCount), new Row(Random.Shared.Next(KeyCount / TableCount), Text)),
            "read" => () => ReadAsync(Random.Shared.Next(KeyCount)),
            "hot-row" => IncrementAsync,
            _ => throw new ArgumentOutOfRangeException(nameof(measure), measure.Variant, "unknown variant"),
        };
        var callers = parts[1] switch { "callers=1" => IsLeader ? 1 : 0, "callers=3" => 1, _ => CallersPerReplica };
        var (latencies, window) = (new Latencies(), TimeSpan.FromSeconds(measure.WindowSeconds));
        var (meter, watch) = (new ResourceMeter(), Stopwatch.StartNew());
        await Task.WhenAll(Enumerable.Range(0, callers).Select(_ => Task.Run(async () =>
        {
            while (watch.Elapsed < window)
            {
                var start = Stopwatch.GetTimestamp();
                await call();
                latencies.Record(start);
            }
        })).Append(Task.Delay(window)));
        var (seconds, summary) = (watch.Elapsed.TotalSeconds, latencies.Summary());
        return new MeasureResult(summary.Samples, seconds, meter.Stop(), summary);
    }

    protected abstract Task WriteAsync(int table, Row row);

    /// <summary>Reads and deserializes a row of the first table, with linearizable consistency.</summary>
    protected abstract Task<Row?> ReadAsync(int key);

    protected abstract Task IncrementAsync();

    /// <summary>A value of about 1 KB as JSON.</summary>
    protected sealed record Row(int Key, string Text);
}
