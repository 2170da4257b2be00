namespace Mosaik.EndToEnd.Tests.Tutorials;

/// <summary>The pages of docs/tutorials, followed as they are written.</summary>
[Slow]
public sealed class TutorialTests
{
    public static TheoryData<string> Pages =>
        [.. Directory.GetFiles(Repository.PathOf("docs", "tutorials"), "*.md").Select(Path.GetFileName).OfType<string>().Order(StringComparer.Ordinal)];

    [Theory, MemberData(nameof(Pages))]
    public async Task Every_step_shows_what_the_page_says(string page)
    {
        await using var reader = new TutorialRunner();
        var seen = await reader.FollowAsync(Repository.PathOf("docs", "tutorials", page));
        Assert.True(seen.Count >= 5, "the steps are not found");
        Assert.DoesNotContain(0, seen);
    }
}
