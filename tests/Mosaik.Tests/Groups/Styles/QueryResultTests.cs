using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Mosaik.Groups;
using Mosaik.Groups.Driver.States;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Groups.Styles;

/// <summary>The result of a local query equals the state at its position, however <c>Query</c> is written.</summary>
public sealed class QueryResultTests : IDisposable
{
    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(false), InlineData(true)]
    public void Later_commands_do_not_change_a_result(bool isJson) => _world.Run(async () =>
    {
        var format = isJson ? DatumFormat.Json() : DatumFormat.Postcard;
        Assert.Equal(new Dictionary<string, int> { ["B"] = 1, ["A"] = 1 }, await QueryThenWriteAsync(static counts => counts, format));
        Assert.Equal(["B", "A"], await QueryThenWriteAsync<IEnumerable<string>>(static counts => counts.Keys, format));
        Assert.Equal([2, 2], await QueryThenWriteAsync(static counts => counts.Select(static pair => 2 * pair.Value), format));
        Assert.Equal(2, (await QueryThenWriteAsync(static counts => new Report(counts), format)).Counts.Count);
    });

    [Fact]
    public void A_lazy_sequence_that_cannot_be_copied_is_refused() => _world.Run(async () =>
    {
        var error = await Assert.ThrowsAsync<InvalidOperationException>(() => QueryThenWriteAsync(static counts => counts.Keys.Order(StringComparer.Ordinal), DatumFormat.Json()));
        Assert.Contains("Declare the sequence as IEnumerable<T>", error.Message, StringComparison.Ordinal);
        Assert.Equal(["A", "B"], await QueryThenWriteAsync<IEnumerable<string>>(static counts => counts.Keys.Order(StringComparer.Ordinal), DatumFormat.Json()));
    });

    [Fact]
    public void An_immutable_collection_of_read_only_views_is_copied() => _world.Run(async () =>
    {
        var result = await QueryThenWriteAsync(static counts => ImmutableList.Create(new View(counts), new View(counts)), DatumFormat.Json());
        Assert.Equal(2, result[0].Counts.Count);
    });

    [Fact]
    public void Mutable_elements_and_views_outside_immutable_collections_are_always_copied() => _world.Run(async () =>
    {
        Assert.Equal(2, (await QueryThenWriteAsync(static counts => ImmutableList.Create(new Report(counts)), DatumFormat.Json()))[0].Counts.Count);
        Assert.Equal(2, (await QueryThenWriteAsync(static counts => new List<View> { new(counts) }, DatumFormat.Json()))[0].Counts.Count);
    });

    [Fact]
    public void A_copy_keeps_the_order_the_comparers_and_the_members_that_a_serializer_omits()
    {
        var scores = new Dictionary<string, Cell>(StringComparer.OrdinalIgnoreCase) { ["zoe"] = new() { Value = 1, Note = "kept" }, ["ann"] = Cell.None };
        var bids = new SortedDictionary<int, List<Cell>>(Comparer<int>.Create(static (first, second) => second.CompareTo(first))) { [1] = [], [2] = [scores["zoe"]] };
        var keyed = new HashSet<Cell> { new() };
        var (scoresCopy, bidsCopy, keyedCopy, grid, list, lazy) = QueryResultCopier.Copy(
            (scores, bids, keyed, new[,] { { Cell.None, scores["zoe"] } }, ImmutableList.Create(scores["zoe"]), scores.Values.Take(1)));
        scores["zoe"].Value = 9;
        bids[2].Clear();
        bids.Add(3, []);

        Assert.Equal(["zoe", "ann"], scoresCopy.Keys);
        Assert.Equal((1, "kept"), (scoresCopy["ZOE"].Value, scoresCopy["ZOE"].Note));
        Assert.Same(Cell.None, scoresCopy["ann"]);
        Assert.Equal([2, 1], bidsCopy.Keys);
        Assert.All([bidsCopy[2][0], grid[0, 1], list.Add(Cell.None)[0], lazy.Single()], cell => Assert.Same(scoresCopy["zoe"], cell));
        Assert.NotSame(keyed, keyedCopy);
        Assert.Contains(keyed.Single(), keyedCopy);
    }

    [Fact]
    public void A_long_chain_is_copied_without_recursion()
    {
        var chain = new LinkedList<int>(Enumerable.Range(0, 200_000));
        var copy = QueryResultCopier.Copy(chain);
        chain.Clear();
        Assert.Equal(Enumerable.Range(0, 200_000), copy);
    }

    private async Task<T> QueryThenWriteAsync<T>(Func<Dictionary<string, int>, T> query, DatumFormat format)
    {
        await using var node = await _world.StartAsync("shop", new() { Replicas = 1, Format = format });
        var group = node.Groups.Join(GroupWorld.Key, new Counts<T>(query));
        await group.When.Online();
        await group.ExecuteManyAsync(["B", "A"]);
        var result = await group.QueryAsync(default);
        await group.ExecuteManyAsync(["A", "C"]);
        return result.Result;
    }

    internal sealed record Report(Dictionary<string, int> Counts);

    internal sealed record View(IReadOnlyDictionary<string, int> Counts);

    private sealed class Cell
    {
        public static readonly Cell None = new();

        public int Value { get; set; }

        [JsonIgnore]
        public string? Note { get; set; }
    }

    private sealed class Counts<T>(Func<Dictionary<string, int>, T> answer) : IStateMachine<string, Unit, T>
    {
        private readonly Dictionary<string, int> _counts = [];

        public UniqueId Signature => UniqueId.From("counts");

        public void Apply(string command, in ApplyContext context) => _counts[command] = _counts.GetValueOrDefault(command) + 1;

        public T Query(Unit query) => answer(_counts);
    }
}
