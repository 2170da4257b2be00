using Mosaik.Groups;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Networking;
using Mosaik.Storage.Driver;

namespace Mosaik.Tests.Readiness;

/// <summary>The cluster id is one stable value, and a node that is configured with it never starts empty.</summary>
public sealed class ClusterIdTests : IDisposable
{
    private const string Wrong = "01900000-0000-7000-8000-000000000001";

    private readonly ServiceWorld _shop = new();

    public void Dispose() => _shop.Dispose();

    [Theory, InlineData(false), InlineData(true)]
    public void Replicas_behind_a_firewall_neither_bootstrap_nor_become_ready(bool rejects) => _shop.World.Run(async () =>
    {
        await CreateAsync();
        _shop.Rejects = rejects;
        _shop.Separate([1, 2, 3], [4, 5, 6, 7]);
        await _shop.DeployAsync([4, 5, 6], "stock");
        await _shop.StartAsync(7);
        var available = _shop[4].Collections.Map<int, int>("visits", new() { Safety = Safety.Available });
        await _shop.StayUnreadyAsync(90, 4, 5, 6, 7);
        Assert.False(_shop.Map(4).When.Online().IsMet);
        Assert.False(available.When.Online().IsMet);

        _shop.World.Transports.Links.Heal();
        await _shop.UntilReadyAsync(4, 5, 6, 7);
        Assert.Equal(3, _shop.Map(4)["apples"]);
    });

    [Fact]
    public void The_id_outlives_all_first_pods_and_collections() => _shop.World.Run(async () =>
    {
        await CreateAsync();
        for (var pod = 4; pod <= 9; pod++)
        {
            await _shop.DeployAsync([pod], pod <= 6 ? ["stock", "orders"] : ["orders"]);
            await _shop.UntilReadyAsync(pod);
            await _shop.StopAsync(pod - 3);
        }

        await _shop.Map(9, "orders").SetAsync("first", 1);
        Assert.Equal(_shop.ClusterId, _shop.IdOf(9));
    });

    [Theory, InlineData(false), InlineData(true)]
    public void The_id_survives_a_full_restart_with_a_release_that_has_only_a_new_collection(bool isConfigured) => _shop.World.Run(async () =>
    {
        _shop.HasVolumes = true;
        var id = await CreateAsync();
        await _shop.StopAsync(1, 2, 3);
        _shop.ClusterId = isConfigured ? id : null;
        await _shop.DeployAsync([1, 2, 3], "orders");
        await _shop.Map(1, "orders").SetAsync("first", 1);
        Assert.Equal(id, _shop.IdOf(1));
    });

    [Theory, InlineData(false), InlineData(true)]
    public void Directories_of_an_earlier_version_take_the_configured_id_or_a_new_one(bool isConfigured) => _shop.World.Run(async () =>
    {
        _shop.HasVolumes = true;
        var id = await CreateAsync();
        await _shop.StopAsync(1, 2, 3);
        for (var pod = 1; pod <= 3; pod++)
            _shop.VolumeOf(pod).Root.Delete(ClusterFile.Name);
        _shop.ClusterId = isConfigured ? id : null;
        await _shop.DeployAsync([1, 2, 3], "stock");
        await _shop.UntilReadyAsync(1, 2, 3);
        await _shop.DelayAsync(2);
        Assert.NotNull(_shop.IdOf(1));
        Assert.Equal(isConfigured, _shop.IdOf(1) == id);
    });

    [Fact]
    public void Services_that_were_bootstrapped_apart_show_the_older_id_and_accept_both() => _shop.World.Run(async () =>
    {
        var (older, younger) = await CreateTwoAsync();
        _shop.World.Transports.Links.Heal();
        await _shop.DelayAsync(40);
        Assert.Equal((older, older), (_shop.IdOf(1), _shop.IdOf(4)));

        await _shop.StopAsync(4, 5, 6);
        _shop.ClusterId = younger;
        await _shop.DeployAsync([7], "stock");
        await _shop.UntilReadyAsync(7);
    });

