using System.Text;
using System.Text.Json;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Tests.Groups.Restarts;

namespace Mosaik.Tests.Collections;

/// <summary>Programs with different defaults: readers and consumers adopt the settings of their writers.</summary>
public sealed class AdoptionTests : IDisposable
{
    private static readonly CollectionOptions Service = new() { Format = DatumFormat.Json(), Safety = Safety.Majority(1) };
    private static readonly Sale Apples = new("apples", 3);

    private readonly StoredWorld _stored = new();

    public void Dispose() => _stored.Dispose();

    [Theory]
    [InlineData(true, true, 0), InlineData(true, false, 0), InlineData(false, true, 0)]
    [InlineData(true, true, 3), InlineData(true, true, 120), InlineData(true, false, 120)]
    public void A_reader_adopts_the_format_and_the_safety_mode(bool isJson, bool hasQuorum, int headStart) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        MapReader<string, Sale> OpenReader() => hosts[1].Node.Collections.MapReader<string, Sale>("sales");
        var reader = headStart > 0 ? OpenReader() : null;
        await _stored.World.DelayAsync(headStart);
        var writer = hosts[0].Node.Collections.Map<string, Sale>("sales", new CollectionOptions
        {
            Format = isJson ? DatumFormat.Json() : null,
            Safety = hasQuorum ? Safety.Majority(1) : Safety.Available,
        });
        if (reader is null)
            await writer.When.Online();
        reader ??= OpenReader();
        var (completion, watch, update) = (reader.Completion, ReadFirstAsync(reader), reader.When.Updated().WaitAsync().AsTask());

        await writer.SetAsync("first", Apples);

