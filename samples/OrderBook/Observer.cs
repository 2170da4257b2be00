using System.Collections.Concurrent;
using Mosaik;

namespace OrderBook;

/// <summary>Records the fills of each order once, and confirms the order to its trader.</summary>
internal sealed class Observer(Network network) : Node(network)
{
    public ConcurrentQueue<Fill> Fills { get; } = [];

    public async Task ObserveAsync()
    {
        var confirmations = Network.Streams.Produce<Confirmation>();
        Dictionary<string, int> lastNumbers = [];
        await foreach (var (order, fills) in ConsumeFrom<Execution>("matcher").ReadAllAsync(Stopping.Token))
        {
            if (order.Number > lastNumbers.GetValueOrDefault(order.Trader))
            {
                lastNumbers[order.Trader] = order.Number;
                Array.ForEach(fills, Fills.Enqueue);
            }

            await confirmations.WriteAsync(new Confirmation(order), Stopping.Token);
        }
    }
}
