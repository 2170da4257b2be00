using Mosaik.Groups;

namespace OrderBook;

/// <summary>A matcher that holds the same book, and compares it with the leader's.</summary>
internal static class Replica
{
    public static async Task RunAsync(
        Group<BookCommand, BookQuery, BookAnswer> group, Action<string> say, CancellationToken cancellation)
    {
        await group.When.Online().WaitAsync(cancellation);
        say($"online, leader: {group.Leader}");
        await WhenAllAreExecutedAsync(group, cancellation);

        var leaders = ((BookAnswer.Fills)await group.AskLeaderAsync(new BookQuery.Fills(), cancellation)).All;
        var fills = ((BookAnswer.Fills)await group.AskOwnAsync(new BookQuery.Fills(), cancellation)).All;
        if (!fills.SequenceEqual(leaders))
            throw new InvalidOperationException($"sees {string.Join(", ", fills)} and the leader {string.Join(", ", leaders)}");
        say($"sees {fills.Count} fills (consistent with the leader)");
    }

    private static async Task WhenAllAreExecutedAsync(
        Group<BookCommand, BookQuery, BookAnswer> group, CancellationToken cancellation)
    {
        var committed = group.When.Committed();
        while (true)
        {
            var more = committed.Advanced(); // subscribe first, so that no commit after the queries is missed
            if (await group.AskOwnAsync(new BookQuery.Fills(), cancellation) is BookAnswer.Fills { All.Count: Scenario.Fills }
                && await group.AskOwnAsync(new BookQuery.OrderCount(), cancellation) is BookAnswer.OrderCount { Count: Scenario.Resting })
            {
                return;
            }

            await more.WaitAsync(cancellation);
        }
    }
}
