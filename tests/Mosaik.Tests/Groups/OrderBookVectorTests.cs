using Mosaik.Postcard;
using PolyType;

namespace Mosaik.Tests.Groups;

/// <summary>The commands, queries and results of Rust mosaik's order book example, against the vectors <c>orderbook/*</c>.</summary>
public sealed class OrderBookVectorTests
{
    private static readonly VectorFile Vectors = VectorFile.Load("groups.json");
    private static readonly TradingPair Pair = new("ETH", "USDC");

    internal enum Side { Bid, Ask }

    [Fact]
    public void Bytes_are_those_of_the_vectors()
    {
        AssertBytes<Command>("place-1", new Command.Place(1, Pair, Side.Ask, 300_000, 10, "alice"));
        AssertBytes<Command>("place-2", new Command.Place(2, Pair, Side.Ask, 301_000, 5, "alice"));
        AssertBytes<Command>("place-3", new Command.Place(3, Pair, Side.Bid, 299_000, 8, "bob"));
        AssertBytes<Command>("place-4", new Command.Place(4, Pair, Side.Bid, 300_500, 15, "bob"));
        AssertBytes<Command>("cancel", new Command.Cancel(2));
        AssertBytes<Query>("fills-query", new Query.Fills());
        AssertBytes<Query>("top-query", new Query.Top(Pair, 5));
        AssertBytes<Answer>("fills-result", new Answer.Fills([new(4, 1, Pair, 300_000, 10)]));
        AssertBytes<Answer>("top-result", new Answer.Top([new(300_500, 5), new(299_000, 8)], [new(301_000, 5)]));
    }

    private static void AssertBytes<T>(string vector, T value)
    {
        var bytes = PostcardSerializer.Default.Encode(value);
        Assert.Equal(Vectors[$"orderbook/{vector}"].Expected, bytes);
        Assert.Equal(bytes, PostcardSerializer.Default.Encode(PostcardSerializer.Default.Decode<T>(bytes)));
    }

    internal sealed record TradingPair(string Base, string Quote);

    internal sealed record Fill(ulong BidId, ulong AskId, TradingPair Pair, ulong Price, ulong Quantity);

    internal sealed record PriceLevel(ulong Price, ulong Quantity);

    [DerivedTypeShape(typeof(Place), Tag = 0), DerivedTypeShape(typeof(Cancel), Tag = 1)]
    internal abstract record Command
    {
        internal sealed record Place(ulong Id, TradingPair Pair, Side Side, ulong Price, ulong Quantity, string Trader) : Command;

        internal sealed record Cancel(ulong Id) : Command;
    }

    [DerivedTypeShape(typeof(Top), Tag = 0), DerivedTypeShape(typeof(Fills), Tag = 1)]
    internal abstract record Query
    {
        internal sealed record Top(TradingPair Pair, nuint Depth) : Query;

        internal sealed record Fills : Query;
    }

    [DerivedTypeShape(typeof(Top), Tag = 0), DerivedTypeShape(typeof(Fills), Tag = 1)]
    internal abstract record Answer
    {
        internal sealed record Top(PriceLevel[] Bids, PriceLevel[] Asks) : Answer;

        internal sealed record Fills(Fill[] All) : Answer;
    }
}
