using Mosaik;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Testing;

namespace Recipes;

/// <summary>A message of the pipeline. Each source numbers its messages from 1.</summary>
internal sealed record Usage(string Source, long Number, long Amount);

internal sealed record MeterState(long Total, Dictionary<string, long> LastNumbers);

/// <summary>Adds up the usage. The last number of each source is replicated with the total, so a new leader also recognizes a repeat.</summary>
internal sealed class Meter : IStateMachine<Usage, Unit, long>, ISnapshotable<MeterState>
{
    public MeterState State { get; set; } = new(0, []);

    public UniqueId Signature => UniqueId.From("meter v1");

    public void Apply(Usage command, in ApplyContext context)
    {
        if (command.Number <= State.LastNumbers.GetValueOrDefault(command.Source))
            return;
        State.LastNumbers[command.Source] = command.Number;
        State = State with { Total = State.Total + command.Amount };
    }

    public long Query(Unit query) => State.Total;
}

internal static class Pipeline
{
    /// <summary>Runs on every member. Followers stay subscribed, so a new leader can continue immediately.</summary>
    public static async Task ReceiveAsync(Network node, Group<Usage, Unit, long> meter, CancellationToken stop)
    {
        await using var input = node.Streams.Consume<Usage>("usage");
        await using var confirmations = node.Streams.Produce<Usage>("confirmations");
        await foreach (var usage in input.ReadAllAsync(stop))
        {
            if (!meter.IsLeader)
                continue;
            try
            {
                await meter.ExecuteAsync(usage, stop);
                confirmations.TrySend(usage); // only after the commit; a lost confirmation causes a harmless repeat
            }
            catch (GroupOfflineException)
            {
                // The leader has changed. The source repeats the message.
            }
        }
    }

    /// <summary>
    /// Sends one message at a time. If a later message could overtake a lost message, the meter would mistake the lost message for a
    /// repeat. For more throughput, put a batch in each message.
    /// </summary>
    public static async Task SendAsync(Network node, IAsyncEnumerable<long> amounts, TimeProvider time, CancellationToken stop)
    {
        // A restarted source numbers from 1 again, so it needs a new name. A source that reads a durable log uses its offsets instead.
        var (source, number) = (Guid.NewGuid().ToString(), 0L);
        await using var output = node.Streams.Produce<Usage>("usage");
        await using var confirmations = node.Streams.Consume("confirmations", new ConsumerOptions<Usage>
        {
            Criteria = Criteria.Default.WhereEqual((Usage usage) => usage.Source, source),
        });
        await foreach (var amount in amounts.WithCancellation(stop))
        {
            var usage = new Usage(source, ++number, amount);
            do
                await output.WriteAsync(usage, stop);
            while (!await IsConfirmedAsync(usage, confirmations, time));
        }
    }

    private static async Task<bool> IsConfirmedAsync(Usage usage, Consumer<Usage> confirmations, TimeProvider time)
    {
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(1), time);
        try
        {
            return await confirmations.ReadAllAsync(timeout.Token).ContainsAsync(usage, cancellationToken: timeout.Token);
        }
        catch (OperationCanceledException) when (timeout.IsCancellationRequested)
        {
            return false;
        }
    }
}

internal static class PipelineDemo
{
    public static async Task RunAsync(SimulatedWorld world)
    {
        var cluster = await new Cluster<Group<Usage, Unit, long>>(world, node =>
        {
            var meter = node.Groups.Join(GroupKey.FromGroupName("meter"), () => new Meter());
            _ = Pipeline.ReceiveAsync(node, meter, CancellationToken.None); // runs until the replica crashes
            return meter;
        }).StartAsync();

        Network[] sources = [await cluster.StartNodeAsync(), await cluster.StartNodeAsync()];
        for (var crash = 1; crash <= 3; crash++)
        {
            var sending = Task.WhenAll(sources.Select(node => Pipeline.SendAsync(node, AsyncEnumerable.Sequence(1L, 100L, 1L), world.Time, CancellationToken.None)));
            for (var commit = 0; commit < 20; commit++)
                await cluster[0].When.Committed().Advanced();
            await Task.WhenAll(sending, cluster.CrashOldestAsync());
            long total = await cluster[2].QueryAsync(default, Consistency.Strong);
            Check.That(total == crash * 2 * 5050, "Two sources sent 200 messages during a crash, and each message was counted once.");
        }
    }
}
