using System.Diagnostics;

namespace Mosaik.Bench.Contracts.Messaging;

/// <summary>
/// The sending node of a messaging benchmark. Each producer sends either as fast as backpressure allows or at a fixed rate (open loop).
/// </summary>
public abstract class MessageProducers : INodeRole
{
    private readonly RateWindow _window = new();
    private readonly List<Task> _loops = [];
    private volatile bool _stopped;

    protected MessagePlan Plan { get; private set; } = MessagePlan.Parse("");

    protected bool IsStopped => _stopped;

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        ArgumentNullException.ThrowIfNull(start);
        Plan = MessagePlan.Parse(start.Variant);
        var ready = await OpenAsync(start);
        for (var i = 0; i < Plan.Producers; i++)
        {
            var producer = i;
            _loops.Add(Task.Factory.StartNew(
                () => Plan.Rate > 0 ? SendAtFixedRate(producer) : SendAllAsync(producer),
                CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default).Unwrap());
        }

        return ready;
    }

    public virtual async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        ArgumentNullException.ThrowIfNull(measure);
        var measured = await _window.MeasureAsync(measure);
        // Rethrow any producer's failure, because it invalidates the measured rate.
        foreach (var loop in _loops.Where(static l => l.IsFaulted))
            await loop;
        return measured;
    }

    public async ValueTask DisposeAsync()
    {
        _stopped = true;
        await CloseAsync();
        try
        {
            await Task.WhenAll(_loops).WaitAsync(TimeSpan.FromSeconds(3));
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            // Expected: closing the connection fails the sends in flight.
        }

        GC.SuppressFinalize(this);
    }

    /// <summary>Connects.</summary>
    protected abstract Task<NodeReady> OpenAsync(NodeStart start);

    /// <summary>Sends a message; completes when the next one may be sent. The message may then be changed.</summary>
    protected abstract ValueTask SendAsync(int producer, byte[] message);

    /// <summary>Disconnects. Sends in flight may fail.</summary>
    protected abstract ValueTask CloseAsync();

    /// <summary>Allocates a message whose encoded size is <paramref name="size"/> bytes.</summary>
    protected virtual byte[] NewMessage(int size) => new byte[size];

    private async Task SendAllAsync(int producer)
    {
        var message = NewMessage(Plan.Size);
        for (long number = 0; !_stopped; number++)
        {
            BenchMessageHeader.Write(message, producer, number, 0);
            await SendAsync(producer, message);
        }
    }

    private Task SendAtFixedRate(int producer)
    {
        PreciseSleep.Prepare();
        var message = NewMessage(Plan.Size);
        var period = (double)Stopwatch.Frequency / Plan.Rate;
        var start = Stopwatch.GetTimestamp();
        for (long number = 0; !_stopped;)
        {
            var due = start + (long)(number * period);
            if (Stopwatch.GetTimestamp() < due)
            {
                PreciseSleep.Until(due);
                continue;
            }

            BenchMessageHeader.Write(message, producer, number++, due);
            var sending = SendAsync(producer, message);
            if (!sending.IsCompletedSuccessfully)
                sending.AsTask().GetAwaiter().GetResult();
        }

        return Task.CompletedTask;
    }
}
