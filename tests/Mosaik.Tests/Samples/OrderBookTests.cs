using CsCheck;
using Mosaik.Testing;
using OrderBook;

namespace Mosaik.Tests.Samples;

/// <summary>Tests the OrderBook sample's matching.</summary>
public sealed class OrderBookTests
{
    private readonly Book _book = new();

    [Fact]
    public void The_order_that_was_there_first_gives_the_price() =>
        Assert.Equal([new Fill(1, "b", "a", 105, 10)], Place(Bid("b", 105, 15), Ask("a", 100, 10)));

    [Fact]
    public void Better_prices_are_taken_first_and_equal_ones_in_the_order_of_arrival()
    {
        var fills = Place(Ask("a", 102, 4), Ask("b", 101, 4), Ask("c", 101, 4), Ask("d", 103, 4), Bid("e", 102, 11));
        Assert.Equal([new(1, "e", "b", 101, 4), new(2, "e", "c", 101, 4), new Fill(3, "e", "a", 102, 3)], fills);
        Assert.Equal([Ask("a", 102, 1), Ask("d", 103, 4)], _book.State.Resting);
    }

    [Fact]
    public void An_ask_takes_the_highest_bids_down_to_its_limit()
    {
        var fills = Place(Bid("a", 99, 2), Bid("b", 101, 2), Bid("c", 100, 2), Ask("d", 100, 7));
        Assert.Equal([new(1, "b", "d", 101, 2), new Fill(2, "c", "d", 100, 2)], fills);
        Assert.Equal([Bid("a", 99, 2), Ask("d", 100, 3)], _book.State.Resting);
    }

    [Fact]
    public void A_partially_filled_order_keeps_its_priority() => Assert.Equal(
        [new(1, "c", "a", 100, 2), new(2, "d", "a", 100, 3), new Fill(3, "d", "b", 100, 1)],
        Place(Ask("a", 100, 5), Ask("b", 100, 5), Bid("c", 100, 2), Bid("d", 100, 4)));

    [Fact]
    public void A_repeated_order_gets_the_same_fills_and_is_not_executed_again()
    {
        var fills = Place(Ask("a", 100, 5), Bid("b", 100, 2));
        Assert.Equal(fills, Place(Bid("b", 100, 2)));
        Assert.Equal(new Totals(Orders: 2, Fills: 1, Resting: 3), _book.Query(default));
    }

    [Fact, Slow]
    public void A_book_is_never_crossed_loses_nothing_and_replicates() =>
        Gen.Select(Gen.Bool, Gen.Int[95, 105], Gen.Int[1, 9]).Array[1, 30].ForAll(values =>
        {
            var orders = values.Select(static (value, i) => new Order("a", i + 1, value.Item1 ? Side.Bid : Side.Ask, value.Item2, value.Item3)).ToArray();
            var book = new Book();
            var filled = orders.Sum(order => book.Apply(order, default).Fills.Sum(static fill => fill.Quantity));
            var resting = book.State.Resting.ToLookup(static order => order.Side);
            Assert.All(resting[Side.Bid], bid => Assert.DoesNotContain(resting[Side.Ask], ask => ask.Price <= bid.Price));
            foreach (var side in orders.GroupBy(static order => order.Side))
                Assert.Equal(side.Sum(static order => order.Quantity), filled + resting[side.Key].Sum(static order => order.Quantity));
            StateMachineAssert.Replicates(static () => new Book(), orders);
        });

    private static Order Bid(string trader, int price, int quantity) => new(trader, Number: 1, Side.Bid, price, quantity);

    private static Order Ask(string trader, int price, int quantity) => new(trader, Number: 1, Side.Ask, price, quantity);

    private Fill[] Place(params Order[] orders) => [.. orders.SelectMany(order => _book.Apply(order, default).Fills)];
}
