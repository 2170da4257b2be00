using Mosaik.Groups;

namespace OrderBook;

/// <summary>The participants and their orders.</summary>
internal static class Scenario
{
    /// <summary>The matcher that consumes the orders. It is also the seed node.</summary>
    public const string Gateway = "matcher 0";

    public const string Observer = "observer";

    /// <summary>The expected number of fills, regardless of how the two traders' streams interleave.</summary>
    public const int Fills = 1;

    /// <summary>The expected number of resting orders at the end.</summary>
    public const int Resting = 3;

    public static readonly string[] Replicas = ["matcher 1", "matcher 2"];

    public static readonly string[] Traders = ["alice", "bob"];

    public static readonly TradingPair Pair = new("ETH", "USDC");

    public static readonly Order[] Orders =
    [
        new(1, Pair, Side.Ask, 300_000, 10, "alice"),
        new(2, Pair, Side.Ask, 301_000, 5, "alice"),
        new(3, Pair, Side.Bid, 299_000, 8, "bob"),
        new(4, Pair, Side.Bid, 300_500, 15, "bob"),
    ];

    /// <summary>
    /// An order is committed when a quorum of the matchers has it, so it survives the failure of one matcher. The
    /// gateway starts elections much sooner than the others, so it leads and orders need no forwarding. These two timeouts
    /// may differ between nodes. The options that all members must share keep their defaults.
    /// </summary>
    public static GroupOptions OptionsOf(string matcher)
    {
        var soon = new ConsensusOptions
        {
            ElectionTimeout = TimeSpan.FromSeconds(1),
            ElectionTimeoutJitter = TimeSpan.Zero,
            BootstrapDelay = TimeSpan.FromMilliseconds(250),
        };
        return GroupOptions.Replicas(1 + Replicas.Length) with { Consensus = matcher == Gateway ? soon : soon.Deprioritized(5) };
    }
}
