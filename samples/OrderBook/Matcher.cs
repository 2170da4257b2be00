using Mosaik;
using Mosaik.Groups;
using Mosaik.Jobs;

namespace OrderBook;

/// <summary>A replica of the book. Every matcher runs the same code, and only the leader acts on it.</summary>
internal sealed class Matcher(Network network) : Node(network)
{
    public WorkQueue<Fill> Fills { get; } = network.Jobs.WorkQueue<Fill>("fills"); // must be open before the book is joined

    public Group<Order, Unit, Totals, Execution> Book { get; } = network.Groups.Join(
        GroupKey.FromSecret("the matchers' secret"), () => new Book(),
        new GroupOptions { WatchCapacity = 1000, VoterReplacementDelay = TimeSpan.FromSeconds(2) });

    public async Task SubmitOrdersAsync()
    {
        await foreach (var order in ConsumeFrom<Order>("trader").ReadAllAsync(Stopping.Token))
        {
            try
            {
                if (Book.IsLeader)
                    await Book.ExecuteAsync(order, Stopping.Token);
            }
            catch (GroupOfflineException)
            {
                // The leader has changed. The trader repeats the order.
            }
        }
    }

    public async Task PublishExecutionsAsync()
    {
        var executions = Network.Streams.Produce<Execution>();
        await foreach (var change in Book.WatchAsync(cancellationToken: Stopping.Token))
        {
            if (Book.IsLeader && !change.IsGap)
                await executions.WriteAsync(change.Reply, Stopping.Token);
        }
    }
}
