using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Tests.Groups.Restarts;
using Host = Mosaik.Tests.Groups.Restarts.StoredWorld.Host;

namespace Mosaik.Tests.Codecs;

/// <summary>A key type may change in every way that alters no stored key.</summary>
public sealed class GrownKeyTests : IDisposable
{
    private static readonly CollectionOptions Options = new() { Safety = Safety.Majority(3) };
    private static readonly NewKey[] Keys = [new(TierV2.Basic, 1), new(TierV2.Gold, long.MaxValue), new(TierV2.Platinum, 1)];

    private readonly StoredWorld _stored = new();

    public enum RivalTier
    {
        Basic,
        Gold,
        Staff,
    }

    public enum AliasedTier
    {
        Basic,
        Gold,
        Platinum,
        Staff = Platinum,
    }

    public void Dispose() => _stored.Dispose();

    [Fact]
    public void An_old_release_fails_only_the_read_of_a_new_key() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var old = await RestartAsync<OldKey>(hosts);
        var next = (await RestartAsync<NewKey>(hosts[2]))[0];
        foreach (var key in Keys)
        {
            await next.Table.SetAsync(key, 7);
            await next.Map.SetAsync(key, 7);
            await next.Set.AddAsync(key);
            await next.Queue.SetAsync(1, key, 7);
        }

        await CheckAsync(old[0]);
        await _stored.StopAsync(hosts[1]);
        hosts[1].Disk = _stored.NewDisk();
        await CheckAsync((await RestartAsync<OldKey>(hosts[1]))[0]); // a replica that receives the state
        await CheckAsync((await RestartAsync<OldKey>(hosts))[2]); // a rollback
        next = (await RestartAsync<NewKey>(hosts))[1];
        Assert.Equal(Keys, next.Table.Select(static row => row.Key));
        Assert.True(next.Set.SetEquals(Keys) && next.Set.SetEquals(next.Map.Keys));

        await _stored.StopAsync(hosts[0]);
        await _stored.StartAsync(hosts[0]);
        var rival = hosts[0].Node.Collections.Table<RivalKey, int>("table", Options);
        await _stored.World.DelayAsync(5);
        Assert.Contains("has added as Platinum", Assert.ThrowsAny<CollectionOfflineException>(() => rival.Count).Message, StringComparison.Ordinal);
    });

    [Fact]
    public void A_migration_does_not_drop_a_key_that_it_cannot_decode() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        await (await RestartAsync<NewKey>(hosts))[0].Table.SetAsync(Keys[2], 7);
        await RestartAsync<OldKey>(hosts);
        var migration = TableMigration.From<OldKey, int, KeyValuePair<int, int>>("table", static row => [new(row.Key.Id, row.Value)], static _ => Options);
        var targets = Array.ConvertAll(hosts, host => host.Node.Collections.Table<int, int>("target", Options with { Migration = migration }));
        await _stored.World.UntilAsync(() => hosts.Any(static host => host.Log.Lines.Any(static line => line.Id == 5032)), 90, "the migration has failed");
        Assert.ThrowsAny<MosaikException>(() => targets[0].Count);
    });

    [Fact]
    public void An_added_member_is_renamed_through_an_alias_and_a_priority_is_fixed()
    {
        var grown = Of<TierV2>().Merge(Of<TierV1>());
        Assert.Null(Of<RivalTier>().FindConflict(Of<TierV2>(), keysMayGrow: true)); // a member of the first release
        Assert.NotNull(Of<RivalTier>().FindConflict(grown, keysMayGrow: true));
        Assert.NotNull(Of<TierV1>().Merge(Of<RivalTier>()).FindConflict(Of<TierV1>().Merge(grown), keysMayGrow: true));
        Assert.Null(Of<AliasedTier>().FindConflict(grown, keysMayGrow: true));
        Assert.Null(Of<RivalTier>().FindConflict(Of<AliasedTier>().Merge(grown), keysMayGrow: true));
        Assert.NotNull(Of<TierV2>("priority").FindConflict(Of<TierV1>("priority"), keysMayGrow: true));
    }

    private static Layout Of<T>(string role = "key") => Layout.Create((role, LayoutUse.Key, PostcardSerializer.Default.GetConverter<T>()));

    private static async Task CheckAsync(Handles<OldKey> old)
    {
        foreach (var handle in old.All)
        {
            await handle.CatchUpAsync();
            Assert.Equal(3, handle.Count);
        }

        var known = new OldKey(TierV1.Basic, 1);
        Assert.Equal(known, old.Table.StartingWith(TierV1.Basic).Single().Key);
        Assert.Equal(21, old.Table.Sum(static row => row.Value));
        Assert.True(old.Map[known] == 7 && old.Set.Contains(known));
        Assert.Throws<CollectionDecodingException>(() => old.Table.StartingWith(TierV1.Gold).Single().Key);
        Assert.Throws<CollectionDecodingException>(() => old.Map.Keys.ToList());
        Assert.Throws<CollectionDecodingException>(() => old.Set.ToList());
        Assert.Throws<ArgumentException>(() => old.Table.StartingWith(RivalTier.Basic));
        await old.Table.SetAsync(known, 7);
        var changes = await old.Table.WatchAsync().Take(4).ToListAsync();
        Assert.Throws<CollectionDecodingException>(() => changes[2].Key);
        Assert.Equal(known, changes[3].Key);
    }

    private async Task<Handles<T>[]> RestartAsync<T>(params Host[] hosts)
        where T : notnull
    {
        foreach (var host in hosts.Where(static host => host.Running is not null))
            await _stored.StopAsync(host);
        foreach (var host in hosts)
            await _stored.StartAsync(host);
        var handles = hosts.Select(static host => host.Node.Collections).Select(static open => new Handles<T>(
            open.Table<T, int>("table", Options), open.Map<T, int>("map", Options), open.Set<T>("set", Options),
            open.PriorityQueue<int, T, int>("queue", options: Options))).ToArray();
        await _stored.World.UntilAsync(() => handles.SelectMany(static h => h.All).All(static h => h.When.Online().IsMet), 90, "all are online");
        return handles;
    }

    [WireName("shop::Key")]
    public sealed record OldKey(TierV1 Tier, int Id);

    [WireName("shop::Key")]
    public sealed record NewKey(TierV2 Tier, long Id);

    [WireName("shop::Key")]
    public sealed record RivalKey(RivalTier Tier, long Id);

    private sealed record Handles<T>(Table<T, int> Table, Map<T, int> Map, Set<T> Set, PriorityQueue<int, T, int> Queue)
        where T : notnull
    {
        public CollectionReader[] All => [Table, Map, Set, Queue];
    }
}