    [Fact]
    public void Two_configured_clusters_that_meet_keep_their_own_data() => _shop.World.Run(async () =>
    {
        _shop.HasVolumes = true;
        var (older, younger) = await CreateTwoAsync("stock");
        await _shop.StopAsync(1, 2, 3, 4, 5, 6);
        _shop.World.Transports.Links.Heal();
        _shop.ClusterId = older;
        await _shop.DeployAsync([1, 2, 3], "stock");
        _shop.ClusterId = younger;
        await _shop.DeployAsync([4, 5, 6, 7], "stock");
        await _shop.DelayAsync(40);
        await _shop.UntilReadyAsync(1, 2, 3, 4, 5, 6, 7);
        Assert.Equal(["apples"], _shop.Map(1).Keys);
        Assert.Equal(["first"], _shop.Map(7).Keys);
        Assert.Contains(_shop.Log.Lines, static line => line.Id == 4353);
    });

    [Fact]
    public void A_volume_of_another_cluster_is_refused_among_the_right_peers() => _shop.World.Run(async () =>
    {
        _shop.HasVolumes = true;
        var (older, younger) = await CreateTwoAsync();
        await _shop.StopAsync(1, 2, 3);
        _shop.World.Transports.Links.Heal();
        _shop.ClusterId = younger;
        await _shop.DeployAsync([1], "mails");
        await _shop.StayUnreadyAsync(30, 1);
        Assert.Contains($"the data directory belongs to cluster {older}", _shop.Readiness(1), StringComparison.Ordinal);
        Assert.Equal(younger, _shop.IdOf(4));
    });

    [Fact]
    public void A_service_that_has_lost_its_data_does_not_start_empty_beside_another_service() => _shop.World.Run(async () =>
    {
        var id = await CreateAsync();
        _shop.ClusterId = null;
        await _shop.DeployAsync([4, 5, 6], "mails");
        await _shop.UntilReadyAsync(4, 5, 6);
        await _shop.StopAsync(1, 2, 3);
        _shop.ClusterId = id;
        await _shop.DeployAsync([7], "stock");
        await _shop.StayUnreadyAsync(40, 7);
        await _shop.DeployAsync([8, 9], "stock");
        for (var pod = 7; pod <= 9; pod++)
            await _shop[pod].Collections.MapReader<string, int>("mails").When.Online();
        await _shop.StayUnreadyAsync(90, 7, 8, 9);
        Assert.Equal(id, _shop.IdOf(7));
        Assert.Contains("has no data of that cluster", _shop.Readiness(7), StringComparison.Ordinal);
    });