        Assert.Equal(Apples, await watch);
        await update;
        Assert.Equal((writer.GroupId, Apples), (reader.GroupId, (await reader.GetAsync("first")).Value));
        Assert.False(completion.IsCompleted);
        Assert.All(hosts, static host => Assert.Equal((0, 0, 0), (Count(host, 4201), Count(host, 9474), Count(host, 4104))));
        await reader.DisposeAsync();
        await completion;
        Assert.Empty(hosts[1].Node.Groups.Drivers);
    });

    [Fact]
    public void Every_kind_of_reader_adopts_while_a_current_read_waits() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        var (service, console) = (hosts[0].Node.Collections, hosts[1].Node.Collections);
        var set = console.SetReader<int>("set").ContainsAsync(1).AsTask();
        var (vec, register) = (console.VecReader<Sale>("vec"), console.RegisterReader<Sale>("register"));
        var (once, queue) = (console.OnceReader<Sale>("once"), console.PriorityQueueReader<int, int, Sale>("queue"));
        await service.Set<int>("set", Service with { Format = null }).AddAsync(1);
        await service.Vec<Sale>("vec", Service).PushBackAsync(Apples);
        await service.Register<Sale>("register", Service).WriteAsync(Apples);
        await service.Once<Sale>("once", Service).WriteAsync(Apples);
        await service.PriorityQueue<int, int, Sale>("queue", options: Service).SetAsync(1, 1, Apples);

        await set;
        Assert.All(
            [(await vec.GetAsync(0)).Value, (await register.GetAsync()).Value, (await once.GetAsync()).Value, (await queue.GetAsync(1)).Value.Value],
            static sale => Assert.Equal(Apples, sale));
    });

    [Fact]
    public void A_restarted_reader_opens_its_adopted_copy_without_the_writers() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        await hosts[0].Node.Collections.Map<string, Sale>("sales", Service).SetAsync("first", Apples);
        await ReadFirstAsync(hosts[1].Node.Collections.MapReader<string, Sale>("sales"));
        await _stored.StopAsync(hosts[1]);
        await _stored.StopAsync(hosts[0]);

        await _stored.StartAsync(hosts[1]);

        Assert.Equal(Apples, await ReadFirstAsync(hosts[1].Node.Collections.MapReader<string, Sale>("sales")));
        Assert.Equal(0, Count(hosts[1], 4201));
    });

    [Theory]
    [InlineData("format"), InlineData("safety"), InlineData("writer"), InlineData("later writer")]
    public void A_mismatch_that_cannot_be_adopted_is_reported_on_both_sides(string cause) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        await hosts[0].Node.Collections.Map<string, Sale>("sales", Service).SetAsync("first", Apples);
        await _stored.DiscoverAllAsync();
        var console = hosts[1].Node.Collections;
        if (cause == "later writer")
            await ReadFirstAsync(console.MapReader<string, Sale>("sales"));

        var handle = cause switch
        {
            "format" => console.MapReader<string, Sale>("sales", new CollectionOptions { Format = DatumFormat.Postcard }),
            "safety" => console.MapReader<string, Sale>("sales", new CollectionOptions { Safety = Safety.Available }),
            _ => console.Map<string, Sale>("sales"),
        };
        await _stored.World.DelayAsync(60);

        Assert.False(handle.When.Online().IsMet);
        Assert.Equal((1, 1), (Count(hosts[1], 4201), Count(hosts[0], 9474)));
    });

    [Fact]
    public void A_consumer_receives_both_formats() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var consumer = hosts[0].Node.Streams.Consume<Sale>("sales");
        var binary = hosts[1].Node.Streams.Produce<Sale>("sales");
        var json = hosts[2].Node.Streams.Produce("sales", new ProducerOptions<Sale> { Format = DatumFormat.Json() });

        await json.WriteAsync(Apples);
        Assert.Equal(Apples, await consumer.ReadAsync());
        await binary.WriteAsync(Apples with { Count = 4 });
        Assert.Equal(4, (await consumer.ReadAsync()).Count);
        Assert.Equal((0, 1), (Count(hosts[0], 3041), Count(hosts[0], 3060)));
        Assert.Empty(hosts[0].Node.Local.Findings.GetFindings());
    });

    [Theory, InlineData(0), InlineData(30)]
    public void Gateways_that_republish_a_stream_do_not_adopt_each_other(int secondsBeforeProducing) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        _ = hosts[2].Node.Streams.Produce<Sale>("sales");
        var asJson = new ProducerOptions<Sale> { Format = DatumFormat.Json() };
        var first = hosts[0].Node.Streams.Produce("sales", asJson);
        _ = hosts[1].Node.Streams.Consume<Sale>("sales");
        await _stored.World.DelayAsync(secondsBeforeProducing);
        var second = hosts[1].Node.Streams.Produce("sales", asJson);
        await _stored.World.DelayAsync(30);
        Assert.Empty(first.Consumers);
        Assert.Equal(1, Count(hosts[1], 3041));

        await second.DisposeAsync();
        await _stored.World.DelayAsync(30);
        Assert.Single(first.Consumers);
    });

    [Fact]
    public void Nodes_that_all_produce_one_format_receive_each_other() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        var producers = hosts.Select(static host => host.Node.Streams.Produce("sales", new ProducerOptions<Sale> { Format = DatumFormat.Json() })).ToList();
        var consumer = hosts[1].Node.Streams.Consume<Sale>("sales");
        await producers[0].WriteAsync(Apples);
        Assert.Equal(Apples, await consumer.ReadAsync());
        Assert.Equal(1, Count(hosts[1], 3061));
    });

    [Fact]
    public void A_consumer_that_has_chosen_its_format_reports_the_mismatch_on_both_sides() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        _ = hosts[0].Node.Streams.Consume("sales", new ConsumerOptions<Sale> { Format = DatumFormat.Json() });
        var producer = hosts[1].Node.Streams.Produce<Sale>("sales");
        await _stored.World.DelayAsync(30);

        Assert.False(producer.When.Online().IsMet);
        Assert.Equal((1, 1), (Count(hosts[0], 3041), Count(hosts[1], 9475)));
    });

    [Fact]
    public void Adopted_json_with_another_naming_policy_is_refused_instead_of_read_as_defaults() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        var options = Service with { Format = DatumFormat.Json(JsonSerializerOptions.Web) };
        await hosts[0].Node.Collections.Map<string, Sale>("sales", options).SetAsync("first", Apples);
        var reader = hosts[1].Node.Collections.MapReader<string, Sale>("sales");

        var error = await Assert.ThrowsAnyAsync<MosaikException>(async () => await reader.GetAsync("first"));

        Assert.Contains("serializer options", error.ToString(), StringComparison.Ordinal);
    });

    [Theory]
    [InlineData("""[{"Sales":{"a":{"Item":"apples","Count":3,"Added":1}}}]""", true), InlineData("""[{"Sales":{"a":{}},"Top":null},{}]""", true)]
    [InlineData("""[{"sales":{}}]""", false), InlineData("""[{"Sales":{"a":{"item":"apples"}}}]""", false)]
    [InlineData("""[{"Sales":{},"top_sale":null}]""", false), InlineData("""[{"TopSale":{"Item":"apples","count":3}}]""", false)]
    public void Adopted_json_checks_the_names_at_every_depth(string json, bool isAccepted) =>
        Assert.Equal(isAccepted, JsonFormat.Adopted.GetCodec<List<Day>>().TryDecode(Encoding.UTF8.GetBytes(json), out _));

    [Fact]
    public void Readers_that_have_met_each_other_still_adopt() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(4);
        List<MapReader<string, Sale>> readers = [];
        foreach (var host in hosts[1..])
        {
            readers.Add(host.Node.Collections.MapReader<string, Sale>("sales"));
            await _stored.World.DelayAsync(90);
        }

        await _stored.CutPowerAsync(hosts[1]);
        await _stored.StartAsync(hosts[1]);
        readers[0] = hosts[1].Node.Collections.MapReader<string, Sale>("sales");
        await _stored.World.DelayAsync(90);

        await hosts[0].Node.Collections.Map<string, Sale>("sales", Service).SetAsync("first", Apples);
        foreach (var reader in readers)
            Assert.Equal(Apples, await ReadFirstAsync(reader));
    });

    [Fact]
    public void A_plain_node_joins_a_hosted_group_by_its_name_or_is_told_what_differs() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var options = new GroupOptions { Format = DatumFormat.Json(), Safety = Safety.Majority(1) };
        var key = GroupKey.FromGroupName("tally");
        var hostKey = GroupKey.FromName(UniqueId.Hash("mosaik.net/hosting/group/1"u8).Derive("tally"));
        await hosts[0].Node.Groups.Join(hostKey, static () => new Tally(), options with { IsHosted = true, Name = "tally" }).ExecuteAsync(5, new CallOptions());
        await _stored.DiscoverAllAsync();

        var joined = hosts[1].Node.Groups.Join(key, static () => new Tally(), options with { Role = GroupRole.Learner });
        var refused = hosts[2].Node.Groups.Join(key, static () => new Tally(), new GroupOptions { Format = DatumFormat.Postcard });
        await _stored.World.DelayAsync(60);

        Assert.Equal(5, (await joined.QueryAsync(default)).Result);
        Assert.Contains("DatumFormat.Json()", refused.MissingVoters, StringComparison.Ordinal);
        Assert.Equal(1, Count(hosts[0], 9474));
    });

    private static int Count(StoredWorld.Host host, int eventId) => host.Log.Lines.Count(line => line.Id == eventId);

    private static async Task<Sale> ReadFirstAsync(MapReader<string, Sale> reader)
    {
        await foreach (var _ in reader.WatchAsync())
        {
            if (reader.TryGetValue("first", out var sale))
                return sale;
        }

        throw new InvalidOperationException("The watch has ended.");
    }

    public sealed record Sale(string Item, int Count);

    public sealed record Day(Dictionary<string, Sale> Sales, Sale? TopSale);
}
