using System.Net;
using Microsoft.Extensions.Options;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Orleans;
using Mosaik.Orleans.Driver;
using Mosaik.Orleans.Protocol;
using Mosaik.Testing;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Mosaik.Integrations.Tests.Silos;

/// <summary>Orleans' membership table contract, on three full nodes in simulated time.</summary>
public sealed class MembershipTableTests : IDisposable
{
    private static readonly DateTime Noon = new(2030, 1, 1, 12, 0, 0, DateTimeKind.Utc);
    private static readonly ClusterOptions Cluster = new() { ServiceId = "shop", ClusterId = "blue" };

    private readonly SimulatedWorld _world = new();
    private readonly List<Network> _nodes = [];
    private readonly List<MembershipGroup> _groups = [];
    private readonly List<MembershipTable> _tables = [];

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_row_is_read_everywhere_as_it_was_written() => Run(async () =>
    {
        var empty = await _tables[0].ReadAllAsync();
        Assert.Equal((0, 0), (empty.Members.Count, empty.Version.Version));
        var entry = Entry(1);
        (entry.RoleName, entry.UpdateZone, entry.FaultZone) = ("röle", 2, 3);
        entry.AddSuspector(SiloAddress.New(IPAddress.IPv6Loopback, 7, 8), Noon.AddTicks(1));
        Assert.True(await _tables[0].InsertRowAsync(entry, empty.Version.Next()));

        var read = await _tables[1].ReadRowAsync(entry.SiloAddress);
        Assert.Equal(1, read.Version.Version);
        Assert.NotEqual(empty.Version.VersionEtag, read.Version.VersionEtag);
        Assert.Equal(Facts(entry), Facts(Assert.Single(read.Members).Item1));
        Assert.Equal(entry.SuspectTimes, read.Members[0].Item1.SuspectTimes);
        var none = await _tables[2].ReadRowAsync(Entry(2).SiloAddress);
        Assert.Equal((0, read.Version), (none.Members.Count, none.Version));

        static object Facts(MembershipEntry e) =>
            (e.SiloAddress, e.Status, e.ProxyPort, e.HostName, e.SiloName, e.RoleName, e.UpdateZone, e.FaultZone, e.StartTime, e.StartTime.Kind, e.IAmAliveTime);
    });

    [Fact]
    public void A_restarted_node_declares_only_its_own_previous_silo_dead() => Run(async () =>
    {
        for (var i = 0; i < 2; i++)
            Assert.True(await _tables[i].InsertRowAsync(Entry(i + 1), (await _tables[i].ReadAllAsync()).Version.Next()));
        var read = await _tables[1].ReadRowAsync(Entry(1).SiloAddress);
        Assert.True(await _tables[1].UpdateRowAsync(read.Members[0].Item1, read.Members[0].Item2, read.Version.Next())); // keeps the owner
        await _tables[0].InitializeMembershipTableAsync(true);
        Assert.DoesNotContain((await _tables[2].ReadAllAsync()).Members, static row => row.Item1.Status == SiloStatus.Dead);

        await new MembershipTable(_groups[0]).InitializeMembershipTableAsync(true);
        var after = await _tables[2].ReadAllAsync();
        Assert.Equal(Entry(1).SiloAddress, Assert.Single(after.Members, static row => row.Item1.Status == SiloStatus.Dead).Item1.SiloAddress);
        Assert.Equal(4, after.Version.Version);
    });

    [Fact]
    public void A_silo_that_nobody_suspects_has_no_list_of_votes() => Run(async () =>
    {
        await InsertAsync(Entry(1));
        Assert.Null(Assert.Single((await _tables[1].ReadAllAsync()).Members).Item1.SuspectTimes);
    });

    [Fact]
    public void A_write_needs_the_present_version_and_row_and_otherwise_changes_nothing() => Run(async () =>
    {
        var (table, entry) = (_tables[1], Entry(1));
        var first = (await table.ReadAllAsync()).Version;
        Assert.True(await table.InsertRowAsync(entry, first.Next()));
        var second = await table.ReadAllAsync();
        var tag = second.Members[0].Item2;
        Assert.False(await table.InsertRowAsync(entry, second.Version.Next()));
        Assert.False(await table.InsertRowAsync(Entry(2), first.Next()));
        Assert.False(await table.UpdateRowAsync(Entry(2), tag, second.Version.Next()));
        Assert.False(await table.UpdateRowAsync(entry, tag, first.Next()));
        Assert.False(await table.UpdateRowAsync(entry, "no tag", second.Version.Next()));
        Assert.Equal(second.Version, (await table.ReadAllAsync()).Version);

        Assert.True(await table.UpdateRowAsync(Entry(1, SiloStatus.Dead), tag, second.Version.Next()));
        var third = await table.ReadAllAsync();
        Assert.False(await table.UpdateRowAsync(entry, tag, third.Version.Next()));
        Assert.Equal((2, SiloStatus.Dead), (third.Version.Version, Assert.Single(third.Members).Item1.Status));
    });

