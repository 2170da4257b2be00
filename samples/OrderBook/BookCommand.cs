using PolyType;

namespace OrderBook;

/// <summary>A command that changes the book. Commands are replicated to all matchers.</summary>
[GenerateShape]
[DerivedTypeShape(typeof(PlaceOrder), Tag = 0)]
[DerivedTypeShape(typeof(CancelOrder), Tag = 1)]
public abstract partial record BookCommand
{
    /// <summary>Matches the order. Any unfilled quantity rests on the book.</summary>
    public sealed record PlaceOrder(Order Order) : BookCommand;

    /// <summary>Removes the order from the book, if it is present.</summary>
    public sealed record CancelOrder(ulong Id) : BookCommand;
}
