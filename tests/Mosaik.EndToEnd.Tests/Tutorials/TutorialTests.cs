namespace Mosaik.EndToEnd.Tests.Tutorials;

/// <summary>The tutorials in docs/start, followed as they are written.</summary>
[Slow]
public sealed class TutorialTests
{
    [Theory, InlineData("shop.md"), InlineData("order-book.md"), InlineData("bootstrap-node.md"), InlineData("group-chat.md")]
    public async Task Every_step_shows_what_the_page_says(string page)
    {
        await using var reader = new TutorialRunner();
        Assert.NotEqual(0, await reader.FollowAsync(Repository.PathOf("docs", "start", page)));
    }
}
