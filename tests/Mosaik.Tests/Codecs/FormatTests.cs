using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Tests.Collections;

namespace Mosaik.Tests.Codecs;

/// <summary>JSON and custom formats on collections, caches, streams, broadcasts and groups.</summary>
public sealed partial class FormatTests : IDisposable
{
    private static readonly CollectionOptions AsJson = new() { Format = DatumFormat.Json() };

    private readonly CollectionWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void The_format_of_the_node_applies_to_every_kind_and_type_names_do_not_matter() => _world.Run(async () =>
    {
        var (a, b) = await StartAsync(DatumFormat.Json(), DatumFormat.Json());
        var (sent, seen) = (new Note("hi", 'x'), new Renamed('x', "hi"));
        var (map, vec, once) = (a.Collections.Map<int, Note>("m"), a.Collections.Vec<Note>("v"), a.Collections.Once<Note>("o"));
        var (register, queue, set) = (a.Collections.Register<Note>("r"), a.Collections.PriorityQueue<int, int, Note>("q"), a.Collections.Set<int>("s"));
        var (mapView, vecView, onceView) = (b.Collections.MapReader<int, Renamed>("m"), b.Collections.VecReader<Renamed>("v"), b.Collections.OnceReader<Renamed>("o"));
        var (registerView, queueView) = (b.Collections.RegisterReader<Renamed>("r"), b.Collections.PriorityQueueReader<int, int, Renamed>("q"));
        var setView = b.Collections.SetReader<int>("s");
        await _world.OnlineAsync(mapView, vecView, onceView, registerView, queueView, setView);
        await map.SetAsync(1, sent);
        await vec.InsertAsync(0, sent);
        await once.WriteAsync(sent);
        await register.WriteAsync(sent);
        await queue.SetAsync(5, 1, sent with { Text = "first" });
        await queue.UpdateValueAsync(1, sent);
        await set.AddAsync(1);
        Renamed?[] read =
        [
            (await mapView.GetAsync(1)).Value, (await vecView.GetAsync(0)).Value, (await onceView.GetAsync()).Value,
            (await registerView.GetAsync()).Value, (await queueView.GetAsync(1)).Value.Value,
        ];
        Assert.All(read, value => Assert.Equal(seen, value));
        Assert.True(await setView.ContainsAsync(1));
        Assert.Equal("""{"Text":"hi","Mark":"x"}""", Encoding.UTF8.GetString(map.State.Items[0].GetPart(1)));

        var (cache, cacheView) = (a.Collections.Cache<int, Note>("c"), b.Collections.Cache<int, Renamed>("c"));
        await _world.Nodes.UntilAsync(() => cache.Members.Count + cacheView.Members.Count == 2, 60, "the caches have met");
        await cache.SetAsync(1, sent);
        Assert.Equal(seen, (await cacheView.GetAsync(1)).Value);

        var (producer, consumer) = (a.Streams.Produce<Note>("p"), b.Streams.Consume<Renamed>("p"));
        await producer.WriteAsync(sent);
        Assert.Equal(seen, await consumer.ReadAsync());
        Assert.Equal(producer.StreamId, b.Streams.Consume<Renamed>(producer.StreamId).StreamId);

        var (speaker, listener) = (a.Streams.Broadcast<Note>("b"), b.Streams.Broadcast<Renamed>("b"));
        await speaker.WaitForListenersAsync(1);
        await speaker.SendAsync(sent);
        Assert.Equal(seen, (await listener.FirstAsync(static message => !message.IsGap)).Datum);

        var (group, member) = (a.Groups.Join(GroupKey.FromSecret("g"), new Last<Note>()), b.Groups.Join(GroupKey.FromSecret("g"), new Last<Renamed>()));
        await group.When.Online();
        await member.When.Online();
        await group.ExecuteAsync(sent);
        Assert.Equal(seen, (await member.QueryAsync(default, Consistency.Strong)).Result);
    });

