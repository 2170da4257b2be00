using System.Runtime.InteropServices;
using PolyType;

namespace OrderBook;

/// <summary>The resting quantity at one price. It is serialized like a tuple of the two numbers.</summary>
/// <param name="Price">The price.</param>
/// <param name="Quantity">The total quantity of the orders at that price.</param>
[GenerateShape]
[StructLayout(LayoutKind.Auto)]
public readonly partial record struct PriceLevel(ulong Price, ulong Quantity)
{
    public override string ToString() => $"{Quantity} at {Price}";
}
