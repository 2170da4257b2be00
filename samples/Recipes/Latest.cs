using Mosaik;
using Mosaik.Functions;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Recipes;

/// <summary>The current price. Its version grows with each change, so a reader can tell which of two quotes is newer.</summary>
internal sealed record Quote(long Version, int Price);

internal sealed class Ticker : IStateMachine<int, Unit, Quote, Quote>, ISnapshotable<Quote>
{
    public Quote State { get; set; } = new(Version: 0, Price: 0);

    public UniqueId Signature => UniqueId.From("ticker v1");

    public Quote Apply(int command, in ApplyContext context) => State = new(State.Version + 1, command);

    public Quote Query(Unit query) => State;
}

internal static class Latest
{
    private static readonly FunctionDefinition<Unit, Quote> GetQuote = new("quotes.latest") { Idempotent = true };

    /// <summary>Runs on every member. All members publish each quote, so the crash of one member loses no update.</summary>
    public static async Task PublishAsync(Network node, Group<int, Unit, Quote, Quote> ticker, CancellationToken stop)
    {
        await using var quotes = node.Streams.Produce<Quote>("quotes");
        await using var handler = node.Functions.Serve(GetQuote, QueryAsync);
        await foreach (var change in ticker.WatchAsync(cancellationToken: stop))
        {
            if (!change.IsGap)
                quotes.TrySend(change.Reply);
        }

        async Task<Quote> QueryAsync(Unit request, CallContext call) =>
            await ticker.QueryAsync(request, Consistency.Strong, new CallOptions(), call.CancellationToken);
    }

    /// <summary>Subscribes first and queries second, so that each change is in the answer or on the stream.</summary>
    public static async Task FollowAsync(Network node, Action<Quote> show, CancellationToken stop)
    {
        await using var quotes = node.Streams.Consume<Quote>("quotes");
        await quotes.When.Subscribed().WaitAsync(stop);
        var latest = await node.Functions.Caller(GetQuote).CallAsync(default, stop);
        show(latest);
        await foreach (var quote in quotes.ReadAllAsync(stop))
        {
            if (quote.Version > latest.Version)
                show(latest = quote);
        }
    }
}

internal static class LatestDemo
{
    public static async Task RunAsync(SimulatedWorld world)
    {
        var cluster = await new Cluster<Group<int, Unit, Quote, Quote>>(world, node =>
        {
            var ticker = node.Groups.Join(GroupKey.FromGroupName("ticker"), () => new Ticker(), new GroupOptions { WatchCapacity = 1000 });
            _ = Latest.PublishAsync(node, ticker, CancellationToken.None); // runs until the replica crashes
            return ticker;
        }).StartAsync();

        await cluster[0].ExecuteManyAsync([99, 100]);
        List<int> prices = [];
        _ = Latest.FollowAsync(await cluster.StartNodeAsync(), quote => prices.Add(quote.Price), CancellationToken.None);
        await world.DelayAsync(TimeSpan.FromSeconds(5));
        Check.That(prices is [100], "A late reader starts with the latest price.");
        for (var crash = 1; crash <= 3; crash++)
        {
            await cluster[2].ExecuteAsync(100 + crash, new CallOptions());
            await cluster.CrashOldestAsync();
            Check.That(prices.SequenceEqual(Enumerable.Range(100, crash + 1)), "The reader has seen each later price once, although a replica has crashed.");
        }
    }
}