    [Fact]
    public void The_format_of_the_node_leaves_keys_explicit_formats_and_stateless_groups_alone() => _world.Run(async () =>
    {
        var (json, postcard) = await StartAsync(DatumFormat.Json(), DatumFormat.Postcard);
        var key = GroupKey.FromSecret("g");
        Assert.Equal(postcard.Groups.Join(key).Id, json.Groups.Join(key).Id);
        Assert.Equal(postcard.Collections.Set<int>("s").GroupId, json.Collections.Set<int>("s").GroupId);
        Assert.Equal(postcard.Collections.Vec<int>("v").GroupId, json.Collections.Vec<int>("v", new() { Format = DatumFormat.Postcard }).GroupId);
        Assert.Equal(postcard.Collections.Vec<int>("w", AsJson).GroupId, json.Collections.Vec<int>("w").GroupId);
        Assert.NotEqual(postcard.Collections.Vec<int>("x").GroupId, json.Collections.Vec<int>("x").GroupId);
        Assert.NotEqual(postcard.Groups.Join(key, new Last<string>()).Id, json.Groups.Join(key, new Last<string>()).Id);
        Assert.Equal("Format", Assert.Throws<MosaikConfigurationException>(() => json.Collections.Set<int>("t", AsJson)).Property);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_consumer_with_its_own_format_reports_a_producer_with_another_one_and_reads_nothing(bool isProducerJson) => _world.Run(async () =>
    {
        var (json, postcard) = await StartAsync(DatumFormat.Json(), DatumFormat.Postcard);
        var (from, to) = isProducerJson ? (json, postcard) : (postcard, json);
        var losses = new List<DatumLoss>();
        await using var consumer = to.Streams.Consume("prices", new ConsumerOptions<int> { OnLoss = losses.Add, Format = to.Groups.Context.DefaultFormat });
        await using var producer = from.Streams.Produce<int>("prices");
        await _world.DelayAsync(60);
        Assert.Empty(producer.Consumers);
        Assert.Contains($"producer uses the format {(isProducerJson ? "json" : "postcard")}", Assert.Single(losses).Message, StringComparison.Ordinal);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_consumer_adopts_a_format_until_a_producer_has_that_of_its_node(bool isProducerJson) => _world.Run(async () =>
    {
        var (json, postcard) = await StartAsync(DatumFormat.Json(), DatumFormat.Postcard);
        var (from, to) = isProducerJson ? (json, postcard) : (postcard, json);
        var losses = new List<DatumLoss>();
        await using var consumer = to.Streams.Consume("prices", new ConsumerOptions<int> { OnLoss = losses.Add });
        await using var producer = from.Streams.Produce<int>("prices");
        await producer.WriteAsync(21);
        Assert.Equal(21, await consumer.ReadAsync());
        Assert.Empty(losses);

        var gateway = await _world.Nodes.Discovery.StartAsync(configure: o => o with { Format = isProducerJson ? DatumFormat.Postcard : DatumFormat.Json() });
        await _world.Nodes.DiscoverAsync(gateway, to);
        await using (var republished = gateway.Streams.Produce<int>("prices"))
        {
            await republished.WriteAsync(22);
            Assert.Equal(22, await consumer.ReadAsync());
        }

        await _world.DelayAsync(60);
        Assert.Empty(producer.Consumers);
        Assert.Single(losses);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_node_with_a_consumer_for_each_format_subscribes_once(bool isPostcardFirst) => _world.Run(async () =>
    {
        var (json, postcard) = await StartAsync(DatumFormat.Json(), DatumFormat.Postcard);
        var asPostcard = new ConsumerOptions<int> { Format = DatumFormat.Postcard };
        await using var producer = postcard.Streams.Produce<int>("prices");
        await using var first = json.Streams.Consume("prices", isPostcardFirst ? asPostcard : null);
        await using var second = json.Streams.Consume("prices", isPostcardFirst ? null : asPostcard);
        await _world.DelayAsync(10);
        Assert.Empty((isPostcardFirst ? second : first).Producers);
        Assert.Single(producer.Consumers);
    });

    [Fact]
    public void Ordinary_types_round_trip() => _world.Run(async () =>
    {
        var node = (await _world.StartAsync(1))[0];
        await RoundTripAsync(new DateTime(1990, 5, 17));
        await RoundTripAsync(new DateTimeOffset(2026, 6, 1, 0, 30, 0, TimeSpan.FromHours(2)));
        await RoundTripAsync(TimeSpan.FromHours(-5));
        await RoundTripAsync(HttpStatusCode.NotFound);
        await RoundTripAsync('A');
        await RoundTripAsync<object>("text");
        await RoundTripAsync(JsonElement.Parse("""{"a":1}"""));
        await RoundTripAsync(new JsonObject { ["a"] = 1 });
        await RoundTripAsync(new List<string?> { "a", null });
        await RoundTripAsync<Shape>(new Circle(2));
        await RoundTripAsync((1, "tuple"));

        async Task RoundTripAsync<T>(T value)
        {
            await using var map = node.Collections.Map<int, T>(typeof(T).Name, AsJson);
            await map.SetAsync(1, value);
            Assert.Equal(Show(value), Show(map[1]));
            Assert.True(await map.TryCompareExchangeAsync(1, new(map[1]), default));
        }

        static string? Show(object? value) => value is List<string?> list ? string.Join('|', list) : value?.ToString();
    });

    [Fact]
    public void A_source_generated_context_is_honored_and_a_missing_type_is_named() => _world.Run(async () =>
    {
        var node = (await _world.StartAsync(1))[0];
        var options = new CollectionOptions { Format = DatumFormat.Json(NoteContext.Default) };
        await using var notes = node.Collections.Register<Note>("notes", options);
        await notes.WriteAsync(new("hi", 'x'));
        Assert.Equal("""{"text":"hi","mark":"x"}""", Encoding.UTF8.GetString(notes.State.Items[0].GetPart(0)));
        var error = Assert.Throws<NotSupportedException>(() => node.Collections.Register<Renamed>("other", options));
        Assert.Contains("[JsonSerializable(typeof(Renamed))]", error.Message, StringComparison.Ordinal);
    });

    [Fact]
    public void What_could_not_be_read_back_is_refused_at_the_call() => _world.Run(async () =>
    {
        var node = (await _world.StartAsync(1))[0];
        await using var map = node.Collections.Map<int, Unreadable>("m", AsJson);
        await using var group = node.Groups.Join(GroupKey.FromSecret("g"), new Last<Unreadable>(), new GroupOptions { Format = DatumFormat.Json() });
        await Assert.ThrowsAnyAsync<CollectionEncodingException>(() => map.SetAsync(1, new Unreadable(1)).AsTask());
        await Assert.ThrowsAnyAsync<CollectionEncodingException>(() => map.SetAsync(1, null!).AsTask());
        await Assert.ThrowsAsync<DatumEncodingException>(() => group.ExecuteAsync(new Unreadable(1)).AsTask());
    });

    [Fact]
    public void Comparisons_work_with_a_codec_that_never_writes_the_same_bytes_twice() => _world.Run(async () =>
    {
        var nodes = await _world.StartAsync(2);
        var maps = nodes.Select(static n => n.Collections.Map<int, Note>("m", new() { Format = DatumFormat.Of("salted", new Salted<Note>()) })).ToArray();
        await _world.OnlineAsync(maps);
        await maps[0].SetAsync(1, new("a", 'x'));
        Assert.False(await maps[1].TryCompareExchangeAsync(1, new Note("b", 'x'), new Note("c", 'x')));
        Assert.True(await maps[1].TryCompareExchangeAsync(1, new Note("a", 'x'), new Note("b", 'x')));
        await Task.WhenAll(maps.Select(static map => map.UpdateAsync(1, static note => note! with { Text = note.Text + "!" }).AsTask()));
        Assert.Equal("b!!", (await maps[0].GetAsync(1)).Value!.Text);

        await using var lists = nodes[0].Collections.Register<int[]>("r", new() { Format = DatumFormat.Of("salted", new Salted<int[]>()) });
        await lists.WriteAsync([1]);
        var error = await Assert.ThrowsAnyAsync<CollectionEncodingException>(() => lists.TryCompareExchangeAsync(lists.Value, default).AsTask());
        Assert.Contains("Implement IEqualityComparer", error.Message, StringComparison.Ordinal);
    });

    [Theory, InlineData(""), InlineData("postcard"), InlineData("Upper"), InlineData("a, b")]
    public void A_format_needs_a_valid_name(string name) => Assert.Throws<ArgumentException>(() => DatumFormat.Of(name, new Salted<int>()));

    private async Task<(Network, Network)> StartAsync(DatumFormat first, DatumFormat second)
    {
        var one = await _world.Nodes.Discovery.StartAsync(configure: o => o with { Format = first });
        var other = await _world.Nodes.Discovery.StartAsync(configure: o => o with { Format = second });
        await _world.Nodes.DiscoverAsync(one, other);
        return (one, other);
    }

    private sealed record Note(string Text, char Mark);

    private sealed record Renamed(char Mark, string Text, int Added = 0);

    [JsonDerivedType(typeof(Circle), "circle")]
    private abstract record Shape;

    private sealed record Circle(double Radius) : Shape;

    private sealed class Unreadable(int seed)
    {
        public int Doubled => 2 * seed;
    }

    [JsonSerializable(typeof(Note)), JsonSourceGenerationOptions(JsonSerializerDefaults.Web)]
    private sealed partial class NoteContext : JsonSerializerContext;

    private sealed class Last<T> : IStateMachine<T, Unit, T?>
    {
        private T? _last;

        public UniqueId Signature { get; } = UniqueId.From("last");

        public void Apply(T command, in ApplyContext context) => _last = command;

        public T? Query(Unit query) => _last;
    }

    /// <summary>Puts a counter before every value, as encryption puts a nonce.</summary>
    private sealed class Salted<T> : IDatumCodec<T>
    {
        private byte _salt;

        public void Encode(T datum, IBufferWriter<byte> writer) => writer.Write([_salt++, .. JsonSerializer.SerializeToUtf8Bytes(datum)]);

        public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out T datum) => (datum = JsonSerializer.Deserialize<T>(payload[1..])) is not null;
    }
}
