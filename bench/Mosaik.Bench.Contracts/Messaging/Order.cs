namespace Mosaik.Bench.Contracts.Messaging;

/// <summary>The large message of benchmarks S1, S8 and U1: a mutable class with ten lines. It has about 740 bytes as JSON.</summary>
public sealed class Order
{
    public Guid Id { get; set; }

    public string Customer { get; set; } = "";

    public string Note { get; set; } = "";

    public List<OrderLine> Lines { get; set; } = [];

    /// <summary>Creates an order whose customer differs for each <paramref name="key"/>.</summary>
    public static Order Create(int key) => new()
    {
        Id = Guid.NewGuid(),
        Customer = $"customer {key:D4}",
        Note = new string('n', 200),
        Lines = [.. Enumerable.Range(0, 10).Select(static i => new OrderLine { Sku = $"sku-{i:D6}", Count = i, Price = 9.99m })],
    };
}
