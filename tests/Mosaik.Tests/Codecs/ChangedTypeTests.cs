using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Storage.Protocol;
using Mosaik.Tests.Groups;
using Mosaik.Tests.Groups.Restarts;
using static Mosaik.Tests.Codecs.ChangedTypes;
using Host = Mosaik.Tests.Groups.Restarts.StoredWorld.Host;

namespace Mosaik.Tests.Codecs;

/// <summary>
/// Every change of a stored type either works or is refused by name before anything is read or written, and a rollback finds all data.
/// </summary>
public sealed class ChangedTypeTests : IDisposable
{
    private static readonly Dictionary<string, IChange> Changes = new(StringComparer.Ordinal)
    {
        ["nullable member at the end"] = new Change<NullableAppended>(new("Ann", Tier.Gold, 500, 7), null),
        ["defaulted member at the end"] = new Change<DefaultedAppended>(new("Ann", Tier.Gold, 500, 7), null),
        ["int to long"] = new Change<Widened>(new("Ann", Tier.Gold, 500, 7), null),
        ["enum member at the end"] = new Change<EnumAppended>(new("Ann", LongerTier.Gold, 500, 7), null),
        ["renamed member"] = new Change<MemberRenamed>(new("Ann", Tier.Gold, 500, 7), null),
        ["member in the middle"] = new Change<Inserted>(new("Ann", null, Tier.Gold, 500, 7), "Inserted.Tier is member 3 in this release and member 2"),
        ["removed member in the middle"] = new Change<MiddleRemoved>(new("Ann", Tier.Gold, 7), "which has Credit before it"),
        ["removed last member"] = new Change<LastRemoved>(new("Ann", Tier.Gold, 500), "LastRemoved.Points exists only in the other release"),
        ["reordered members"] = new Change<Reordered>(new("Ann", Tier.Gold, 7, 500), "Reordered.Points is member 3 in this release and member 4"),
        ["enum member in the middle"] = new Change<EnumInserted>(new("Ann", ShiftedTier.Gold, 500, 7), "ShiftedTier.Gold has the number 2"),
        ["renamed type"] = new Change<TypeRenamed>(new("Ann", Tier.Gold, 500, 7), "shop::Client"),
    };

    private readonly StoredWorld _stored = new();

    private interface IChange
    {
        Task DeployAsync(ChangedTypeTests test, Host[] hosts, CollectionOptions options);
    }

    public static MatrixTheoryData<string, string> Deployments => new(Changes.Keys, ["all at once", "rolling", "new replica", "JSON"]);

    private GroupWorld World => _stored.World;

    public void Dispose() => _stored.Dispose();

    [Theory, Slow, MemberData(nameof(Deployments))]
    public void A_change_works_or_is_refused_by_name(string change, string deployment) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var json = DatumFormat.Json(new JsonSerializerOptions { Converters = { new JsonStringEnumConverter() } });
        var options = new CollectionOptions { Safety = Safety.Majority(3), Format = deployment == "JSON" ? json : null };
        var first = await RestartAsync<First>(hosts, options);
        await first[0].SetAsync("ann", Ann);
        await HasAsync(first, "ann", Ann);
        var updated = deployment is "all at once" or "JSON" ? hosts : hosts[2..];
        if (deployment == "new replica")
        {
            await _stored.StopAsync(hosts[2]);
            hosts[2].Disk = _stored.NewDisk();
        }

        if (deployment != "JSON" || change != "renamed member") // System.Text.Json needs [JsonPropertyName] for that
            await Changes[change].DeployAsync(this, updated, options);
        if (updated.Length == 1)
            await first[0].SetAsync("bob", Ann);
        await HasAsync(await RestartAsync<First>(updated, options), "ann", Ann);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_new_node_without_a_quorum_does_not_start_a_second_history(bool isStored) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        var options = new CollectionOptions { IsStored = isStored };
        var old = Open<First>(hosts[0], options);
        await old.SetAsync("ann", Ann);
        var next = Open<Reordered>(hosts[1], options);
        await IsRefusedAsync(next, "Reordered.Points is member 3", new("Bob", Tier.Basic, 1, 2));
        Assert.Equal(["ann"], old.Keys);
        Assert.Contains(hosts[0].Log.Lines, static line => line.Id == 4270 && line.Text.Contains("First.Credit is member 3", StringComparison.Ordinal));

