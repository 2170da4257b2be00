using PolyType;

namespace OrderBook;

/// <summary>A read-only query of the book. Queries are not replicated.</summary>
[GenerateShape]
[DerivedTypeShape(typeof(TopOfBook), Tag = 0)]
[DerivedTypeShape(typeof(Fills), Tag = 1)]
[DerivedTypeShape(typeof(OrderCount), Tag = 2)]
public abstract partial record BookQuery
{
    /// <summary>The best prices of both sides.</summary>
    /// <param name="Pair">Not used: a book holds one pair.</param>
    /// <param name="Depth">The number of price levels per side.</param>
    public sealed record TopOfBook(TradingPair Pair, nuint Depth) : BookQuery;

    /// <summary>All fills so far.</summary>
    public sealed record Fills : BookQuery;

    /// <summary>The number of resting orders.</summary>
    public sealed record OrderCount : BookQuery;
}
