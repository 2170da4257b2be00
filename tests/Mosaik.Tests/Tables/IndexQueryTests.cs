using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Collections;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>Reading secondary indexes through the public API.</summary>
public sealed class IndexQueryTests : IDisposable
{
    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Pages_equal_those_of_a_sorted_list() => _world.Run(async () =>
    {
        var posts = Enumerable.Range(0, 60).Select(static i => i % 2 == 0 ? new Post(null, i % 3, i % 7) : new Reply(i % 3, i % 7)).ToArray();
        var blog = await OpenAsync(posts);
        var expected = Enumerable.Range(0, 60).Where(i => posts[i].Author == 1).OrderBy(i => posts[i].Day).ToArray();
        Check(blog.Snapshot());
        await blog.TransactAsync(t => Check(t));

        void Check(IDatabaseReader reader)
        {
            var rows = reader.StartingWith(blog.ByAuthor, 1);
            var cursor = (1L, posts[expected[7]].Day);
            Assert.Equal(expected, Keys(rows));
            Assert.Equal(expected[3..8], Keys(rows.Skip(3).Take(5)));
            Assert.Equal([expected[^2], expected[^3]], Keys(rows.Reverse().Skip(1).Take(2)));
            Assert.Equal((20, expected[0], expected[4], expected[^1]), (rows.Count, rows.First().Key, rows.ElementAt(4).Key, rows.Last().Key));
            Assert.Equal(expected[8..], Keys(rows.After(cursor, expected[7])));
            Assert.Equal(expected[..7], Keys(rows.Before(cursor, expected[7])));
            Assert.Equal(expected[^2..], Keys(reader.StartingWith(blog.ByAuthor, 1, limit: 2, fromEnd: true)));
            Assert.Equal(expected.Where(i => posts[i].Day < 3), Keys(rows.Range((0, 0), (1, 3))));
            Assert.Empty(rows.Range((1, 3), (1, 0)));
            Assert.Empty(rows.StartingWith(2));
        }
    });

    [Fact]
    public void Paging_does_not_enumerate_the_skipped_rows() => _world.Run(async () =>
    {
        // A transaction that enumerated these rows would exceed its limit.
        var blog = await OpenAsync([.. Enumerable.Repeat(new Post(null), 10_100)]);
        Assert.Equal((10_050, 10_099, 49, 10_100), await blog.TransactAsync(t =>
        {
            IEnumerable<TableRow<int, Post>> rows = t.StartingWith(blog.ByAuthor, 0);
            return (rows.Skip(10_050).First().Key, rows.Last().Key, rows.Reverse().ElementAt(10_050).Key, rows.Count());
        }));
    });

    [Fact]
    public void Long_strings_are_unique_and_have_prefixes() => _world.Run(async () =>
    {
        var start = "\0" + new string('a', 511);
        var blog = await OpenAsync(new(start), new(start + "x"), new(start + "y"), new("Ab"), new("ä"), new("Ä"), new(null));
        Assert.Equal(2, blog.BySlug.Find(start + "Y")?.Key);
        Assert.Null(blog.BySlug.Find(start + "z"));
        await Assert.ThrowsAsync<DuplicateKeyException>(async () => await blog.Posts.SetAsync(9, new(start + "X")));
        Assert.Equal([0], Keys(blog.BySlug.Matching(start)));
        Assert.Equal([0, 1, 2], Keys(blog.BySlug.StartingWith(start)).Order());
        Assert.Equal([3], Keys(blog.BySlug.StartingWith("aB")));
        Assert.Equal(6, blog.BySlug.StartingWith("").Count);
        Assert.Throws<ArgumentException>(() => blog.BySlug.StartingWith(start + "x"));
        Assert.Throws<ArgumentException>(() => blog.BySlug.Range("", start + "x"));
    });

    [Fact]
    public void Null_identifies_no_row_in_a_unique_index() => _world.Run(async () =>
    {
        var blog = await OpenAsync(new(null), new(null));
        Assert.Equal([0, 1], Keys(blog.BySlug.Matching(null)));
        Assert.Null(blog.BySlug.Find(null));
        Assert.Null(blog.Snapshot().Find(blog.BySlug, null));
        Assert.Null(await blog.BySlug.GetAsync(null));
        Assert.Null(await blog.TransactAsync(t => t.Find(blog.BySlug, null)));
    });

    [Fact]
    public void An_expired_row_leaves_the_index() => _world.Run(async () =>
    {
        var blog = await OpenAsync();
        await blog.Posts.SetAsync(1, new("a"), TimeSpan.FromSeconds(1));
        Assert.NotNull(await blog.BySlug.GetAsync("a"));
        await Task.Delay(TimeSpan.FromMilliseconds(1001), _world.Time);
        Assert.Null(await blog.BySlug.GetAsync("a"));
        Assert.Empty(blog.ByAuthor.Snapshot());
    });

    [Fact]
    public void A_range_can_be_returned_from_a_transaction_and_an_endpoint() => _world.Run(async () =>
    {
        var blog = await OpenAsync(new("a"), new("b"));
        var expected = JsonSerializer.Serialize(blog.Posts.ToList(), JsonSerializerOptions.Web);
        var page = await blog.TransactAsync(t => t.StartingWith(blog.ByAuthor, 0) is var rows && rows.First() is not null ? new { Rows = rows } : null);
        object?[] results = [blog.BySlug.Snapshot(), blog.BySlug.Snapshot().Take(2), page?.Rows, await blog.TransactAsync(t => t.StartingWith(blog.BySlug, ""))];
        Assert.All(results, result => Assert.Equal(expected, JsonSerializer.Serialize(result, JsonSerializerOptions.Web)));
    });

