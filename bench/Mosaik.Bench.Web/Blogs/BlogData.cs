using RealWorld;

namespace Mosaik.Bench.Web.Blogs;

/// <summary>Fills a store with users who follow each other, and with articles that each have a body of 1 KB, three tags and a favorite.</summary>
internal sealed class BlogData(IServiceProvider services)
{
    public const int UserCount = 100, TagCount = 50;

    private static readonly string Body = new('x', 1000);

    public static Draft CreateDraft(string title) => new(
        title, "A description that tells the reader what the article is about", Body, ["all", $"tag{Random.Shared.Next(TagCount)}", $"topic{Random.Shared.Next(TagCount)}"]);

    public async Task FillAsync(int articles, int concurrency)
    {
        var (users, options) = (new long[Math.Max(UserCount, articles / 50)], new ParallelOptions { MaxDegreeOfParallelism = concurrency });
        var follows = Math.Max(5, users.Length / 40);
        await RepeatAsync(users.Length, async (store, i) => users[i] = (await store.RegisterAsync($"user{i}", $"user{i}@example.com", "")).Id);
        await RepeatAsync(follows * users.Length, (store, i) => store.FollowAsync(users[i / follows], $"user{(i + 1) % users.Length}", on: true));
        await RepeatAsync(articles, async (store, i) =>
            await store.FavoriteAsync(users[7 * i % users.Length], await store.CreateArticleAsync(users[i % users.Length], CreateDraft($"Article number {i}")), on: true));

        Task RepeatAsync(int count, Func<IStore, int, Task> write) => Parallel.ForAsync(0, count, options, async (i, _) =>
        {
            await using var scope = services.CreateAsyncScope();
            await write(scope.ServiceProvider.GetRequiredService<IStore>(), i);
        });
    }

    /// <summary>Returns a token for each user, and the slugs of the articles.</summary>
    public async Task<(string[] Tokens, string[] Slugs)> ListAsync(int articles)
    {
        await using var scope = services.CreateAsyncScope();
        var (store, tokens) = (scope.ServiceProvider.GetRequiredService<IStore>(), new string[UserCount]);
        for (var i = 0; i < UserCount; i++)
        {
            var user = await store.FindByEmailAsync($"user{i}@example.com") ?? throw new InvalidDataException($"User {i} is missing.");
            tokens[i] = services.GetRequiredService<Credentials>().CreateToken(user.Id);
        }

        return (tokens, [.. (await store.ListAsync(0, null, null, null, 0, articles)).Articles.Select(static article => article.Slug)]);
    }
}
