using System.Diagnostics;
using Mosaik.Streams;

namespace Mosaik.Cli.Bench;

/// <summary>Receives one benchmark run, and checks that every message arrives exactly once and in order.</summary>
internal sealed class BenchReceiver(Consumer<byte[]> consumer)
{
    private const int MaxLatencySamples = 20_000_000;

    private readonly List<long> _latencies = [];
    private long _firstReceivedAt;
    private long _lastReceivedAt;
    private long _count;
    private long _bytes;
    private TimeSpan _cpuAtStart;

    public async Task<BenchResult> RunAsync(CancellationToken cancellation)
    {
        long expectedSequence = -1;
        while (await consumer.WaitToReadAsync(cancellation).ConfigureAwait(false))
        {
            while (consumer.TryRead(out var message))
            {
                if (!BenchMessage.TryRead(message, out var sequence, out var timestamp, out var phase))
                    throw new ToolException(
                        $"received a {message.Length}-byte message that is not part of the benchmark");
                if (expectedSequence >= 0 && sequence != expectedSequence)
                    throw new ToolException($"received message {sequence} out of order; expected message {expectedSequence}");
                expectedSequence = sequence + 1;
                if (phase == BenchMessage.EndPhase)
                    return CreateResult();
                if (phase == BenchMessage.MeasurementPhase)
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
        if (_latencies.Count < MaxLatencySamples)
            _latencies.Add(now - timestamp);
    }

    private BenchResult CreateResult()
    {
        if (_count < 2)
            throw new ToolException("too few messages arrived during the measurement; increase --duration or --rate");
        var seconds = Stopwatch.GetElapsedTime(_firstReceivedAt, _lastReceivedAt).TotalSeconds;
        var cpuPerMessage = (Environment.CpuUsage.TotalTime - _cpuAtStart).TotalMicroseconds / _count;
        _latencies.Sort();
        return new BenchResult(
            _count, seconds, (_count - 1) / seconds, _bytes / seconds / 1e6, cpuPerMessage,
            GetLatencyMicroseconds(0.5), GetLatencyMicroseconds(0.99), GetLatencyMicroseconds(1));
    }

    private double GetLatencyMicroseconds(double quantile) =>
        Stopwatch.GetElapsedTime(0, _latencies[(int)(quantile * (_latencies.Count - 1))]).TotalMicroseconds;
}
