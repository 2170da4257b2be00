namespace Mosaik.EndToEnd.Tests;

/// <summary>The order book sample: three matchers, two traders, an observer.</summary>
public sealed class OrderBookTests
{
    [Theory]
    [InlineData]
    [InlineData("--processes")]
    public async Task The_order_book_sample_produces_the_expected_fill_and_resting_orders(params string[] arguments)
    {
        await using var sample = ToolProcess.Sample("OrderBook", arguments);
        Assert.True(await sample.ExitAsync() == 0, sample.Errors + sample.Output);

        // There is no ordering between the two traders' streams, and the order that arrives first sets the price.
        string[] fills = ["Fill(bid=4, ask=1, ETH/USDC@300000, qty=10)", "Fill(bid=4, ask=1, ETH/USDC@300500, qty=10)"];
        var lines = sample.Output.Split(Environment.NewLine);
        var fill = Assert.Single(fills, f => lines.Contains($"matcher 0:   {f}"));
        Assert.Contains("matcher 0: 1 fills produced:", lines);
        Assert.Contains("matcher 0:   bids: 5 at 300500, 8 at 299000", lines);
        Assert.Contains("matcher 0:   asks: 5 at 301000", lines);
        Assert.Contains($"observer: observed {fill}", lines);
        Assert.Contains("matcher 1: sees 1 fills (consistent with the leader)", lines);
        Assert.Contains("matcher 2: sees 1 fills (consistent with the leader)", lines);
        Assert.Contains("order book example complete", lines);
    }

    [Fact]
    public async Task With_a_directory_the_second_run_finds_the_book_of_the_first()
    {
        var data = Directory.CreateTempSubdirectory("mosaik-book-");
        try
        {
            foreach (var isSecond in (bool[])[false, true])
            {
                await using var sample = ToolProcess.Sample("OrderBook", ["--data", data.FullName]);
                Assert.True(await sample.ExitAsync() == 0, sample.Errors + sample.Output);
                Assert.Equal(isSecond, sample.Output.Contains("the book has 3 resting orders from an earlier run", StringComparison.Ordinal));
            }
        }
        finally
        {
            data.Delete(recursive: true);
        }
    }
}
