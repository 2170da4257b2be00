using System.Diagnostics;

namespace Mosaik.Bench.Contracts.Messaging;

/// <summary>
/// The receiving node of a messaging benchmark. It counts messages and detects loss and reordering. At a fixed rate, it also records each
/// message's latency from its scheduled send time.
/// </summary>
public abstract class MessageConsumers : INodeRole
{
    private const int CountEvery = 64;

    private readonly RateWindow _window = new();
    private readonly Latencies _latencies = new();
    private long[][] _next = [];
    private long[] _pending = [];
    private long[] _pausedUntil = [];
    private long _lost;

    /// <summary>Whether message loss leaves the round valid, because the transport is unreliable and only its latency is of interest.</summary>
    protected virtual bool AllowsLoss => false;

    protected MessagePlan Plan { get; private set; } = MessagePlan.Parse("");

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        ArgumentNullException.ThrowIfNull(start);
        Plan = MessagePlan.Parse(start.Variant);
        _next = [.. Enumerable.Range(0, Plan.Consumers).Select(_ => new long[Plan.Producers])];
        _pending = new long[Plan.Consumers];
        _pausedUntil = new long[Plan.Consumers];
        return await OpenAsync(start);
    }

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        ArgumentNullException.ThrowIfNull(measure);
        if (Plan.PausesFirstConsumer)
            Volatile.Write(ref _pausedUntil[0], Stopwatch.GetTimestamp() + (long)(MessagePlan.PauseDuration.TotalSeconds * Stopwatch.Frequency));
        var broker = BrokerCpuSeconds();
        var lost = Interlocked.Read(ref _lost);
        var measured = await _window.MeasureAsync(measure, Plan.Rate > 0 ? _latencies.Summary : null, _latencies.Reset);
        var resources = measured.Resources with
        {
            CpuSeconds = measured.Resources.CpuSeconds + BrokerCpuSeconds() - broker,
        };
        return measured with { Resources = resources, Lost = Interlocked.Read(ref _lost) - lost };
    }

    public abstract ValueTask DisposeAsync();

    /// <summary>Connects, subscribes and starts to receive.</summary>
    protected abstract Task<NodeReady> OpenAsync(NodeStart start);

    /// <summary>Returns the CPU time that the broker, if any, has used so far.</summary>
    protected virtual double BrokerCpuSeconds() => 0;

    /// <summary>Records a received message. Calls for the same consumer must not overlap.</summary>
    protected void OnMessage(int consumer, ReadOnlySpan<byte> message)
    {
        var (producer, number, scheduled) = BenchMessageHeader.Read(message);
        var next = _next[consumer][producer];
        if (number != next && next != 0 && !AllowsLoss && !(consumer == 0 && Plan.ExcludesFirstConsumer))
            Interlocked.Add(ref _lost, Math.Abs(number - next));
        _next[consumer][producer] = number + 1;
        if (Plan.Rate > 0)
            _latencies.Record(scheduled);
        _pending[consumer] += Plan.CountsBytes ? message.Length : 1;
        if (Plan.Rate > 0 || _pending[consumer] >= CountEvery)
            Flush(consumer);
    }

    /// <summary>Adds the consumer's pending count to the total. Call it at the end of each batch.</summary>
    protected void Flush(int consumer)
    {
        var pending = _pending[consumer];
        _pending[consumer] = 0;
        if (pending > 0 && !(consumer == 0 && Plan.ExcludesFirstConsumer))
            _window.Add(pending);
    }

    /// <summary>Returns how much longer the consumer must pause reading.</summary>
    protected TimeSpan RemainingPause(int consumer)
    {
        var until = Volatile.Read(ref _pausedUntil[consumer]);
        return until == 0 ? TimeSpan.Zero : TimeSpan.FromSeconds((double)(until - Stopwatch.GetTimestamp()) / Stopwatch.Frequency);
    }
}
