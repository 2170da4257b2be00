using System.Threading.Channels;
using Mosaik.Streams;
using Mosaik.Testing;

namespace Mosaik.Simulation.Streams;

/// <summary>Exercises every send API on one handle, until the handle closes or the simulation stops.</summary>
internal sealed class Sender(StreamsWorld world, ProducerNode owner, Producer<Datum> producer, int generation, int handle)
{
    public const int MaxConcurrentWrites = 6;

    private static readonly TimeSpan QuietPhasePause = TimeSpan.FromMilliseconds(300);

    private readonly SimulationRandom _random = world.RandomOf($"sender/{owner.Index}/{generation}/{handle}");
    private int _attempts;
    private int _pendingWrites;

    public async Task RunAsync()
    {
        try
        {
            while (!world.IsStopping)
            {
                await StepAsync(_random.NextBelow(10));
                var pause = world.IsQuiet ? QuietPhasePause : world.Plan.Pause;
                await world.DelayAsync(pause * _random.NextDouble());
            }
        }
        catch (ChannelClosedException)
        {
            if (producer.IsOnline)
                world.Fail("ST-6", $"p{owner.Index}.{generation}/h{handle} refuses as closed and is online");
        }
    }

    /// <summary>Writes a datum and waits until it is accepted.</summary>
    public Task WriteOneAsync(CancellationToken cancellationToken = default) => WriteAsync(Next(), cancellationToken);

    /// <summary>Writes a datum on one topic.</summary>
    public Task WriteOneAsync(int topic) => WriteAsync(Next() with { Topic = topic }, default);

    /// <summary>Sends a burst that is small enough to be accepted immediately and delivered within the drain timeout.</summary>
    public void SendFinalBurst() => TryMany(Math.Min(MaxConcurrentWrites, world.Plan.BufferSize), small: true);

    private async Task WriteAsync(Datum datum, CancellationToken cancellationToken)
    {
        _pendingWrites++;
        owner.PendingWrites++;
        try
        {
            await producer.WriteAsync(datum, cancellationToken);
            owner.OnAccepted(datum);
        }
        finally
        {
            _pendingWrites--;
            owner.PendingWrites--;
        }
    }

    private Task StepAsync(int kind) => kind switch
    {
        < 5 => WriteOneAsync(),
        5 => TryManyAsync(),
        6 => WriteManyAsync(1 + _random.NextBelow(MaxConcurrentWrites)),
        7 => WriteAndCancelAsync(),
        8 => WaitAndTryAsync(),
        _ => world.DelayAsync(TimeSpan.FromMilliseconds(_random.NextBelow(1500))),
    };

    private Task TryManyAsync()
    {
        TryMany(1 + _random.NextBelow(MaxConcurrentWrites));
        return Task.CompletedTask;
    }

    private void TryMany(int count, bool small = false)
    {
        for (var i = 0; i < count; i++)
            Try(small);
    }

    private void Try(bool small = false)
    {
        var datum = small ? Next() with { Padding = 0 } : Next();
        var isOnline = producer.IsOnline;
        var connected = producer.Consumers.Count(static c => c.IsConnected);
        if (isOnline && connected < world.Plan.MinimumOnline)
            world.Fail("ST-6", $"p{owner.Index} is online with {connected} consumers");
        var result = producer.TrySend(datum);
        if (isOnline != (result is SendResult.Accepted or SendResult.Full)
            || (result == SendResult.Accepted && _pendingWrites > 0))
        {
            world.Fail(
                "ST-6", $"TrySend of p{owner.Index}: {result}, online before: {isOnline}, "
                + $"own writes under way: {_pendingWrites}");
        }

        if (result == SendResult.Accepted)
            owner.OnAccepted(datum);
        else if (result == SendResult.Closed)
            throw new ChannelClosedException();
    }

    private async Task WriteManyAsync(int count)
    {
        var writes = new List<Task>();
        for (var i = 0; i < count; i++)
            writes.Add(WriteOneAsync());
        await Task.WhenAll(writes);
    }

    /// <summary>Starts a write and cancels it after a random delay.</summary>
    private async Task WriteAndCancelAsync()
    {
        using var cancel = new CancellationTokenSource();
        var write = WriteOneAsync(cancel.Token);
        await world.DelayAsync(TimeSpan.FromMilliseconds(_random.NextBelow(400)));
        cancel.Cancel();
        try
        {
            await write;
        }
        catch (OperationCanceledException)
        {
            // The next message reuses this number. If the canceled message arrived anyway, its Attempt field would reveal that.
        }
    }

    private async Task WaitAndTryAsync()
    {
        if (await producer.WaitToWriteAsync())
            Try();
    }

    private Datum Next() => new(
        owner.Index, generation, handle, world.Ledger.AcceptedOf(owner.Index, generation, handle) + _pendingWrites, _attempts++,
        _random.NextBelow(Datum.Topics), _random.NextBelow(world.Plan.MaxPadding + 1));
}
