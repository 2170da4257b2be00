using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Codecs;

/// <summary>A JSON context that was generated for .NET 10 or earlier, as in a library of contracts, ignores the initializers of <c>init</c> properties.</summary>
public sealed partial class InitializerTests : IDisposable
{
    private readonly SimulatedWorld _world = new();
    private int _nodeCount;

    public void Dispose() => _world.Dispose();

    [Theory, InlineData("command"), InlineData("state"), InlineData("map"), InlineData("table"), InlineData("queue")]
    public void An_ignored_default_is_refused(string use) => _world.Run(async () =>
    {
        Assert.Equal(0, JsonSerializer.Deserialize<Line>("{}", OlderJson.Default.Options)?.Scale);
        var node = await StartAsync(DatumFormat.Json(OlderJson.Default));
        for (var attempt = 0; attempt < 2; attempt++)
            Assert.EndsWith("Line.Scale", Assert.Throws<MosaikConfigurationException>(() => Open(node, "first")).Property, StringComparison.Ordinal);

        void Open(Network network, string name) => _ = use switch
        {
            "command" => network.Groups.Join(GroupKey.Generate(), static () => new Machine<Order, int>(0)),
            "state" => network.Groups.Join(GroupKey.Generate(), static () => new Machine<int, Order>(new([]))),
            "map" => network.Collections.Map<int, Order>(name),
            "table" => network.Collections.Table<int, Order>(name),
            _ => (object)network.Jobs.WorkQueue<Order>(name),
        };
    });

    [Fact]
    public void Defaults_that_are_honored_or_are_no_constants_are_accepted() => _world.Run(async () =>
    {
        await (await StartAsync(DatumFormat.Json(ScaleJson.Default))).Collections.Map<int, Harmless>("generated").SetAsync(1, new());
        Assert.Equal(1, JsonSerializer.Deserialize("{}", ScaleJson.Default.Line)?.Scale);
        await (await StartAsync(DatumFormat.Json(ScaleJson.Default))).Collections.Map<int, Order>("current").SetAsync(1, new([new("a")]));
        await (await StartAsync(DatumFormat.Json())).Collections.Map<int, Order>("reflected").SetAsync(1, new([new("a")]));
    });

    private async Task<Network> StartAsync(DatumFormat format) =>
        await _world.StartAsync($"shop-{++_nodeCount}", new() { Replicas = 1, Format = format });

    private sealed record Order(List<Line> Lines);

    private sealed record Line(string Sku)
    {
        public int Scale { get; init; } = 1;
    }

    private sealed record Harmless(int Parameter = 1)
    {
        public int Settable { get; set; } = 1;

        public int Zero { get; init; }

        public string Name { get; init; } = "";

        public List<Harmless> Children { get; init; } = [];

        public Guid Id { get; init; } = Guid.NewGuid();
    }

    private sealed class Machine<TCommand, TState>(TState initial) : IStateMachine<TCommand, int, int>, ISnapshotable<TState>
    {
        public TState State { get; set; } = initial;

        public JsonSerializerOptions SerializerOptions => OlderJson.Default.Options;

        public UniqueId Signature => UniqueId.From("initializers");

        public void Apply(TCommand command, in ApplyContext context)
        {
        }

        public int Query(int query) => query;
    }

    /// <summary>Describes <see cref="Line"/> as the generator of .NET 10 does, which passes each <c>init</c> property like a parameter.</summary>
    private sealed class OlderJson() : JsonSerializerContext(new()), IJsonTypeInfoResolver
    {
        public static OlderJson Default { get; } = new();

        protected override JsonSerializerOptions? GeneratedSerializerOptions => null;

        public override JsonTypeInfo? GetTypeInfo(Type type) => Options.GetTypeInfo(type);

        JsonTypeInfo? IJsonTypeInfoResolver.GetTypeInfo(Type type, JsonSerializerOptions options)
        {
            var contract = type != typeof(Line) ? ((IJsonTypeInfoResolver)ScaleJson.Default).GetTypeInfo(type, options)
                : JsonMetadataServices.CreateObjectInfo<Line>(options, new()
                {
                    ObjectWithParameterizedConstructorCreator = static values => new Line((string)values[0]) { Scale = (int)values[1] },
                    ConstructorAttributeProviderFactory = static () => typeof(Line).GetConstructors().Single(),
                    ConstructorParameterMetadataInitializer = static () =>
                    [
                        new() { Name = "Sku", ParameterType = typeof(string), Position = 0 },
                        new() { Name = "Scale", ParameterType = typeof(int), Position = 1, IsMemberInitializer = true },
                    ],
                    PropertyMetadataInitializer = _ => [Describe("Sku", static line => line.Sku), Describe("Scale", static line => line.Scale)],
                });
            contract?.OriginatingResolver = this;
            return contract;

            JsonPropertyInfo Describe<T>(string name, Func<Line, T> get) => JsonMetadataServices.CreatePropertyInfo<T>(options, new()
            {
                IsProperty = true,
                IsPublic = true,
                DeclaringType = typeof(Line),
                PropertyName = name,
                Getter = line => get((Line)line),
                Setter = static (_, _) => throw new InvalidOperationException("The property is init-only."),
                AttributeProviderFactory = () => typeof(Line).GetProperty(name)!, // both properties exist
            });
        }
    }

    [JsonSerializable(typeof(Order)), JsonSerializable(typeof(Harmless))]
    private sealed partial class ScaleJson : JsonSerializerContext;
}