    [Fact]
    public void An_index_answers_completely_or_not_at_all() => _world.Run(async () =>
    {
        var collections = await StartAsync();
        var old = collections.Database("d", static schema => new Plain<Post>(schema));
        await old.TransactAsync(t => Enumerable.Range(0, 3000).ToList().ForEach(i => t.Set(old.Rows, i, new(null))));
        var blog = collections.Database("d", static schema => new Blog(schema));
        await ReadDuringBuildAsync();
        await collections.OpenRawDatabase("d", options: null).DropAsync([blog.ByAuthor.Id], CancellationToken.None);
        await ReadDuringBuildAsync();

        async Task ReadDuringBuildAsync()
        {
            var refusalCount = 0;
            for (; Record.Exception(blog.ByAuthor.Snapshot) is CollectionOfflineException && refusalCount < 10_000; refusalCount++)
                await old.Rows.SetAsync(0, new(null));
            Assert.NotEqual(0, refusalCount);
            Assert.Equal(3000, blog.ByAuthor.Snapshot().Count);
        }
    });

    [Fact]
    public void A_write_that_the_index_would_miss_is_refused() => _world.Run(async () =>
    {
        var format = DatumFormat.Json(new JsonSerializerOptions { Converters = { new EmptyAsNullConverter() } });
        var database = (await StartAsync()).Database("d", schema => new Plain<Post>(schema, rows => schema.Index(rows, p => p.Slug), format));
        await database.Rows.SetAsync(1, new("a"));
        var error = await Assert.ThrowsAnyAsync<CollectionEncodingException>(async () => await database.Rows.SetAsync(2, new("")));
        Assert.Contains("Post.Slug", error.Message, StringComparison.Ordinal);
    });

    [Fact]
    public void An_existing_row_that_the_index_would_miss_stops_the_rollout() => _world.Run(async () =>
    {
        var node = await _world.StartAsync("indexes", new() { Replicas = 1 });
        var old = node.Collections.Database("d", static schema => new Plain<Post>(schema));
        await old.Rows.SetAsync(1, new(null));
        var format = DatumFormat.Json(new JsonSerializerOptions { Converters = { new EmptyAsNullConverter() } });
        var next = node.Collections.Database("d", schema => new Plain<Post>(schema, rows => schema.Index(rows, p => p.Slug), format));
        await _world.DelayAsync(TimeSpan.FromSeconds(10));
        Assert.False(node.CheckReadiness().IsReady);
        Assert.Contains("Post.Slug", node.CheckReadiness().ToString(), StringComparison.Ordinal);
        Assert.Empty(next.ReadState().Indexes);
        await old.Rows.SetAsync(1, new("a"));
        await next.When.Online();
        Assert.Equal(1, Assert.Single(next.ReadState().Indexes).EntryCount);
    });

    [Fact]
    public void An_index_needs_json_and_ignores_case_only_in_strings() => _world.Run(async () =>
    {
        var collections = await StartAsync();
        Assert.Contains("as JSON", Refuse("a", DatumFormat.Postcard), StringComparison.Ordinal);
        Assert.Contains("no string member", Refuse("b", format: null), StringComparison.Ordinal);

        string Refuse(string name, DatumFormat? format) => Assert.Throws<MosaikConfigurationException>(() =>
            collections.Database(name, schema => new Plain<int>(schema, rows => schema.Index(rows, v => v, ignoreAsciiCase: true), format))).Message;
    });

    private static int[] Keys(IEnumerable<TableRow<int, Post>> rows) => [.. rows.Select(static row => row.Key)];

    private async Task<NetworkCollections> StartAsync() => (await _world.StartAsync("indexes", new() { Replicas = 1 })).Collections;

    private async Task<Blog> OpenAsync(params Post[] posts)
    {
        var blog = (await StartAsync()).Database("d", static schema => new Blog(schema));
        foreach (var chunk in posts.Index().Chunk(4000))
            await blog.TransactAsync(t => Array.ForEach(chunk, post => t.Set(blog.Posts, post.Index, post.Item)));
        return blog;
    }

    [JsonDerivedType(typeof(Reply), "reply")]
    private record Post(string? Slug, long Author = 0, int Day = 0);

    private sealed record Reply(long Author, int Day) : Post(null, Author, Day);

    private sealed class Blog : Database
    {
        public Blog(DatabaseSchema schema)
            : base(schema)
        {
            Posts = schema.Table<int, Post>("posts");
            BySlug = schema.UniqueIndex(Posts, p => p.Slug, ignoreAsciiCase: true);
            ByAuthor = schema.Index(Posts, p => p.Author, p => p.Day);
        }

        public Table<int, Post> Posts { get; }
        public UniqueIndex<string?, int, Post> BySlug { get; }
        public TableIndex<(long Author, int Day), int, Post> ByAuthor { get; }
    }

    private sealed class Plain<T> : Database
    {
        public Plain(DatabaseSchema schema, Action<Table<int, T>>? declare = null, DatumFormat? format = null)
            : base(schema)
        {
            Rows = schema.Table<int, T>("posts", new() { Format = format });
            declare?.Invoke(Rows);
        }

        public Table<int, T> Rows { get; }
    }

    private sealed class EmptyAsNullConverter : JsonConverter<string>
    {
        public override bool HandleNull => true;

        public override string Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => reader.GetString() ?? "";

        public override void Write(Utf8JsonWriter writer, string value, JsonSerializerOptions options) => writer.WriteStringValue(value is "" ? null : value);
    }
}