    [Fact, Slow]
    public void A_heartbeat_only_moves_its_timestamp_forward() => Run(async () =>
    {
        await InsertAsync(Entry(1));
        var before = await _tables[0].ReadAllAsync();
        foreach (var (port, minutes) in ((int, int)[])[(1, 5), (1, 3), (2, 9)])
            await _tables[1].UpdateIAmAliveAsync(new MembershipEntry { SiloAddress = Entry(port).SiloAddress, IAmAliveTime = Noon.AddMinutes(minutes) });
        Assert.True(await _tables[0].UpdateRowAsync(Entry(1), before.Members[0].Item2, before.Version.Next()));
        var row = Assert.Single((await _tables[2].ReadAllAsync()).Members).Item1;
        Assert.Equal((Noon.AddMinutes(5), SiloStatus.Active, "silo 1"), (row.IAmAliveTime, row.Status, row.SiloName));
    });

    [Fact]
    public void Cleanup_removes_only_long_dead_silos_and_deletion_only_the_named_cluster() => Run(async () =>
    {
        var suspected = Entry(3, SiloStatus.Dead);
        suspected.AddSuspector(Entry(1).SiloAddress, Noon.AddHours(2));
        await InsertAsync(Entry(1), Entry(2, SiloStatus.Dead), suspected);
        await _tables[0].CleanupDefunctSiloEntriesAsync(Noon.AddHours(1));
        await _tables[0].DeleteMembershipTableEntriesAsync("green");
        Assert.Equal([1, 3], (await _tables[1].ReadAllAsync()).Members.Select(static row => row.Item1.SiloAddress.Endpoint.Port).Order());
        await _tables[0].DeleteMembershipTableEntriesAsync("blue");
        Assert.Empty((await _tables[1].ReadAllAsync()).Members);
    });

    [Theory]
    [InlineData(0), InlineData(1), InlineData(2)]
    public void Racing_writes_are_each_applied_once_while_a_node_crashes(int doomed) => Run(async () =>
    {
        await InsertAsync(Entry(1));
        var alive = _tables.Where((_, i) => i != doomed).ToArray();
        var writers = Task.WhenAll(Enumerable.Range(0, 10).Select(async i =>
        {
            MembershipTableData read;
            do
                read = await alive[i % 2].ReadRowAsync(Entry(1).SiloAddress);
            while (!await alive[i % 2].UpdateRowAsync(Entry(1), read.Members[0].Item2, read.Version.Next()));
        }));
        await _world.DelayAsync(TimeSpan.FromMilliseconds(7));
        Assert.False(writers.IsCompleted);
        _world.Crash(_nodes[doomed]);
        await writers;
        Assert.Equal(11, (await alive[0].ReadAllAsync()).Version.Version);
    });

    [Fact]
    public void The_minority_of_a_partition_cannot_read_or_write_and_a_client_keeps_its_gateways() => Run(async () =>
    {
        var silent = Entry(3);
        silent.ProxyPort = 0;
        await InsertAsync(Entry(1), Entry(2, SiloStatus.Joining), silent);
        var client = await _world.StartAsync("shop", new NetworkOptions { Replicas = 3 });
        var gateways = new GatewayList(new MembershipGroup(client, Cluster, new(), GroupRole.Learner), Options.Create(new GatewayOptions()));
        await _world.DelayAsync(TimeSpan.FromSeconds(5));
        var version = (await _tables[0].ReadAllAsync()).Version;

        _world.Isolate(_nodes[0], client);
        await Assert.ThrowsAsync<TimeoutException>(() => _tables[0].ReadAllAsync());
        await Assert.ThrowsAsync<TimeoutException>(() => _tables[0].InsertRowAsync(Entry(4), version.Next()));
        Assert.True(await _tables[1].InsertRowAsync(Entry(5), version.Next()));
        Assert.Equal(new Uri("gwy.tcp://127.0.0.1:1001/77"), Assert.Single(await gateways.GetGateways()));
    });

