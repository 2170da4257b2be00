namespace Mosaik.Bench.Contracts.Messaging;

/// <summary>A line of an <see cref="Order"/>.</summary>
public sealed class OrderLine
{
    public string Sku { get; set; } = "";

    public int Count { get; set; }

    public decimal Price { get; set; }
}
