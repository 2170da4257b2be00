using Mosaik.Codecs.Json;
using Mosaik.Primitives;
using Mosaik.Tables.Driver;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>How an operator finds rows by key and by text.</summary>
public sealed class ItemSeekTests
{
    public enum Kind { Hidden = -1, User, Comment }

    [Fact]
    public void Every_key_type_is_found_as_typed_and_as_shown() => Run(async node =>
    {
        var (time, id) = (new DateTimeOffset(2030, 1, 31, 12, 0, 0, TimeSpan.Zero), new Guid("00000000-0000-0000-0000-0000000000ff"));
        await CheckAsync(node, ["a/1", "a/2", "b", "[1]", "\"q\"x"], ("a/", 2), ("\"a/\"", 2), ("[1", 1), ("\"q\"", 1), ("{", 0));
        await CheckAsync(node, [-256L, -1, 0, 255, 256, long.MaxValue], ("-1", 1), (" 255 ", 1), ("25", 0));
        await CheckAsync(node, [Kind.Hidden, Kind.User], ("hidden", 1), ("Comment", 0));
        await CheckAsync(node, [id, Guid.Empty], (id.ToString("N"), 1), (id.ToString("B"), 1));
        await CheckAsync(node, [(time, 1), (time, 2), (time.AddTicks(1), 1)], ("2030-01-31T13:00:00+01:00", 2));
        await CheckAsync(node, [(new DateOnly(2030, 1, 31), TimeSpan.FromHours(-1), true)], ("2030-01-31", 1), ("""["2030-01-31", "-01:00:00", false]""", 0));
        await CheckAsync<byte[]>(node, [[255, 1], [255, 255], [254]], ("/w==", 2));
        await CheckAsync(node, [UniqueId.From("a"), UniqueId.From("b")], (UniqueId.From("a").ToString(), 1));
        await CheckAsync<(int?, (string, int))>(node, [(null, ("a", 1)), (1, ("a", 1)), (1, ("ab", 1))], ("null", 1), ("1", 2), ("""[1, ["a"]]""", 1));
        await CheckAsync<Key>(
            node, [new(Kind.Hidden, "a", 1), new(Kind.Comment, "a", -1), new(Kind.Comment, "a", 1), new(Kind.Comment, "ab", 1)],
            ("Comment", 3), ("Hidden", 1), ("""["Comment", "a"]""", 2), ("""{ "text": "a", "Kind": "Comment" }""", 2), ("[]", 4));
    });

    [Theory]
    [InlineData("Coment", "has no member 'Coment'")]
    [InlineData("""{"Text": "a"}""", "the member Kind is missing")]
    [InlineData("""["User", "a", 1, 2]""", "more members than the key")]
    [InlineData("""["User", """, "not valid JSON")]
    [InlineData("base64:AA==", "in the order [Kind, Text, Number]")]
    public void An_invalid_key_is_explained(string text, string expected) => Run(async node =>
    {
        await node.Collections.Table<Key, int>("rows").SetAsync(new(Kind.User, "a", 1), 1);

        Assert.Contains(expected, Assert.Throws<FormatException>(() => Seek(node, "rows", text)).Message, StringComparison.Ordinal);
    });

    [Fact]
    public void Unordered_collections_need_the_whole_key() => Run(async node =>
    {
        await node.Collections.Map<(int, int), int>("map").SetManyAsync(Enumerable.Range(0, 100).Select(static i => KeyValuePair.Create((i, -i), i)));
        await node.Collections.Set<string>("set").AddAsync("ab");
        await node.Collections.PriorityQueue<int, string, int>("queue").SetAsync(5, "ab", 1);

        Assert.Equal(["""{"Item1":7,"Item2":-7}"""], Seek(node, "map", "[7, -7]"));
        Assert.Throws<FormatException>(() => Seek(node, "map", "7"));
        Assert.Single(Seek(node, "set", "ab"));
        Assert.Empty(Seek(node, "set", "a"));
        Assert.Single(Seek(node, "queue", "ab"));
    });

    [Theory]
    [InlineData("{\n  \"kind\": \"Ж 🐞\",", true), InlineData(@"\u0436 \uD83D\uDC1E", true), InlineData(@"C:\new", true), InlineData(@"C:\\new <\u202E", true)]
    [InlineData("ж🐞", false), InlineData("\"Kind\": \"x\"", false)]
    public void Text_is_found_with_and_without_escapes(string text, bool isFound)
    {
        Assert.Equal(isFound, new JsonSearch(text).IsMatch("""{"Kind":"\u0436 \uD83D\uDC1E","Path":"C:\\new \u003C\u202E"}"""));
        Assert.Equal(isFound, new JsonSearch(text).IsMatch("{\"Kind\":\"ж 🐞\",\"Path\":\"C:\\\\new <\u202E\"}"));
    }

    private static void Run(Func<Network, Task> test)
    {
        using var world = new SimulatedWorld();
        world.Run(async () => await test(await world.StartAsync("shop", new NetworkOptions { Replicas = 1 })));
    }

    private static async Task CheckAsync<TKey>(Network node, TKey[] keys, params (string Text, int Count)[] seeks)
        where TKey : notnull
    {
        var name = UniqueId.From(typeof(TKey).ToString()).ToString("S", null);
        var table = node.Collections.Table<TKey, int>(name);
        foreach (var key in keys)
            await table.SetAsync(key, 1);
        var (renderer, state, _) = Assert.NotNull(node.Collections.Browse(name));

        Assert.All(renderer.ReadPage(state, 0, "").Rows, row => Assert.Equal([row.Cells[0]], Seek(node, name, row.Cells[0])));
        Assert.Equal(seeks, seeks.Select(seek => (seek.Text, Seek(node, name, seek.Text).Count)));
    }

    private static List<string> Seek(Network node, string name, string text)
    {
        var (renderer, state, _) = Assert.NotNull(node.Collections.Browse(name));
        var (start, end) = ItemSeek.FindRange(renderer, state, text);
        return renderer.ReadPage(state, start, "", end).Rows.ConvertAll(static row => row.Cells[0]);
    }

    public sealed record Key(Kind Kind, string Text, long Number);
}