    [Fact]
    public void A_client_finds_the_gateways_of_the_next_cluster_after_all_silos_have_stopped() => Run(async () =>
    {
        await InsertAsync(Entry(1));
        var client = await _world.StartAsync("shop", new NetworkOptions { Replicas = 3 });
        var gateways = new GatewayList(new MembershipGroup(client, Cluster, new(), GroupRole.Learner), Options.Create(new GatewayOptions()));
        await _world.DelayAsync(TimeSpan.FromSeconds(5));
        Assert.Equal(1001, Assert.Single(await gateways.GetGateways()).Port);

        await Task.WhenAll(_nodes.Select(static node => node.DisposeAsync().AsTask()));
        _nodes.Clear();
        _tables.Clear();
        await StartSilosAsync();
        await InsertAsync(Entry(2));
        await _world.DelayAsync(TimeSpan.FromSeconds(30));
        Assert.Equal(1002, Assert.Single(await gateways.GetGateways()).Port);
        Assert.True(client.CheckReadiness().IsReady);
    });

    [Fact]
    public void A_full_table_evicts_dead_silos_and_is_restored_from_a_snapshot()
    {
        var (machine, loaded) = (new MembershipMachine(capacity: 2), new MembershipMachine());
        var replies = "abcd".Select((silo, i) =>
        {
            var row = new Row($"{silo}", (int)(silo == 'b' ? SiloStatus.Dead : SiloStatus.Active), 0, null, null, null, 0, 0, 0, 0, []);
            return machine.Apply(new MembershipCommand.Write(row, RowRevision: null, Version: i + 1, TableRevision: i), default);
        });
        Assert.Equal([MembershipReply.Done, MembershipReply.Done, MembershipReply.Done, MembershipReply.Full], replies.ToList());
        loaded.Load([.. machine.Save()]);
        var table = loaded.Query(new MembershipQuery(null));
        Assert.Equal((3, 3, "a 1, c 3"), (table.Version, table.Revision, string.Join(", ", table.Rows.Select(static row => $"{row.Silo} {row.Revision}"))));
    }

    [Fact]
    public void The_membership_table_requires_a_quorum_configuration() => _world.Run(async () =>
    {
        var node = await _world.StartAsync("shop");
        var error = Assert.Throws<MosaikConfigurationException>(() => new MembershipGroup(node, Cluster, new MosaikClusteringOptions(), GroupRole.Voter));
        Assert.Contains("Mosaik:Replicas", error.Message);
    });

    [Fact]
    public void A_write_that_has_timed_out_is_not_resent() => Run(async () =>
    {
        var follower = _groups.FindIndex(static group => !group.When.IsLeader().IsMet);
        var version = (await _tables[follower].ReadAllAsync()).Version.Next();
        _world.Isolate(_nodes[follower]);
        await Assert.ThrowsAsync<TimeoutException>(() => _tables[follower].InsertRowAsync(Entry(1), version));
        await _world.DelayAsync(TimeSpan.FromSeconds(30));
        _world.Heal();
        await _groups[follower].When.Online();
        Assert.True(await _tables[follower].InsertRowAsync(Entry(2), version));
    });

    private static MembershipEntry Entry(int port, SiloStatus status = SiloStatus.Active) => new()
    {
        SiloAddress = SiloAddress.New(IPAddress.Loopback, port, 77),
        Status = status,
        ProxyPort = 1000 + port,
        HostName = "host",
        SiloName = $"silo {port}",
        StartTime = Noon.AddHours(-1),
        IAmAliveTime = Noon,
    };

    private async Task InsertAsync(params MembershipEntry[] entries)
    {
        foreach (var entry in entries)
            Assert.True(await _tables[0].InsertRowAsync(entry, (await _tables[0].ReadAllAsync()).Version.Next()));
    }

    private void Run(Func<Task> test) => _world.Run(async () =>
    {
        await StartSilosAsync();
        await test();
    });

    private async Task StartSilosAsync()
    {
        while (_nodes.Count < 3)
        {
            _nodes.Add(await _world.StartAsync("shop", new NetworkOptions { Replicas = 3 }));
            _groups.Add(new MembershipGroup(_nodes[^1], Cluster, new MosaikClusteringOptions(), GroupRole.Voter));
            _tables.Add(new MembershipTable(_groups[^1]));
        }

        foreach (var table in _tables)
            await table.InitializeMembershipTableAsync(tryInitTableVersion: true);
        await _world.DelayAsync(TimeSpan.FromSeconds(2));
    }
}