        // Data in memory is gone with its last holder. Stored data comes back.
        await _stored.StopAsync(hosts[0]);
        await World.DelayAsync(30);
        Assert.Equal(!isStored, next.When.Online().IsMet);
    });

    [Fact]
    public void The_smaller_of_two_sides_that_both_have_data_is_suspended() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        World.Partition([hosts[0].Node, hosts[1].Node], [hosts[2].Node]);
        Map<string, First>[] old = [Open<First>(hosts[0], new()), Open<First>(hosts[1], new())];
        var next = Open<Reordered>(hosts[2], new());
        await old[0].SetAsync("ann", Ann);
        await next.SetAsync("ann", new("Ann", Tier.Basic, 1, 2));
        await HasAsync(old, "ann", Ann);
        World.Transports.Links.Heal();
        await _stored.DiscoverAllAsync();
        await IsRefusedAsync(next, "Reordered.Points is member 3", new("Bob", Tier.Basic, 1, 2));
        await HasAsync(old, "ann", Ann);
    });

    [Fact]
    public void A_replica_remembers_a_member_that_only_a_peer_had() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        var (old, next) = (Open<First>(hosts[0], new()), Open<NullableAppended>(hosts[1], new()));
        await next.SetAsync("ann", new("Ann", Tier.Gold, 500, 7, "ann@example.org"));
        await HasAsync([old], "ann", Ann);
        await World.DelayAsync(5);
        await _stored.CutPowerAsync(hosts);

        await HasAsync(await RestartAsync<First>(hosts[..1], new()), "ann", Ann);
        await IsRefusedAsync((await RestartAsync<DefaultedAppended>(hosts[..1], new()))[0], "Level takes the place of Email", new("Bob", Tier.Basic, 1, 2));
        await HasAsync(await RestartAsync<NullableAppended>(hosts[..1], new()), "ann", new("Ann", Tier.Gold, 500, 7, "ann@example.org"));
    });

    [Fact]
    public void A_replica_that_has_missed_a_release_recovers_from_one_that_only_its_peers_refuse() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var options = new CollectionOptions { Safety = Safety.Majority(3) };
        var first = await RestartAsync<First>(hosts, options);
        await first[0].SetAsync("ann", Ann);
        await HasAsync(first, "ann", Ann);
        await _stored.StopAsync(hosts[2]);
        await (await RestartAsync<NullableAppended>(hosts[..2], options))[0].SetAsync("bob", new("Ann", Tier.Gold, 500, 7, "bob@example.org"));
        await HasAsync(await RestartAsync<First>(hosts[..2], options), "bob", Ann);

        var reusing = (await RestartAsync<DefaultedAppended>(hosts[2..], options))[0];
        await World.DelayAsync(30);
        Assert.False(reusing.When.Online().IsMet);
        Assert.Contains(hosts[2].Log.Lines, static line => line.Id == 4270 && line.Text.Contains("Level takes the place of Email", StringComparison.Ordinal));

        await HasAsync(await RestartAsync<First>(hosts[2..], options), "bob", Ann);
    });

    [Fact]
    public void A_layout_that_cannot_be_written_is_retried_while_the_collection_works() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        var old = Open<First>(hosts[0], new());
        await old.SetAsync("ann", Ann);
        var before = LayoutOf(hosts[0], old.GroupId);
        hosts[0].Disk!.FileInUse = GroupFile.FileName;
        await Open<NullableAppended>(hosts[1], new()).SetAsync("bob", new("Ann", Tier.Gold, 500, 7, "bob@example.org"));
        await World.DelayAsync(30);
        await HasAsync([old], "bob", Ann);
        Assert.Single(hosts[0].Log.Lines, static line => line.Id == 4273);
        Assert.Equal(before, LayoutOf(hosts[0], old.GroupId));

        hosts[0].Disk!.FileInUse = null;
        await World.UntilAsync(() => LayoutOf(hosts[0], old.GroupId) != before, 30, "the layout is stored");
    });

    [Fact]
    public void A_power_loss_while_the_layout_is_replaced_leaves_one_of_the_two() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(1);
        var map = Open<First>(hosts[0], new());
        await map.SetAsync("ann", Ann);
        await _stored.StopAsync(hosts[0]);
        var (original, about) = (hosts[0].Disk!, GroupFile.Read(hosts[0].FolderOf(map.GroupId))!);
        var longer = new LayoutRecord(LayoutRecord.Parse(about.Layout!)!)
            .Merge(Layout.Create(("value", LayoutUse.Value, CanonicalCodec<NullableAppended>.Instance.Converter)));
        HashSet<string?> found = [];
        for (var steps = 0; steps < 8; steps++)
        {
            var disk = hosts[0].Disk = _stored.Copy(original);
            var folder = new GroupDirectory(hosts[0].FolderOf(map.GroupId), map.GroupId, about, initialVoterCount: 0);
            disk.OperationsLeft = steps;
            var isWritten = Record.Exception(() => folder.UpdateMetadata(history: null, layout: longer.Text)) is null;
            disk.OperationsLeft = int.MaxValue;
            disk.LosePower();
            found.Add(LayoutOf(hosts[0], map.GroupId));
            Assert.True(!isWritten || LayoutOf(hosts[0], map.GroupId) == longer.Text);
            await HasAsync(await RestartAsync<First>(hosts, new()), "ann", Ann);
            await _stored.StopAsync(hosts[0]);
        }

        Assert.Equal([about.Layout, longer.Text], found);
    });

    [Fact]
    public void A_directory_without_entries_forgets_the_release_that_created_it() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var options = new CollectionOptions { Safety = Safety.Majority(3) };
        var maps = new[] { Open<First>(hosts[0], options) };
        _ = Open<NullableAppended>(hosts[1], options);
        await World.DelayAsync(10);
        Assert.Contains("Email", LayoutRecord.Parse(LayoutOf(hosts[1], maps[0].GroupId)!)!.ToString(), StringComparison.Ordinal);
        foreach (var host in hosts)
            await _stored.StopAsync(host);

        maps = await RestartAsync<First>(hosts[..2], options);
        await (await RestartAsync<DefaultedAppended>(hosts[2..], options))[0].SetAsync("ann", new("Ann", Tier.Gold, 500, 7));
        await HasAsync(maps, "ann", Ann);
    });

    [Fact]
    public void The_step_to_a_quorum_keeps_the_layout() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(1);
        var majority = new CollectionOptions { Safety = Safety.Majority(1) };
        await Open<First>(hosts[0], new()).SetAsync("ann", Ann);
        for (var i = 0; i < 2; i++)
        {
            await IsRefusedAsync((await RestartAsync<Reordered>(hosts, majority))[0], "Reordered.Points", new("Bob", Tier.Basic, 1, 2));
            await HasAsync(await RestartAsync<First>(hosts, majority), "ann", Ann);
        }
    });

    [Fact]
    public void Empty_replicas_do_not_bootstrap_beside_a_directory_that_was_refused() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(4);
        var options = new CollectionOptions { Safety = Safety.Majority(2) };
        await (await RestartAsync<First>(hosts[..2], options))[0].SetAsync("ann", Ann);
        var maps = await RestartAsync<Reordered>(hosts, options);
        await World.DelayAsync(60);
        Assert.All(maps, static map => Assert.False(map.When.Online().IsMet));
        await HasAsync(await RestartAsync<First>(hosts, options), "ann", Ann);
    });

    [Theory, InlineData(null), InlineData("not Base64"), InlineData("AgA=")]
    public void A_directory_without_a_readable_layout_gets_that_of_the_release(string? line) => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(1);
        var map = Open<First>(hosts[0], new());
        await map.SetAsync("ann", Ann);
        await _stored.StopAsync(hosts[0]);
        var folder = hosts[0].FolderOf(map.GroupId);
        (GroupFile.Read(folder)! with { Layout = line }).Write(folder);

        await HasAsync(await RestartAsync<First>(hosts, new()), "ann", Ann);
        Assert.Equal(line is not null, hosts[0].Log.Lines.Exists(static logged => logged.Id == 4272));
        await IsRefusedAsync((await RestartAsync<Reordered>(hosts, new()))[0], "Reordered.Points", new("Bob", Tier.Basic, 1, 2));
    });

    [Fact]
    public void A_renumbered_enum_in_json_is_refused_by_peers_and_by_the_directory() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var options = new CollectionOptions { Safety = Safety.Majority(3), Format = DatumFormat.Json() };
        var first = await RestartAsync<Tuple<Size>>(hosts, options);
        await first[0].SetAsync("ann", new(Size.Large));
        await HasAsync(first, "ann", new(Size.Large));
        var joining = (await _stored.StartAsync(1))[0];
        await IsRefusedAsync(Open<Tuple<InsertedSize>>(joining, options), "InsertedSize.Large has the number 2", new(default));
        await _stored.StopAsync(joining);
        await IsRefusedAsync((await RestartAsync<Tuple<InsertedSize?>>(hosts, options))[0], "InsertedSize.Large has the number 2", new(default));
        await HasAsync(await RestartAsync<Tuple<AppendedSize, int>>(hosts, options), "ann", new(AppendedSize.Large, 0));
    });

    [Fact]
    public void A_changed_key_is_refused_in_every_format() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        var options = new CollectionOptions { Format = DatumFormat.Json() };
        await hosts[0].Node.Collections.Map<First, int>("m", options).SetAsync(Ann, 1);
        var map = hosts[1].Node.Collections.Map<NullableAppended, int>("m", options);
        await World.DelayAsync(5);
        Assert.Contains("A key is compared by its bytes", Assert.ThrowsAny<CollectionOfflineException>(() => map.Count).Message, StringComparison.Ordinal);
    });

    [Fact]
    public void A_cache_treats_incompatible_values_as_misses_and_still_invalidates() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var old = hosts[0].Node.Collections.Cache<string, First>("c");
        var (next, longer) = (hosts[1].Node.Collections.Cache<string, Reordered>("c"), hosts[2].Node.Collections.Cache<string, NullableAppended>("c"));
        await World.UntilAsync(() => old.Members.Count + next.Members.Count + longer.Members.Count == 6, 60, "the caches have met");
        await next.SetAsync("ann", new("Ann", Tier.Gold, 1, 2));
        await old.SetAsync("ann", Ann);
        Assert.False((await next.GetAsync("ann")).HasValue);
        Assert.Equal(7, (await longer.GetAsync("ann")).Value!.Points);
        Assert.Equal(Ann, (await old.GetAsync("ann")).Value);
        Assert.Contains(hosts[1].Log.Lines, static line => line.Id == 5105 && line.Text.Contains("Reordered.Points", StringComparison.Ordinal));
    });

    [Fact]
    public void A_cache_with_incompatible_keys_returns_no_wrong_value_and_still_invalidates() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(2);
        var (old, next) = (hosts[0].Node.Collections.Cache<First, int>("c"), hosts[1].Node.Collections.Cache<Reordered, int>("c"));
        await World.UntilAsync(() => old.Members.Count + next.Members.Count == 2, 60, "the caches have met");
        var sameBytes = new Reordered("Ann", Tier.Gold, Points: 500, Credit: 7);
        await next.SetAsync(sameBytes, 1);
        Assert.False((await old.GetAsync(Ann)).HasValue);
        await old.SetAsync(Ann, 2);
        Assert.False((await next.GetAsync(sameBytes)).HasValue);
        Assert.Contains(hosts[1].Log.Lines, static line => line.Id == 5105 && line.Text.Contains("Reordered.Points", StringComparison.Ordinal));
    });

    [Fact]
    public void A_broadcast_refuses_a_sender_that_it_would_misread() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);
        var sender = hosts[0].Node.Streams.Broadcast<First>("b");
        var (next, longer) = (hosts[1].Node.Streams.Broadcast<Reordered>("b"), hosts[2].Node.Streams.Broadcast<NullableAppended>("b"));
        await World.DelayAsync(10);
        await sender.SendAsync(Ann);
        Assert.Equal(7, (await longer.FirstAsync(static message => !message.IsGap)).Datum.Points);
        var hearing = next.FirstOrDefaultAsync().AsTask();
        await World.DelayAsync(10);
        Assert.False(hearing.IsCompleted);
        Assert.Contains(hosts[1].Log.Lines, static line => line.Id == 3200 && line.Text.Contains("Reordered.Points", StringComparison.Ordinal));
    });

    private static Map<string, T> Open<T>(Host host, CollectionOptions options) => host.Node.Collections.Map<string, T>("customers", options);

    private static string? LayoutOf(Host host, GroupId group) => GroupFile.Read(host.FolderOf(group))!.Layout;

    private async Task<Map<string, T>[]> RestartAsync<T>(Host[] hosts, CollectionOptions options)
    {
        foreach (var host in hosts.Where(static host => host.Running is not null))
            await _stored.StopAsync(host);
        foreach (var host in hosts)
            await _stored.StartAsync(host);
        return Array.ConvertAll(hosts, host => Open<T>(host, options));
    }

    private Task HasAsync<T>(Map<string, T>[] maps, string key, T value) => World.UntilAsync(
        () => maps.All(map => map.When.Online().IsMet && map.TryGetValue(key, out var found) && Equals(found, value)), 90, $"all have {key} = {value}");

    private async Task IsRefusedAsync<T>(Map<string, T> map, string reason, T value)
    {
        await World.UntilAsync(() => map.MissingVoters?.Contains(reason, StringComparison.Ordinal) == true, 90, $"the map says \"{reason}\"");
        Assert.Contains(reason, Assert.ThrowsAny<CollectionOfflineException>(() => map.TryGetValue("ann", out _)).Message, StringComparison.Ordinal);
        var error = await Assert.ThrowsAnyAsync<CollectionOfflineException>(() => map.SetAsync("ann", value).AsTask());
        Assert.Equal(OfflineOutcome.NotSubmitted, error.Outcome);
        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
    }

    private enum Size { Small, Large, Default = Large }

    private enum InsertedSize { Small, Medium, Large }

    private enum AppendedSize { Little, Large, Medium, Default = Medium }

    /// <param name="Ann">The stored customer as the second release has to see her.</param>
    /// <param name="Refusal">A part of the message if postcard refuses the change.</param>
    private sealed record Change<T>(T Ann, string? Refusal) : IChange
    {
        public async Task DeployAsync(ChangedTypeTests test, Host[] hosts, CollectionOptions options)
        {
            var maps = await test.RestartAsync<T>(hosts, options);
            if (Refusal is not null && options.Format is null)
            {
                foreach (var map in maps)
                    await test.IsRefusedAsync(map, Refusal, Ann);
                Assert.All(hosts, static host => Assert.False(host.Node.CheckReadiness().IsReady));
                return;
            }

            await test.HasAsync(maps, "ann", Ann);
            await maps[0].UpdateAsync("ann", static ann => ann!);
        }
    }
}
