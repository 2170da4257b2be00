using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Groups.Styles;

/// <summary>The result of a local query equals the state at its position, however <c>Query</c> is written.</summary>
public sealed class QueryResultTests : IDisposable
{
    private readonly SimulatedWorld _world = new();
    private readonly ListLogger _log = new();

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
        Assert.DoesNotContain(_log.Lines, static line => line.Id == 4092);
    });

    [Fact]
    public void A_result_that_a_copy_would_change_is_returned_itself_with_a_warning() => _world.Run(async () =>
    {
        var result = await QueryThenWriteAsync(static counts => new Dictionary<string, int>(counts, StringComparer.OrdinalIgnoreCase), DatumFormat.Json());
        Assert.Equal(1, result["a"]);
        Assert.Single(_log.Lines, static line => line.Id == 4092);
    });

    private async Task<T> QueryThenWriteAsync<T>(Func<Dictionary<string, int>, T> query, DatumFormat format)
    {
        await using var node = await _world.StartAsync("shop", new() { Replicas = 1, Format = format, LoggerFactory = _log });
        var group = node.Groups.Join(GroupWorld.Key, new Counts<T>(query));
        await group.When.Online();
        await group.ExecuteManyAsync(["B", "A"]);
        var result = await group.QueryAsync(default);
        await group.ExecuteManyAsync(["A", "C"]);
        return result.Result;
    }

    internal sealed record Report(Dictionary<string, int> Counts);

    private sealed class Counts<T>(Func<Dictionary<string, int>, T> answer) : IStateMachine<string, Unit, T>
    {
        private readonly Dictionary<string, int> _counts = [];

        public UniqueId Signature => UniqueId.From("counts");

        public void Apply(string command, in ApplyContext context) => _counts[command] = _counts.GetValueOrDefault(command) + 1;

        public T Query(Unit query) => answer(_counts);
    }
}
