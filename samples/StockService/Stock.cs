using System.Text.Json;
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

/// <summary>The state machine, which holds the stock of each item. Every replica applies the same orders in the same order.</summary>
public sealed class Stock : IStateMachine<Order, string, int, Receipt>, ISnapshotable
{
    private Dictionary<string, int> _items = [];
    private Dictionary<Guid, Receipt> _receipts = [];

    public UniqueId Signature => UniqueId.From("stock service v1");

    public IStateSync StateSync { get; } = new SnapshotSync(typeof(Stock));

    public Receipt Apply(Order order, in ApplyContext context)
    {
        if (_receipts.TryGetValue(order.Id, out var receipt))
            return receipt;
        var there = _items.GetValueOrDefault(order.Item);
        var left = order is Order.Deliver ? there + order.Count : there - order.Count;
        if (left >= 0)
            _items[order.Item] = left;
        return _receipts[order.Id] = left >= 0 ? new Receipt(true, left) : new Receipt(false, there);
    }

    public int Query(string item) => _items.GetValueOrDefault(item);

    public IEnumerable<ReadOnlyMemory<byte>> Save()
    {
        var pieces = _receipts.Chunk(10_000).Select(static part => JsonSerializer.SerializeToUtf8Bytes(part)).ToList();
        return pieces.Prepend(JsonSerializer.SerializeToUtf8Bytes(_items)).Select(static bytes => (ReadOnlyMemory<byte>)bytes);
    }

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        _items = JsonSerializer.Deserialize<Dictionary<string, int>>(pieces[0].Span)!; // as Save wrote them
        _receipts = pieces.Skip(1).SelectMany(static piece => JsonSerializer.Deserialize<KeyValuePair<Guid, Receipt>[]>(piece.Span)!).ToDictionary();
    }
}
