using System.Text.Json;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Services;

/// <summary>The order of a handle's calls, and what the handles of one node share.</summary>
public sealed class HandleTests : IDisposable
{
    private readonly SimulatedWorld _world = new(seed: 1);

    public void Dispose() => _world.Dispose();

    [Theory, InlineData(false, false), InlineData(true, false), InlineData(true, true)]
    public void Clearing_a_table_keeps_the_writes_that_were_called_later(bool losesLeader, bool isCanceled) => _world.Run(async () =>
    {
        List<(Network Node, Table<int, int> Table)> replicas = [];
        while (replicas.Count < 3)
        {
            var node = await StartAsync(replicas: 3);
            replicas.Add((node, node.Collections.Table<int, int>("rows")));
        }

        await _world.DelayAsync(TimeSpan.FromSeconds(15));
        var table = replicas.First(static replica => !replica.Table.SharedInstance.Group.IsLeader).Table;
        var earlier = table.SetAsync(1, 1).AsTask();
        if (losesLeader)
        {
            await earlier;
            _world.Isolate(replicas.Single(static replica => replica.Table.SharedInstance.Group.IsLeader).Node);
        }

        using var stop = new CancellationTokenSource(TimeSpan.FromMilliseconds(100), _world.Time);
        var (clear, later) = (table.ClearAsync(isCanceled ? stop.Token : default).AsTask(), table.SetAsync(2, 2).AsTask());
        await Task.WhenAll(earlier, later, isCanceled ? Assert.ThrowsAnyAsync<OperationCanceledException>(() => clear) : (Task)clear);
        Assert.Equal(isCanceled ? 3 : 2, table.Sum(static row => row.Value));
    });

    [Fact]
    public void Disposing_one_of_two_queue_handles_waits_for_its_workers() => _world.Run(async () =>
    {
        var (node, running) = (await StartAsync(), 0);
        var (first, second) = (node.Jobs.WorkQueue<int>("jobs"), node.Jobs.WorkQueue<int>("jobs"));
        var worker = first.ProcessAsync(async (_, _) =>
        {
            running++;
            await _world.DelayAsync(TimeSpan.FromSeconds(3));
            running--;
        });
        await second.EnqueueAsync(1);
        await _world.DelayAsync(TimeSpan.FromSeconds(1));
        Assert.Equal(1, running);
        await first.DisposeAsync();
        Assert.Equal(0, running);
        var successor = second.ProcessAsync(static (_, _) => Task.CompletedTask);
        await second.DisposeAsync();
        await Task.WhenAll(worker, successor);
    });

    [Fact]
    public void A_second_queue_handle_with_other_serializer_options_is_refused() => _world.Run(async () =>
    {
        var node = await StartAsync();
        node.Jobs.WorkQueue<int>("jobs");
        node.Jobs.WorkQueue<int>("jobs", new() { Format = DatumFormat.Json() });
        var other = DatumFormat.Json(new JsonSerializerOptions(JsonSerializerOptions.Default) { PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower });
        Assert.Throws<MosaikConfigurationException>(() => node.Jobs.WorkQueue<int>("jobs", new() { Format = other }));
    });

    [Fact]
    public void Queue_options_keep_their_safety_when_a_binder_writes_the_inherited_properties_back() =>
        Assert.All(new[] { null, Safety.Available, Safety.Majority(3) }, static safety =>
        {
            var options = new WorkQueueOptions { Safety = safety };
            foreach (var property in typeof(ReplicationOptions).GetProperties())
                property.SetValue(options, property.GetValue(options));
            Assert.Equal(safety, options.Safety);
        });

    private Task<Network> StartAsync(int replicas = 1) => _world.StartAsync("shop", new NetworkOptions { Replicas = replicas });
}
