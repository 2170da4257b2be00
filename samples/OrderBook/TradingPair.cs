using PolyType;

namespace OrderBook;

/// <summary>The traded asset, and the asset in which it is priced.</summary>
[GenerateShape]
public sealed partial record TradingPair(string Base, string Quote)
{
    public override string ToString() => $"{Base}/{Quote}";
}
