using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Tests.Collections;
using Mosaik.Tests.Groups.Restarts;

namespace Mosaik.Tests.Codecs;

/// <summary>Two releases of a value type share one collection, in a rolling update and in a rollback.</summary>
public sealed class SecondReleaseTests : IDisposable
{
    private static readonly DatumFormat Json = DatumFormat.Json(new JsonSerializerOptions { Converters = { new JsonStringEnumConverter() } });

    private readonly CollectionWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory, InlineData(false), InlineData(true)]
    public void A_new_release_reads_old_values_from_the_log(bool isJson) => _world.Run(async () =>
    {
        var (old, next) = await OpenAsync(isJson);
        await _world.ReachAsync(await old.SetAsync("ann", new("Ann", 7)), next);
        Assert.Equal(new CustomerV2("Ann", 7), next["ann"]);
        Assert.True(await next.TryCompareExchangeAsync("ann", next["ann"], next["ann"] with { Email = "ann@example.org" }));
        Assert.Equal(new CustomerV1("Ann", 7), (await old.GetAsync("ann")).Value);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void Saved_states_survive_an_upgrade_a_rollback_and_another_upgrade(bool isJson)
    {
        using var stored = new StoredWorld();
        stored.Run(async () =>
        {
            var host = (await stored.StartAsync(1))[0];
            var options = OptionsOf(isJson) with { Safety = Safety.Majority(1) };
            await RunReleaseAsync<CustomerV1>(map => map.SetAsync("ann", new("Ann", 7)).AsTask(), new(new string('x', 3000), 0));
            await RunReleaseAsync<CustomerV2>(
                map => map.UpdateAsync("ann", static ann => ann! with { Email = "ann@example.org" }).AsTask(), new(new string('x', 3000), 0));
            await RunReleaseAsync<CustomerV1>(map => map.UpdateAsync("ann", static ann => ann! with { Points = 8 }).AsTask(), new(new string('x', 3000), 0));
            await RunReleaseAsync<CustomerV2>(
                async map => Assert.Equal(new CustomerV2("Ann", 8, Email: "ann@example.org"), (await map.GetAsync("ann")).Value), new("", 0));

            // The filler makes the node save its state and drop the log, so the next release starts from that state.
            async Task RunReleaseAsync<T>(Func<Map<string, T>, Task> work, T filler)
            {
                var map = host.Node.Collections.Map<string, T>("customers", options);
                await map.CatchUpAsync();
                await work(map);
                for (var i = 0; i < 120; i++)
                    await map.SetAsync("filler", filler);
                await stored.World.DelayAsync(2);
                Assert.Contains(host.FolderOf(map.GroupId).ListFiles(), static name => name.EndsWith(".state", StringComparison.Ordinal));
                await stored.CutPowerAsync(host);
                await stored.StartAsync(host);
            }
        });
    }

    [Theory, InlineData(false), InlineData(true)]
    public void An_old_replica_keeps_appended_members_and_serves_them_to_a_new_one(bool isJson) => _world.Run(async () =>
    {
        var options = new CollectionOptions { Format = isJson ? Json : null };
        var nodes = await _world.StartAsync(2);
        await using var old = nodes[0].Collections.Map<string, CustomerV1>("customers", options);
        var next = nodes[1].Collections.Map<string, CustomerV2>("customers", options);
        await _world.OnlineAsync(old, next);
        await _world.ReachAsync(await next.SetAsync("ann", new("Ann", 7, Email: "ann@example.org")), old);
        await next.DisposeAsync();

        await using var late = (await _world.JoinAsync(nodes)).Collections.Map<string, CustomerV2>("customers", options);
        await _world.ReachAsync(await old.SetAsync("bob", new("Bob", 1)), late);
        Assert.Equal("ann@example.org", late["ann"].Email);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_comparison_that_differs_in_an_appended_member_fails_on_every_replica(bool isJson) => _world.Run(async () =>
    {
        var (old, next) = await OpenAsync(isJson);
        await next.SetAsync("ann", new("Ann", 7, Email: "a@example.org"));
        Assert.False(await next.TryCompareExchangeAsync("ann", new CustomerV2("Ann", 7, Email: "b@example.org"), new CustomerV2("Ann", 500)));
        Assert.False(await next.TryCompareExchangeAsync("ann", new CustomerV2("Ann", 7), new CustomerV2("Ann", 500)));
        Assert.Equal(7, (await old.GetAsync("ann")).Value!.Points);
        Assert.Equal(BytesOf(next), BytesOf(old));
    });

    [Theory, InlineData(false), InlineData(true)]
    public void Concurrent_updates_of_two_releases_lose_nothing(bool isJson) => _world.Run(async () =>
    {
        const int Rounds = 30;
        var (old, next) = await OpenAsync(isJson);
        await _world.ReachAsync(await old.SetAsync("ann", new("Ann", 0)), next);
        await Task.WhenAll(
            RepeatAsync(() => old.UpdateAsync("ann", static ann => ann! with { Points = ann.Points + 1 }).AsTask()),
            RepeatAsync(() => next.UpdateAsync("ann", static ann => ann! with { Email = ann.Email + "x" }).AsTask()),
            RepeatAsync(async () =>
            {
                for (var attempt = 0; old["ann"] is var ann && !await old.TryCompareExchangeAsync("ann", ann, ann with { Points = ann.Points + 1 }); attempt++)
                    Assert.InRange(attempt, 0, 3 * Rounds);
            }));
        Assert.Equal(new CustomerV2("Ann", 2 * Rounds, Email: new string('x', Rounds)), (await next.GetAsync("ann")).Value);
        await old.CatchUpAsync();
        Assert.Equal(BytesOf(next), BytesOf(old));

        static async Task RepeatAsync(Func<Task> update)
        {
            for (var i = 0; i < Rounds; i++)
                await update();
        }
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_comparison_on_a_stale_replica_finds_the_value_that_another_release_has_written(bool isJson) => _world.Run(async () =>
    {
        var (old, next) = await OpenAsync(isJson);
        foreach (var key in new[] { "a", "b" })
        {
            await next.SetAsync(key, new("Ann", 7, Email: "ann@example.org"));
            if (key == "a")
                Assert.True(await old.TryCompareExchangeAsync(key, new CustomerV1("Ann", 7), new CustomerV1("Ann", 8)));
            else
                await old.CompareExchangeAsync(key, new CustomerV1("Ann", 7), new CustomerV1("Ann", 8));
            Assert.Equal(new CustomerV2("Ann", 8, Email: "ann@example.org"), (await next.GetAsync(key)).Value);
        }
    });

    [Theory, InlineData(false), InlineData(true)]
    public void Registers_queues_and_sequences_compare_what_the_release_knows(bool isJson) => _world.Run(async () =>
    {
        var (nodes, options) = (await _world.StartAsync(2), OptionsOf(isJson));
        var (old, next) = (nodes[0].Collections, nodes[1].Collections);
        var (before, after) = (new CustomerV2("Ann", 7, Email: "e"), new CustomerV2("Ann", 8, Email: "e"));
        var (oldRegister, register) = (old.Register<CustomerV1>("r", options), next.Register<CustomerV2>("r", options));
        var (oldQueue, queue) = (old.PriorityQueue<int, string, CustomerV1>("q", options: options), next.PriorityQueue<int, string, CustomerV2>("q", options: options));
        var (oldVec, vec) = (old.Vec<CustomerV1>("v", options), next.Vec<CustomerV2>("v", options));
        await register.WriteAsync(before);
        await queue.SetAsync(1, "ann", before);
        await vec.PushBackManyAsync([after, before]);

        Assert.True(await oldRegister.TryCompareExchangeAsync(new CustomerV1("Ann", 7), new CustomerV1("Ann", 8)));
        Assert.True(await oldQueue.TryCompareExchangeValueAsync("ann", new CustomerV1("Ann", 7), new CustomerV1("Ann", 8)));
        await oldVec.CatchUpAsync();
        Assert.Equal(after, (await register.GetAsync()).Value);
        Assert.Equal(after, (await queue.GetAsync("ann")).Value.Value);
        Assert.Equal((1, -1), (oldVec.IndexOf(new("Ann", 7)), oldVec.IndexOf(new("Ann", 9))));
    });

    [Theory, InlineData(false), InlineData(true)]
    public void An_undecodable_value_fails_its_own_read_only(bool isJson) => _world.Run(async () =>
    {
        var (old, next) = await OpenAsync(isJson);
        await _world.ReachAsync(await next.SetManyAsync([new("ann", new("Ann", 7, TierV2.Platinum)), new("bob", new("Bob", 1))]), old);

        var error = Assert.Throws<CollectionDecodingException>(() => old["ann"]);
        Assert.Equal("ann", error.Key);
        Assert.Contains("at 'ann' in the collection customers", error.Message, StringComparison.Ordinal);
        Assert.Contains(nameof(CustomerV1), error.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<CollectionDecodingException>(() => old.GetAsync("ann").AsTask());
        await Assert.ThrowsAsync<CollectionDecodingException>(() => old.UpdateAsync("ann", static _ => new("Ann", 0)).AsTask());
        Assert.Equal(["ann", "bob"], old.Keys.Order());
        Assert.Equal(1, old["bob"].Points);
        Assert.Equal(TierV2.Platinum, (await next.GetAsync("ann")).Value!.Tier);

        await old.SetAsync("ann", new("Ann", 9));
        Assert.Equal(9, old["ann"].Points);
    });

    [Fact]
    public void A_collection_that_has_failed_does_not_look_empty()
    {
        using var stored = new StoredWorld();
        stored.Run(async () =>
        {
            var host = (await stored.StartAsync(1))[0];
            var map = host.Node.Collections.Map<string, int>("stock", new() { Safety = Safety.Majority(1) });
            await map.SetAsync("apple", 1);
            host.Disk!.OperationsLeft = 0;
            await Assert.ThrowsAnyAsync<MosaikException>(() => map.SetAsync("pear", 2).AsTask());
            var failure = await Assert.ThrowsAsync<GroupTerminatedException>(() => map.Completion);

            var error = Assert.Throws<CollectionClosedException>(() => map.TryGetValue("apple", out _));
            Assert.Contains(failure.InnerException!.Message, error.Message, StringComparison.Ordinal);
            Assert.Throws<CollectionClosedException>(() => map.Count);
            Assert.Throws<CollectionClosedException>(() => map.ToArray());
            await Assert.ThrowsAsync<CollectionClosedException>(() => map.GetAsync("apple").AsTask());
            await Assert.ThrowsAsync<CollectionClosedException>(() => map.WatchAsync().FirstAsync().AsTask());
        });
    }

    private static CollectionOptions OptionsOf(bool isJson) => new() { Format = isJson ? Json : null, Safety = Safety.Majority(2) };

    private static string BytesOf(CollectionReader collection) => Convert.ToHexString(collection.State.Items[0].Bytes);

    private async Task<(Map<string, CustomerV1> Old, Map<string, CustomerV2> Next)> OpenAsync(bool isJson)
    {
        var nodes = await _world.StartAsync(2);
        var old = nodes[0].Collections.Map<string, CustomerV1>("customers", OptionsOf(isJson));
        var next = nodes[1].Collections.Map<string, CustomerV2>("customers", OptionsOf(isJson));
        await _world.OnlineAsync(old, next);
        return (old, next);
    }
}
