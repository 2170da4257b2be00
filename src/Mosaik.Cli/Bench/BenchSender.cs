using System.Diagnostics;
using Mosaik.Streams;

namespace Mosaik.Cli.Bench;

/// <summary>
/// Sends benchmark messages as fast as the receiver reads, or on a fixed (open-loop) schedule. A warm-up precedes the measurement.
/// </summary>
internal sealed class BenchSender(Producer<byte[]> producer, int size, int rate)
{
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(1);

    private readonly byte[] _message = new byte[size];
    private long _number;

    /// <summary>Runs the benchmark, and waits until all messages have arrived.</summary>
    /// <returns>The CPU time per measured message, in microseconds.</returns>
    public async Task<double> RunAsync(TimeSpan duration, CancellationToken cancellation)
    {
        await SendAsync(WarmUp, 0, cancellation).ConfigureAwait(false);
        var cpu = Environment.CpuUsage.TotalTime;
        var before = _number;
        await SendAsync(duration, BenchMessage.Measured, cancellation).ConfigureAwait(false);
        var used = Environment.CpuUsage.TotalTime - cpu;
        var sent = _number - before;
        BenchMessage.Write(_message, _number++, Stopwatch.GetTimestamp(), BenchMessage.End);
        await producer.WriteAsync(_message, cancellation).ConfigureAwait(false);
        await producer.FlushAsync(cancellation).ConfigureAwait(false);
        return used.TotalMicroseconds / Math.Max(1, sent);
    }

    private async Task SendAsync(TimeSpan duration, byte phase, CancellationToken cancellation)
    {
        var start = Stopwatch.GetTimestamp();
        var ticksPerMessage = rate > 0 ? (double)Stopwatch.Frequency / rate : 0;
        for (long i = 0; Stopwatch.GetElapsedTime(start) < duration; i++)
        {
            var now = Stopwatch.GetTimestamp();
            if (rate > 0 && start + (long)(i * ticksPerMessage) > now)
            {
                // Messages that become due during this delay are timestamped with the time at which the delay completes, so the delay does
                // not count as latency. Time spent waiting for a slow send does count as latency.
                await Task.Delay(Tick, cancellation).ConfigureAwait(false);
                var end = Stopwatch.GetTimestamp();
                while (start + (long)(i * ticksPerMessage) <= end && Stopwatch.GetElapsedTime(start) < duration)
                {
                    await WriteAsync(end, phase, cancellation).ConfigureAwait(false);
                    i++;
                }

                i--;
                continue;
            }

            await WriteAsync(rate > 0 ? start + (long)(i * ticksPerMessage) : now, phase, cancellation).ConfigureAwait(false);
        }
    }

    private ValueTask WriteAsync(long due, byte phase, CancellationToken cancellation)
    {
        BenchMessage.Write(_message, _number++, due, phase);
        return producer.WriteAsync(_message, cancellation); // safe to reuse: with one subscriber, WriteAsync encodes the buffer before returning
    }
}
