using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Primitives;

namespace OrderBook;

public sealed record BookState(List<Order> Resting, Dictionary<string, Execution> LastByTrader, int Orders, int Fills);

/// <summary>The state machine. Its type arguments are the command, the query, the query's result and the command's reply.</summary>
public sealed class Book : IStateMachine<Order, Unit, Totals, Execution>, ISnapshotable<BookState>, IJobPublisher
{
    public BookState State { get; set; } = new([], [], Orders: 0, Fills: 0); // the library takes snapshots of this property

    public UniqueId Signature => UniqueId.From("order book v1");

    public IEnumerable<string> WorkQueues => ["fills"];

    public Totals Query(Unit query) => new(State.Orders, State.Fills, State.Resting.Sum(order => order.Quantity));

    public Execution Apply(Order command, in ApplyContext context)
    {
        // A repeated order is not executed again. It gets the trader's latest result, which may have been lost on its way.
        if (State.LastByTrader.TryGetValue(command.Trader, out var last) && command.Number <= last.Order.Number)
            return last;
        var fills = Match(command);
        foreach (var fill in fills)
            context.Enqueue("fills", fill, new() { Key = "book" }); // jobs with one key run in order
        State = State with { Orders = State.Orders + 1, Fills = State.Fills + fills.Length };
        return State.LastByTrader[command.Trader] = new Execution(command, fills);
    }

    // An order trades at the best price first, and with the oldest order at that price.
    private Fill[] Match(Order order)
    {
        List<Fill> fills = [];
        var offers = State.Resting.Where(other => other.Side != order.Side);
        foreach (var other in offers.OrderBy(other => other.Side == Side.Ask ? other.Price : -other.Price).ToList())
        {
            var (bid, ask) = order.Side == Side.Bid ? (order, other) : (other, order);
            if (order.Quantity <= 0 || bid.Price < ask.Price)
                break;
            var quantity = Math.Min(bid.Quantity, ask.Quantity);
            fills.Add(new Fill(State.Fills + fills.Count + 1, bid.Trader, ask.Trader, other.Price, quantity));
            order = order with { Quantity = order.Quantity - quantity };
            State.Resting[State.Resting.IndexOf(other)] = other with { Quantity = other.Quantity - quantity };
        }

        State.Resting.Add(order);
        State.Resting.RemoveAll(resting => resting.Quantity <= 0);
        return [.. fills];
    }
}
