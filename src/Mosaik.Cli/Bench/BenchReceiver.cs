using System.Diagnostics;
using Mosaik.Streams;

namespace Mosaik.Cli.Bench;

/// <summary>Receives one benchmark run, and checks that every message arrives exactly once and in order.</summary>
internal sealed class BenchReceiver(Consumer<byte[]> consumer)
{
    private const int MaxLatencies = 20_000_000;

    private readonly List<long> _latencies = [];
    private long _firstReceivedAt;
    private long _lastReceivedAt;
    private long _count;
    private long _bytes;
    private TimeSpan _cpuAtStart;

    public async Task<BenchResult> RunAsync(CancellationToken cancellation)
    {
        long next = -1;
        while (await consumer.WaitToReadAsync(cancellation).ConfigureAwait(false))
        {
            while (consumer.TryRead(out var message))
            {
                if (!BenchMessage.TryRead(message, out var number, out var timestamp, out var phase))
                    throw new ToolException(
                        $"received a {message.Length}-byte message that is not part of the benchmark");
                if (next >= 0 && number != next)
                    throw new ToolException($"received message {number} out of order; expected message {next}");
                next = number + 1;
                if (phase == BenchMessage.End)
                    return Result();
                if (phase == BenchMessage.Measured)
                    Record(message.Length, timestamp);
            }
        }

        throw new ToolException("the sender disconnected before the benchmark finished");
    }

    private void Record(int length, long timestamp)
    {
        var now = Stopwatch.GetTimestamp();
        if (_count == 0)
            (_firstReceivedAt, _cpuAtStart) = (now, Environment.CpuUsage.TotalTime);
        _lastReceivedAt = now;
        _count++;
        _bytes += length;
        if (_latencies.Count < MaxLatencies)
            _latencies.Add(now - timestamp);
    }

    private BenchResult Result()
    {
        if (_count < 2)
            throw new ToolException("too few messages arrived during the measurement; increase --duration or --rate");
        var seconds = Stopwatch.GetElapsedTime(_firstReceivedAt, _lastReceivedAt).TotalSeconds;
        var cpu = (Environment.CpuUsage.TotalTime - _cpuAtStart).TotalMicroseconds / _count;
        _latencies.Sort();
        return new BenchResult(
            _count, seconds, (_count - 1) / seconds, _bytes / seconds / 1e6, cpu, LatencyMicroseconds(0.5), LatencyMicroseconds(0.99), LatencyMicroseconds(1));
    }

    private double LatencyMicroseconds(double quantile) =>
        Stopwatch.GetElapsedTime(0, _latencies[(int)(quantile * (_latencies.Count - 1))]).TotalMicroseconds;
}