    [Fact]
    public void A_map_shared_with_another_service_does_not_let_isolated_replicas_start_their_own_map_empty() => _shop.World.Run(async () =>
    {
        await _shop.DeployAsync([4, 5, 6], "mails");
        await CreateAsync();
        await _shop.StopAsync(3);
        _shop.Rejects = true;
        _shop.Separate([1, 2], [7, 8, 9]);
        await _shop.DeployAsync([7], "mails", "stock");
        await _shop.StayUnreadyAsync(60, 7);
        await _shop.DeployAsync([8, 9], "mails", "stock");
        await _shop.StayUnreadyAsync(90, 7, 8, 9);
        Assert.True(_shop.Map(7, "mails").When.Online().IsMet);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_wrong_value_is_refused_and_leaves_no_trace(bool hasVolumes) => _shop.World.Run(async () =>
    {
        _shop.HasVolumes = hasVolumes;
        var id = await CreateAsync();
        await _shop.StopAsync(3);
        _shop.ClusterId = Wrong;
        await _shop.DeployAsync([3], "stock");
        await _shop.StayUnreadyAsync(30, 3);
        Assert.Contains($"to cluster {id}; correct that setting", _shop.Readiness(3), StringComparison.Ordinal);
        Assert.False(_shop.Map(3).When.Online().IsMet);
        Assert.Contains(_shop.Log.Lines, static line => line.Id == 4201);

        await _shop.StopAsync(3);
        _shop.ClusterId = id;
        await _shop.DeployAsync([3], "stock");
        await _shop.UntilReadyAsync(3);
        Assert.Equal(id, _shop.IdOf(3));
    });

    [Fact]
    public void A_value_that_is_no_id_is_rejected_at_startup() => _shop.World.Run(async () =>
    {
        _shop.ClusterId = "production";
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => _shop.StartAsync(1));
        Assert.Contains("ClusterId", error.Message, StringComparison.Ordinal);
    });

    [Fact]
    public void Announced_ids_are_bounded_and_never_displace_the_configured_one()
    {
        Guid[] ids = [.. Enumerable.Range(0, 20).Select(static i => ClusterCore.NewId(DateTimeOffset.UnixEpoch.AddYears(i), ~(ulong)i))];
        var bytes = DefinitionCodec.Encode([], ids);
        Assert.Equal(ids[..ClusterCore.MaxIds], DefinitionCodec.DecodeClusterIds(bytes));
        Assert.All(Enumerable.Range(0, bytes.Length), length => Assert.Empty(DefinitionCodec.DecodeClusterIds(bytes.AsSpan(0, length))));

        var single = DefinitionCodec.Encode([], ids[..1]);
        Assert.Empty(DefinitionCodec.DecodeClusterIds([(byte)(single[0] - 1), .. single[1..^1]])); // a record without its flag

        var core = new ClusterCore(ids[^1]);
        core.MergePeerIds([[.. ids]]);
        Assert.Equal([.. ids[..(ClusterCore.MaxIds - 1)], ids[^1]], core.Ids);
    }

    [Fact]
    public void A_node_that_announces_both_ids_does_not_unite_two_configured_clusters()
    {
        var (own, other) = (ClusterCore.NewId(DateTimeOffset.UnixEpoch, 4), ClusterCore.NewId(DateTimeOffset.UnixEpoch, 8));
        var core = new ClusterCore(own);
        core.MergePeerIds([[own], [other], [own, other]]);
        Assert.Equal([own], core.Ids);
    }

    [Fact]
    public void A_configured_node_adopts_the_ids_of_a_peer_without_the_setting_only_when_it_finds_its_cluster()
    {
        Guid[] ids = [.. Enumerable.Range(1, 4).Select(static i => ClusterCore.NewId(DateTimeOffset.UnixEpoch, 4 * (ulong)i))];
        var core = new ClusterCore(ids[0]);
        core.MergePeerIds([Announce(ids[..2], isConfigured: false)]);
        core.MergePeerIds([Announce(ids, isConfigured: false)]);
        Assert.Equal(ids[..2], core.Ids);
        core.MergePeerIds([Announce(ids[..3], isConfigured: true)]);
        Assert.Equal(ids[..3], core.Ids);

        static AnnouncedIds Announce(Guid[] ids, bool isConfigured) => DefinitionCodec.DecodeClusterIds(DefinitionCodec.Encode([], ids, isConfigured: isConfigured));
    }

    /// <summary>Runs the first deployment, and configures later pods with its id.</summary>
    private async Task<string?> CreateAsync()
    {
        await _shop.DeployAsync([1, 2, 3], "stock", "prices");
        await _shop.Map(1).SetAsync("apples", 3);
        await _shop.UntilReadyAsync(1, 2, 3);
        await _shop.DelayAsync(2);
        Assert.Contains(_shop.Log.Lines, static line => line.Id == 4350);
        return _shop.ClusterId = Assert.Single(Enumerable.Range(1, 3).Select(_shop.IdOf).Distinct());
    }

    private async Task<(string? Older, string? Younger)> CreateTwoAsync(string map = "mails")
    {
        var older = await CreateAsync();
        (_shop.ClusterId, _shop.Rejects) = (null, true);
        _shop.Separate([1, 2, 3], [4, 5, 6]);
        for (var pod = 4; pod <= 6; pod++)
        {
            await _shop.StartAsync(pod, static options => options with { WaitForPeers = false });
            _shop.Map(pod, map);
        }

        await _shop.Map(4, map).SetAsync("first", 1);
        await _shop.DelayAsync(2);
        Assert.NotEqual(older, _shop.IdOf(4));
        return (older, _shop.IdOf(4));
    }
}
