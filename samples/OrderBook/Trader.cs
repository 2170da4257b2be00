using Mosaik;
using Mosaik.Streams;

namespace OrderBook;

/// <summary>Sends random orders, and repeats each order until it sees the execution.</summary>
internal sealed class Trader(Network network, Side side) : Node(network)
{
    public List<Order> Sent { get; } = [];

    public async Task TradeAsync(CancellationToken closing)
    {
        var orders = Network.Streams.Produce<Order>();
        var executions = ConsumeFrom<Execution>("matcher");
        while (!closing.IsCancellationRequested)
        {
            var order = new Order(Name, Sent.Count + 1, side, Price: Random.Shared.Next(98, 103), Quantity: Random.Shared.Next(1, 10));
            Sent.Add(order);
            var patience = TimeSpan.FromMilliseconds(100);
            do
                await orders.WriteAsync(order, Stopping.Token);
            while (!await IsExecutedAsync(order, executions, patience *= 2)); // backs off, so that repeats cannot overload the book
            await Task.Delay(10, Stopping.Token);
        }
    }

    private static async Task<bool> IsExecutedAsync(Order order, Consumer<Execution> executions, TimeSpan patience)
    {
        using var timeout = new CancellationTokenSource(patience);
        try
        {
            return await executions.ReadAllAsync(timeout.Token).AnyAsync(execution => execution.Order == order);
        }
        catch (OperationCanceledException) when (timeout.IsCancellationRequested)
        {
            return false;
        }
    }
}
