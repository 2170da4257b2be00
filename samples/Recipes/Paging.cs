using Mosaik.Collections;
using Mosaik.Testing;

namespace Recipes;

/// <summary>One page of posts. The client sends <c>Next</c> to get the following page. It is null on the last page.</summary>
internal sealed record Page(string[] Texts, int Total, long? Next);

/// <summary>Lists an author's posts, newest first. The key sorts each author's posts together, and in the order of their numbers.</summary>
internal sealed class Paging(Table<(string Author, long Number), string> posts)
{
    private const int PageSize = 10;

    public async Task PostAsync(string author, string text) => await posts.TransactAsync(t =>
        t.Set((author, (t.StartingWith(author).LastOrDefault()?.Key.Number ?? 0) + 1), text));

    // The cursor is a key instead of an offset, so new posts do not shift the later pages.
    public async Task<Page> ReadAsync(string author, long? cursor)
    {
        var all = (await posts.GetSnapshotAsync()).StartingWith(author); // one snapshot, so that the page and the total agree
        var older = cursor is { } number ? all.Before((author, number)) : all;
        var rows = older.Reverse().Take(PageSize).ToList();
        return new Page([.. rows.Select(row => row.Value)], all.Count, older.Count > PageSize ? rows[^1].Key.Number : null);
    }
}

internal static class PagingDemo
{
    public static async Task RunAsync(SimulatedWorld world)
    {
        var cluster = await new Cluster<Paging>(world, node => new(node.Collections.Table<(string, long), string>("posts"))).StartAsync();
        string[] texts = [.. Enumerable.Range(1, 35).Select(length => new string('a', length))];
        foreach (var text in texts)
            await Task.WhenAll(cluster[0].PostAsync("ann", text), cluster[1].PostAsync("anna", "another author"));

        var page = await cluster[2].ReadAsync("ann", cursor: null);
        List<string> seen = [.. page.Texts];
        while (page.Next is not null)
        {
            await cluster[0].PostAsync("ann", "a newer post");
            await cluster.CrashOldestAsync();
            page = await cluster[2].ReadAsync("ann", page.Next);
            seen.AddRange(page.Texts);
        }

        Check.That(seen.SequenceEqual(texts.Reverse(), StringComparer.Ordinal), "Four pages from four replicas list each of the 35 posts once.");
        Check.That(page.Total == 38, "The total includes the three posts that arrived meanwhile.");
    }
}
