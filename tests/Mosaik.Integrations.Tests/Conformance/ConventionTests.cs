using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Integrations.Tests.Conformance;

/// <summary>The members that CONTRIBUTING.md#api-convention requires.</summary>
public sealed class ConventionTests : IDisposable
{
    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory, InlineData(typeof(Map<,>)), InlineData(typeof(Table<,>)), InlineData(typeof(Cache<,>))]
    public void Keyed_types_use_the_same_names(Type type) => Assert.All(
        ["When", "Count", "TryGetValue", "GetAsync", "SetAsync", "GetOrAddAsync", "RemoveAsync", "ClearAsync"], name => Assert.NotEmpty(type.GetMember(name)));

    [Fact]
    public void Racing_callers_get_one_row_and_clearing_follows_earlier_writes() => _world.Run(async () =>
    {
        Table<int, int>[] tables = [(await StartAsync()).Collections.Table<int, int>("rows"), (await StartAsync()).Collections.Table<int, int>("rows")];
        var values = await Task.WhenAll(Enumerable.Range(0, 4).Select(i => tables[i % 2].GetOrAddAsync(0, async (_, _) =>
        {
            await _world.DelayAsync(TimeSpan.FromSeconds(1));
            return i;
        }, TimeSpan.FromHours(1)).AsTask()));
        Assert.Equal(Assert.Single(values.Distinct()), await tables[0].GetOrAddAsync(0, static (_, _) => throw new InvalidOperationException()));
        Assert.NotNull(tables[0].Find(0)?.ExpiresAt);
        Assert.Equal((true, false), (await tables[0].TryRemoveAsync(0), await tables[1].TryRemoveAsync(0)));

        var writes = Task.WhenAll(Enumerable.Range(0, 20).Select(i => tables[1].SetAsync(i, i).AsTask()));
        await tables[0].When.Reaches(await tables[1].ClearAsync());
        await writes;
        Assert.All(tables, Assert.Empty);
    });

    [Fact]
    public void A_cache_is_online_when_it_has_the_entries_of_its_peers() => _world.Run(async () =>
    {
        (await StartAsync()).Collections.Cache<int, int>("pages").Set(1, 2);
        var cache = (await StartAsync()).Collections.Cache<int, int>("pages");
        await cache.When.Online();
        Assert.Equal((true, 2), (cache.TryGetValue(1, out var value), value));
    });

    [Fact]
    public void A_queue_handle_owns_its_workers_and_shares_its_options() => _world.Run(async () =>
    {
        var node = await StartAsync();
        var (first, second) = (node.Jobs.WorkQueue<int>("jobs", new() { ConsumerGroups = ["a"] }), node.Jobs.WorkQueue<int>("jobs"));
        Assert.Throws<MosaikConfigurationException>(() => node.Jobs.WorkQueue<int>("jobs", new() { ConsumerGroups = ["b"] }));
        Assert.Throws<MosaikConfigurationException>(() => node.Jobs.WorkQueue<int>("jobs", new() { MaxBytes = 2000 }));
        Assert.Throws<MosaikConfigurationException>(() => node.Jobs.WorkQueue<int>("jobs", new() { Format = DatumFormat.Postcard }));
        var stopped = first.ProcessAsync(static (_, _) => Task.CompletedTask);
        var running = second.ProcessAsync((_, _) => _world.DelayAsync(TimeSpan.FromSeconds(3)), new() { ConsumerGroup = "a" });
        await first.DisposeAsync();
        await stopped;
        await Assert.ThrowsAsync<ObjectDisposedException>(async () => await first.EnqueueAsync(1));
        Assert.True(await second.EnqueueAsync(1));
        await _world.DelayAsync(TimeSpan.FromSeconds(1));
        Assert.False(running.IsCompleted);

        var closing = second.DisposeAsync();
        Assert.Throws<InvalidOperationException>(() => node.Jobs.WorkQueue<int>("jobs"));
        await closing;
        await running;
    });

    [Fact]
    public void A_fenced_replica_does_not_return_its_write_once_value() => Deployment.Run("once", 1, static async cluster =>
    {
        var older = (await cluster.FillAsync())[0];
        await cluster.CrashAsync(older);
        var younger = await cluster.StartAsync();
        var once = (Once<int>)younger.Handle.Owner;
        await once.WriteAsync(2);
        older = await cluster.StartAsync(restartOf: older);
        await cluster.UntilAsync(() => once.SharedInstance.BlockingSuspension is not null && older.Status.Core.Conflict is not null);
        var value = once.WaitForValueAsync();
        Assert.Null(await older.Group.KeepHistoryAsync([Assert.NotNull(younger.Status.Core.History?.Id)]));
        Assert.Equal(1, await value);
    });

    [Fact]
    public void A_group_with_a_key_rejects_a_secret() => _world.Run(async () =>
    {
        var node = await StartAsync();
        Assert.Throws<MosaikConfigurationException>(() => node.Groups.Join(GroupKey.FromSecret("key"), new GroupOptions { Secret = UniqueId.From("secret") }));
    });

    private Task<Network> StartAsync() => _world.StartAsync("shop", new() { Replicas = 1 });
}
