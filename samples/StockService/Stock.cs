using Mosaik.Groups;
using Mosaik.Primitives;
using PolyType;

namespace StockService;

/// <summary>A command that changes the stock. Each order has a unique id, so retries are idempotent.</summary>
[GenerateShape]
[DerivedTypeShape(typeof(Deliver), Tag = 0)]
[DerivedTypeShape(typeof(Reserve), Tag = 1)]
public abstract partial record Order(Guid Id, string Item, int Count)
{
    public sealed record Deliver(Guid Id, string Item, int Count) : Order(Id, Item, Count);

    public sealed record Reserve(Guid Id, string Item, int Count) : Order(Id, Item, Count);
}

/// <summary>The result of an order.</summary>
/// <param name="IsAccepted">False if the stock is insufficient.</param>
/// <param name="Left">The remaining stock of the item.</param>
public sealed record Receipt(bool IsAccepted, int Left);

/// <summary>A low-stock notification, to which a purchasing service can subscribe.</summary>
[GenerateShape]
public partial record LowStock(string Item, int Left);

/// <summary>The stock of each item, and the receipt of each order. The library saves both in snapshots.</summary>
public sealed record Inventory(Dictionary<string, int> Items, Dictionary<Guid, Receipt> Receipts);

/// <summary>The state machine. Every replica applies the same orders in the same order.</summary>
public sealed class Stock : IStateMachine<Order, string, int, Receipt>, ISnapshotable<Inventory>
{
    public Inventory State { get; set; } = new([], []);

    public UniqueId Signature => UniqueId.From("stock service v1");

    public Receipt Apply(Order order, in ApplyContext context)
    {
        if (State.Receipts.TryGetValue(order.Id, out var receipt))
            return receipt;
        var there = Query(order.Item);
        var left = order is Order.Deliver ? there + order.Count : there - order.Count;
        if (left >= 0)
            State.Items[order.Item] = left;
        return State.Receipts[order.Id] = left >= 0 ? new Receipt(true, left) : new Receipt(false, there);
    }

    public int Query(string item) => State.Items.GetValueOrDefault(item);
}
