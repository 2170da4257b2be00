using System.Diagnostics;
using Mosaik.Streams;

namespace Mosaik.Cli.Bench;

/// <summary>
/// Sends benchmark messages on a fixed (open-loop) schedule, or as fast as the receiver reads if the rate is 0. A warm-up (phase 0)
/// precedes the measurement.
/// </summary>
internal sealed class BenchSender(Producer<byte[]> producer, int messageBytes, int messagesPerSecond)
{
    private static readonly TimeSpan WarmUpDuration = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PacingInterval = TimeSpan.FromMilliseconds(1);

    private readonly byte[] _message = new byte[messageBytes];
    private long _nextSequence;

    /// <summary>Runs the benchmark, and waits until all messages have arrived.</summary>
    /// <returns>The CPU time per measured message, in microseconds.</returns>
    public async Task<double> RunAsync(TimeSpan duration, CancellationToken cancellation)
    {
        await SendAsync(WarmUpDuration, phase: 0, cancellation).ConfigureAwait(false);
        var cpuAtStart = Environment.CpuUsage.TotalTime;
        var firstSequence = _nextSequence;
        await SendAsync(duration, BenchMessage.MeasurementPhase, cancellation).ConfigureAwait(false);
        var cpuTime = Environment.CpuUsage.TotalTime - cpuAtStart;
        var sentCount = _nextSequence - firstSequence;
        BenchMessage.Write(_message, _nextSequence++, Stopwatch.GetTimestamp(), BenchMessage.EndPhase);
        await producer.WriteAsync(_message, cancellation).ConfigureAwait(false);
        await producer.FlushAsync(cancellation).ConfigureAwait(false);
        return cpuTime.TotalMicroseconds / Math.Max(1, sentCount);
    }

    private async Task SendAsync(TimeSpan duration, byte phase, CancellationToken cancellation)
    {
        var startedAt = Stopwatch.GetTimestamp();
        var ticksPerMessage = messagesPerSecond > 0 ? (double)Stopwatch.Frequency / messagesPerSecond : 0;
        var sentCount = 0L;
        long NextDueAt() => startedAt + (long)(sentCount * ticksPerMessage);
        while (Stopwatch.GetElapsedTime(startedAt) < duration)
        {
            var now = Stopwatch.GetTimestamp();
            var dueAt = messagesPerSecond > 0 ? NextDueAt() : now;
            if (dueAt <= now)
            {
                await WriteAsync(dueAt, phase, cancellation).ConfigureAwait(false);
                sentCount++;
                continue;
            }

            // Messages that become due during this delay are timestamped with the time at which the delay completes, so the delay does
            // not count as latency. Time spent waiting for a slow send does count as latency.
            await Task.Delay(PacingInterval, cancellation).ConfigureAwait(false);
            var resumedAt = Stopwatch.GetTimestamp();
            for (; NextDueAt() <= resumedAt && Stopwatch.GetElapsedTime(startedAt) < duration; sentCount++)
                await WriteAsync(resumedAt, phase, cancellation).ConfigureAwait(false);
        }
    }

    private ValueTask WriteAsync(long scheduledAt, byte phase, CancellationToken cancellation)
    {
        BenchMessage.Write(_message, _nextSequence++, scheduledAt, phase);
        return producer.WriteAsync(_message, cancellation); // safe to reuse: with one subscriber, WriteAsync encodes the buffer before returning
    }
}
