using System.Collections.Concurrent;
using System.Collections.Immutable;
using Mosaik.Collections;
using Mosaik.Functions;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Bench.Interfaces;

internal sealed record Line(string Product, int Quantity, decimal Price);

internal sealed record Order(int Id, string Customer, DateTime PlacedAt, ImmutableArray<Line> Lines)
{
    public static Order Create(int id, int lines) => new(
        id,
        $"customer {id / Shop.PageRows}",
        DateTime.UnixEpoch.AddDays(id),
        [.. Enumerable.Range(1, lines).Select(static i => new Line($"product {i}", i, 1.25m * i))]);
}

internal sealed class MutableLine
{
    public string Product { get; set; } = "";

    public int Quantity { get; set; }

    public decimal Price { get; set; }
}

/// <summary>Has the same JSON as <see cref="Order"/>.</summary>
internal sealed class MutableOrder
{
    public int Id { get; set; }

    public string Customer { get; set; } = "";

    public DateTime PlacedAt { get; set; }

    public List<MutableLine> Lines { get; set; } = [];

    public static MutableOrder From(Order order) => new()
    {
        Id = order.Id,
        Customer = order.Customer,
        PlacedAt = order.PlacedAt,
        Lines = [.. order.Lines.Select(static line => new MutableLine { Product = line.Product, Quantity = line.Quantity, Price = line.Price })],
    };
}

internal sealed class Shop : Database
{
    public const int PageRows = 20;

    public Shop(DatabaseSchema schema)
        : base(schema)
    {
        Orders = schema.Table<int, Order>("orders");
        MutableOrders = schema.Table<int, MutableOrder>("mutable-orders");
        Imports = schema.Table<int, Order>("imports");
        ByCustomer = schema.Index(Orders, static order => order.Customer);
    }

    public Table<int, Order> Orders { get; }

    public Table<int, MutableOrder> MutableOrders { get; }

    public Table<int, Order> Imports { get; }

    public TableIndex<string, int, Order> ByCustomer { get; }
}

internal sealed class Ledger : IStateMachine<Order, Unit, long>, ISnapshotable<long>
{
    public long State { get; set; }

    public UniqueId Signature => UniqueId.From("ledger");

    public void Apply(Order command, in ApplyContext context) => State += command.Lines.Length;

    public long Query(Unit query) => State;
}

/// <summary>Receives jobs, messages and calls. An order's id identifies the caller that waits for it.</summary>
internal sealed class Receiver : IWorker<Order>, IStreamHandler<Order>, IFunctionHandler<Order, int>
{
    public static readonly FunctionDefinition<Order, int> Function = new("count");

    private static readonly ConcurrentDictionary<int, TaskCompletionSource> Deliveries = new();

    public static Task Expect(Order order) => (Deliveries[order.Id] = new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;

    public static Task Receive(Order order)
    {
        Deliveries[order.Id].TrySetResult();
        return Task.CompletedTask;
    }

    public Task RunAsync(Job<Order> job, CancellationToken cancellationToken) => Receive(job.Value);

    public Task HandleAsync(StreamMessage<Order> message, CancellationToken cancellationToken) => Receive(message.Value);

    public Task<int> HandleAsync(Order request, CallContext context) => Task.FromResult(request.Lines.Length);
}
