namespace Mosaik.EndToEnd.Tests;

/// <summary>The order book sample, which kills its leader and adds a matcher while two traders send orders.</summary>
public sealed class OrderBookTests
{
    [Fact, Slow]
    public async Task The_order_book_sample_fails_over_and_loses_nothing()
    {
        await using var sample = ToolProcess.Sample("OrderBook", []);
        Assert.True(await sample.ExitAsync() == 0, sample.Errors + sample.Output);
        Assert.Matches(
            @"(?s)(matcher-\d) is killed.*s  (?!\1)matcher-\d takes over.*matcher-4 votes in place of \1"
            + @".*OK: All 3 matchers executed the \d+ orders.*OK: Each of the \d+ fills was settled once, in order",
            sample.Output);
    }

    [Fact]
    public void The_tutorial_lists_or_copies_every_file_of_the_sample_unchanged()
    {
        var tutorial = File.ReadAllText(Repository.PathOf("docs", "start", "order-book.md")).ReplaceLineEndings("\n");
        var files = Directory.GetFiles(Repository.PathOf("samples", "OrderBook"), "*.cs")
            .Where(file => !tutorial.Contains($"$ cp samples/OrderBook/{Path.GetFileName(file)} ", StringComparison.Ordinal)).ToArray();
        Assert.Equal(files.Length, tutorial.Split("```csharp").Length - 1);
        foreach (var file in files)
        {
            var listing = $"`../exchange/{Path.GetFileName(file)}`:\n\n```csharp\n{File.ReadAllText(file).ReplaceLineEndings("\n")}```";
            Assert.Contains(listing, tutorial, StringComparison.Ordinal);
        }
    }
}
