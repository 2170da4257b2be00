using System.Collections.Concurrent;
using Mosaik;

namespace OrderBook;

/// <summary>Settles each fill once, in the order of the book.</summary>
internal sealed class Clearing(Network network) : Node(network)
{
    private long _lastJob;

    public ConcurrentQueue<Fill> Settled { get; } = [];

    public Task SettleAsync() => Network.Jobs.WorkQueue<Fill>("fills").ProcessAsync((job, _) =>
    {
        // Each fill is one job, but a handler can run again. With a database, TransactOnceAsync makes this check.
        if (job.Number != _lastJob)
            Settled.Enqueue(job.Value);
        _lastJob = job.Number;
        return Task.CompletedTask;
    }, cancellationToken: Stopping.Token);
}
