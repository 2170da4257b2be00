using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Simulation.Collections.Kinds;
using Mosaik.Testing;

namespace Mosaik.Simulation.Collections;

/// <summary>Issues sequential and concurrent writes through one handle, until the handle closes or the run stops.</summary>
internal sealed class Writer(CollectionsWorld world, CollectionNode node, CollectionReader handle, int openCount)
{
    private const int MaxExtraWrites = 4;
    private const int FillBatchSize = 500;

    /// <summary>No partition, pause or election lasts longer than this.</summary>
    private const double LongestWriteSeconds = 60;

    private readonly SimulationRandom _random = world.RandomOf($"writer/{node.Index}/{openCount}");

    public async Task RunAsync()
    {
        if (node.Index == 0 && openCount == 1)
            await FillAsync();
        while (!world.IsStopping && node.IsRunning)
        {
            var kind = world.AreWritersPaused ? 0 : _random.NextBelow(10);
            if (!world.AreWritersPaused)
                await (kind switch
                {
                    0 => Task.WhenAll(Enumerable.Range(0, 2 + _random.NextBelow(MaxExtraWrites)).Select(_ => DrawAsync())),
                    1 => DrawAndCancelAsync(),
                    _ => DrawAsync(),
                });
            await world.DelayAsync(world.Plan.Pause * _random.NextDouble());
        }
    }

    /// <summary>Makes one write that is larger than what members may buffer.</summary>
    public async Task WriteLargeBatchAsync()
    {
        if (world.Plan.Subject.Fill(handle, 0, FillBatchSize) is { } write)
            await WriteAsync(write);
    }

    private async Task FillAsync()
    {
        try
        {
            await handle.When.Online().WaitAsync();
        }
        catch (NetworkClosedException)
        {
            return;
        }

        for (var at = 0; at < world.Plan.Size && node.IsRunning; at += FillBatchSize)
        {
            if (world.Plan.Subject.Fill(handle, at, Math.Min(FillBatchSize, world.Plan.Size - at)) is { } write)
                await WriteAsync(write);
        }
    }

    private Task DrawAsync(CancellationToken cancellationToken = default) =>
        WriteAsync(world.Plan.Subject.Draw(handle, _random), cancellationToken);

    /// <summary>Cancels the wait for a write. The write may still be applied.</summary>
    private async Task DrawAndCancelAsync()
    {
        using var cancel = new CancellationTokenSource();
        var write = DrawAsync(cancel.Token);
        await world.DelayAsync(TimeSpan.FromMilliseconds(_random.NextBelow(60)));
        cancel.Cancel();
        await write;
    }

    private async Task WriteAsync(Write write, CancellationToken cancellationToken = default)
    {
        world.Ledger.Begin(write);
        try
        {
            var call = write.Submit(cancellationToken).AsTask();
            await world.ExpectAsync(call, LongestWriteSeconds, "progress", $"{write} of n{node.Index}");
            world.Ledger.Done(write, await call, node, handle);
        }
        catch (CollectionOfflineException e)
        {
            write.IsRefused = e.Outcome != OfflineOutcome.Unknown;
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The outcome stays unknown.
        }
        catch (Exception e) when (e is NetworkClosedException or ObjectDisposedException && !node.IsRunning)
        {
            write.IsRefused = e is ObjectDisposedException;
        }
    }
}
