using Mosaik;
using Mosaik.Groups;

namespace OrderBook;

/// <summary>The matcher that consumes the traders' orders, executes them in the group, and publishes the fills.</summary>
internal static class Gateway
{
    public static async Task RunAsync(
        Network network, Group<BookCommand, BookQuery, BookAnswer> group, Action<string> say, CancellationToken cancellation)
    {
        await using var fills = network.Streams.Produce<Fill>();

        say("waiting for the matching engine to come online...");
        await group.When.RosterComplete().WaitAsync(cancellation);
        say($"matching engine online, leader: {group.Leader}");
        if (await group.AskLeaderAsync(new BookQuery.OrderCount(), cancellation) is BookAnswer.OrderCount { Count: > 0 and var kept })
            say($"the book has {kept} resting orders from an earlier run; duplicates are ignored");
        await using var orders = network.Streams.Consume<Order>();
        await orders.When.Subscribed().AtLeast(Scenario.Traders.Length).WaitAsync(cancellation);
        say("subscribed to the orders of both traders");

        var published = 0;
        for (var i = 0; i < Scenario.Orders.Length; i++)
        {
            var order = await orders.ReadAsync(cancellation);
            say($"received order: {order}");
            await group.PlaceAsync(order, cancellation);
            var filled = (BookAnswer.Fills)await group.AskOwnAsync(new BookQuery.Fills(), cancellation);
            foreach (var fill in filled.All.Skip(published))
            {
                await fills.WriteAsync(fill, cancellation); // waits for the observer
                published++;
            }
        }

        await fills.FlushAsync(cancellation);
        var made = (BookAnswer.Fills)await group.AskLeaderAsync(new BookQuery.Fills(), cancellation);
        say($"{made.All.Count} fills produced:");
        foreach (var fill in made.All)
            say($"  {fill}");
        var top = (BookAnswer.TopOfBook)await group.AskLeaderAsync(new BookQuery.TopOfBook(Scenario.Pair, 5), cancellation);
        say($"  bids: {string.Join(", ", top.Bids)}");
        say($"  asks: {string.Join(", ", top.Asks)}");
    }
}
