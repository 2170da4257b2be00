using Mosaik.Primitives;
using PolyType;

namespace OrderBook;

/// <summary>A match between two orders. Fills are published to a stream.</summary>
/// <param name="BidOrderId">The order that buys.</param>
/// <param name="AskOrderId">The order that sells.</param>
/// <param name="Pair">The traded pair.</param>
/// <param name="Price">The price of the resting order.</param>
/// <param name="Quantity">The quantity.</param>
[GenerateShape]
[WireName("orderbook_example::types::Fill")]
public sealed partial record Fill(ulong BidOrderId, ulong AskOrderId, TradingPair Pair, ulong Price, ulong Quantity)
{
    public override string ToString() => $"Fill(bid={BidOrderId}, ask={AskOrderId}, {Pair}@{Price}, qty={Quantity})";
}
