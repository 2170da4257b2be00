using System.Net;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Networking;

/// <summary>The safe defaults and the graceful stop of a node without a host.</summary>
public sealed class PresetTests : IDisposable
{
    private const string Key = "a key that only tests have";

    private readonly SimulatedWorld _world = new();
    private readonly ListLogger _log = new();

    private NetworkOptions Safe => NetworkOptions.SafeDefaults with { Key = Key, BindAddresses = [new(IPAddress.Loopback, 0)], LoggerFactory = _log };

    public void Dispose() => _world.Dispose();

    [Fact]
    public async Task The_safe_defaults_require_a_key_at_the_start_and_the_rest_for_replicated_data()
    {
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => Network.StartAsync("shop", Safe with { Key = null }).AsTask());
        Assert.Equal(["Key"], GetMissing(error));

        await using var node = await Network.StartAsync("shop", Safe with { Groups = new() }); // replacing nested options must keep the checks
        await using var producer = node.Streams.Produce<int>();
        error = Assert.Throws<MosaikConfigurationException>(() => node.Collections.Map<string, int>("stock"));
        Assert.Equal(["Replicas", "Peers", "DataDirectory"], GetMissing(error));
        Assert.DoesNotContain("Mosaik:", error.Message, StringComparison.Ordinal);

        static IEnumerable<string> GetMissing(Exception error) => error.Message.Split("- NetworkOptions.")[1..].Select(static line => line.Split(' ')[0]);
    }

    [Fact]
    public void A_reader_needs_no_replicas_or_directory_but_a_writer_beside_it_does() => _world.Run(async () =>
    {
        var options = NetworkOptions.SafeDefaults with { Key = Key };
        var console = await _world.StartAsync("shop", options);
        var reader = console.Collections.MapReader<string, int>("stock");
        Assert.Throws<MosaikConfigurationException>(() => console.Collections.Map<string, int>("stock"));

        var service = await _world.StartAsync("shop", options with { Replicas = 1, Allow = Allowances.NoPersistence });
        await reader.When.Reaches(await service.Collections.Map<string, int>("stock").SetAsync("apple", 3));
        Assert.Equal(3, reader["apple"]);
        Assert.Throws<MosaikConfigurationException>(() => console.Collections.Map<string, int>("stock", new() { Safety = Safety.Majority(1) }));
    });

    [Fact]
    public void The_safe_defaults_use_json_refuse_early_reads_and_log_findings() => _world.Run(async () =>
    {
        var options = NetworkOptions.SafeDefaults with { Key = Key, Replicas = 3, Allow = Allowances.NoPersistence, LoggerFactory = _log };
        var first = await _world.StartAsync("shop", options);
        var stock = first.Collections.Map<string, int>("stock");
        Assert.Equal(DatumFormat.Json(), first.Groups.Context.DefaultFormat);
        Assert.ThrowsAny<CollectionOfflineException>(() => stock.ContainsKey("apple"));

        for (var i = 0; i < 2; i++)
            _ = (await _world.StartAsync("shop", options)).Collections.Map<string, int>("stock");
        await stock.When.Online();
        await _world.DelayAsync(TimeSpan.FromMinutes(2));
        Assert.Contains(_log.Lines, static line => line.Text.StartsWith("Health finding cluster-id-missing", StringComparison.Ordinal));
    });

    [Fact]
    public void A_stop_request_cancels_the_work_before_the_node_leaves_gracefully() => _world.Run(async () =>
    {
        var (node, peer) = (await _world.StartAsync("shop"), await _world.StartAsync("shop"));
        using var request = new CancellationTokenSource(TimeSpan.FromMinutes(1), _world.Time);
        var wasRunning = false;
        await node.RunAsync(
            async stop =>
            {
                await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await node.Streams.Consume<int>().ReadAsync(stop));
                await _world.DelayAsync(TimeSpan.FromSeconds(1));
                wasRunning = peer.Discovery.Catalog.PeersCount == 1;
                stop.ThrowIfCancellationRequested();
            },
            request.Token);
        Assert.True(wasRunning);
        Assert.Equal(0, peer.Discovery.Catalog.PeersCount);
    });

    [Fact]
    public void Work_that_ignores_its_token_is_abandoned_with_a_warning() => _world.Run(async () =>
    {
        var node = await _world.StartAsync("shop", new NetworkOptions { LoggerFactory = _log });
        await node.RunAsync(_ => _world.DelayAsync(TimeSpan.FromDays(1)), new CancellationToken(canceled: true));
        Assert.True(node.Local.IsGracefulShutdown);
        Assert.Contains(_log.Lines, static line => line.Id == 9460);
    });

    [Fact]
    public void A_failure_of_the_work_or_of_the_node_is_thrown() => _world.Run(async () =>
    {
        var node = await _world.StartAsync("shop");
        await Assert.ThrowsAsync<OperationCanceledException>(() => node.RunAsync(static _ => throw new OperationCanceledException("a timeout of the work")));
        Assert.True(node.Local.IsGracefulShutdown);

        var failing = await _world.StartAsync("shop");
        var consumer = failing.Streams.Consume<int>();
        var run = failing.RunAsync(async stop => await consumer.ReadAsync(stop));
        failing.Local.Fail("the test", new InvalidDataException());
        await Assert.ThrowsAsync<InvalidDataException>(() => run);
    });
}
