using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Collections;
using Mosaik.Functions;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Codecs;

/// <summary>A node warns about each use of a type whose JSON schema is too large to be compared with that of another release.</summary>
public sealed class OversizedSchemaTests : IDisposable
{
    private const int SchemaOmitted = 1101;

    private static readonly JsonSerializerOptions Options = new() { TypeInfoResolver = new DefaultJsonTypeInfoResolver { Modifiers = { Widen } } };

    private readonly SimulatedWorld _world = new();
    private readonly ListLogger _log = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData("map"), InlineData("table"), InlineData("database"), InlineData("queue"), InlineData("stream"), InlineData("cache"), InlineData("function")]
    [InlineData("command"), InlineData("state")]
    public void An_omitted_schema_is_logged(string use) => _world.Run(async () =>
    {
        await UseAsync<Narrow>(use);
        Assert.DoesNotContain(_log.Lines, static line => line.Id == SchemaOmitted);
        await UseAsync<Wide>(use);
        Assert.Contains(_log.Lines, static line => line.Id == SchemaOmitted && line.Text.Contains(nameof(Wide), StringComparison.Ordinal));
    });

    [Fact]
    public void A_layout_names_the_omitted_type_even_if_its_enums_do_not_fit()
    {
        var contract = JsonSerializerOptions.Default.GetTypeInfo<ConsoleKey>();
        Assert.Equal(nameof(ConsoleKey), JsonLayout.Extend(keyLayout: null, contract, maxBytes: 100)?.OmittedType);
    }

    private static void Widen(JsonTypeInfo type)
    {
        for (var i = 0; type.Type == typeof(Wide) && i < 500; i++)
        {
            var property = type.CreateJsonPropertyInfo(typeof(int), $"{i}".PadLeft(150, 'x'));
            (property.Get, property.Set, property.ShouldSerialize) = (static _ => 0, static (_, _) => { }, static (_, _) => false);
            type.Properties.Add(property);
        }
    }

    private async Task UseAsync<T>(string use)
        where T : new()
    {
        var format = DatumFormat.Json(Options);
        var node = await _world.StartAsync(typeof(T).Name, new NetworkOptions { Replicas = 1, LoggerFactory = _log, Format = format });
        _ = use switch
        {
            "map" => (object)node.Collections.Map<int, T>("a"),
            "table" => node.Collections.Table<int, T>("a", new() { Format = format }),
            "database" => node.Collections.Database("a", schema => new Store<T>(schema, format)),
            "queue" => node.Jobs.WorkQueue<T>("a", new() { Format = format }),
            "stream" => (node.Streams.Produce<T>("a"), node.Streams.Consume<T>("a", new() { IncludeOwnNode = true })),
            "cache" => (node.Collections.Cache<int, T>("a"), (await _world.StartAsync(typeof(T).Name, new NetworkOptions { Format = format })).Collections.Cache<int, T>("a")),
            "function" => node.Functions.Serve(new FunctionDefinition<int, T>("a"), static (_, _) => Task.FromResult(new T())),
            "command" => node.Groups.Join(GroupKey.FromSecret("a"), new Machine<T, Narrow>()),
            _ => node.Groups.Join(GroupKey.FromSecret("a"), new Machine<Narrow, T>()),
        };
        await _world.DelayAsync(TimeSpan.FromSeconds(5));
    }

    private sealed class Narrow
    {
        public int Id { get; set; }
    }

    private sealed class Wide
    {
        public int Id { get; set; }
    }

    private sealed class Store<T>(DatabaseSchema schema, DatumFormat format) : Database(schema)
    {
        public Table<int, T> Rows { get; } = schema.Table<int, T>("rows", new() { Format = format });
    }

    private sealed class Machine<TCommand, TState> : IStateMachine<TCommand, Unit, int>, ISnapshotable<TState>
        where TState : new()
    {
        public TState State { get; set; } = new();

        public JsonSerializerOptions SerializerOptions => Options;

        public UniqueId Signature => UniqueId.From("machine");

        public void Apply(TCommand command, in ApplyContext context) => State = new();

        public int Query(Unit query) => 0;
    }
}
