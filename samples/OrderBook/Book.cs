using Mosaik.Groups;
using Mosaik.Primitives;

namespace OrderBook;

/// <summary>
/// The replicated order book: orders are matched by price, then by time. Every matcher applies the same commands in the same
/// order, so that all of them hold the same book and produce the same fills.
/// </summary>
/// <remarks>
/// Traders number their orders, so commands are idempotent: a client that does not know the outcome
/// of a command can retry it. The wire name, the signature and the encoding of commands are those of the order book example
/// in Rust. Rust nodes do not support snapshots, so this log grows without bound. The StockService sample shows the usual, bounded way.
/// </remarks>
[WireName("orderbook_example::matching::OrderBook")]
public sealed class Book(TradingPair pair) : IStateMachine<BookCommand, BookQuery, BookAnswer>, IResettable
{
    private readonly BookSide _bids = BookSide.OfBids();
    private readonly BookSide _asks = BookSide.OfAsks();
    private readonly List<Fill> _fills = [];
    private readonly HashSet<(string Trader, ulong Id)> _known = [];

    public UniqueId Signature => UniqueId.From("orderbook_state_machine");

    public void Apply(BookCommand command, in ApplyContext context)
    {
        switch (command)
        {
            case BookCommand.PlaceOrder(var order) when _known.Add((order.Trader, order.Id)):
                Place(order);
                break;
            case BookCommand.CancelOrder(var id):
                _bids.Cancel(id);
                _asks.Cancel(id);
                break;
        }
    }

    public BookAnswer Query(BookQuery query) => query switch
    {
        BookQuery.TopOfBook(_, var depth) => new BookAnswer.TopOfBook(_bids.Top(depth), _asks.Top(depth)),
        BookQuery.Fills => new BookAnswer.Fills([.. _fills]), // a copy, because the book keeps changing
        BookQuery.OrderCount => new BookAnswer.OrderCount((nuint)(_bids.Count + _asks.Count)),
        _ => throw new ArgumentException($"unknown query: {query}", nameof(query)),
    };

    public void Reset()
    {
        _bids.Clear();
        _asks.Clear();
        _fills.Clear();
        _known.Clear();
    }

    private void Place(Order order)
    {
        var (own, other) = order.Side == Side.Bid ? (_bids, _asks) : (_asks, _bids);
        var left = other.Take(order.Price, order.Quantity, (id, price, quantity) =>
            _fills.Add(order.Side == Side.Bid
                ? new Fill(order.Id, id, pair, price, quantity)
                : new Fill(id, order.Id, pair, price, quantity)));
        if (left > 0)
            own.Rest(order.Price, new RestingOrder(order.Id, left));
    }
}
