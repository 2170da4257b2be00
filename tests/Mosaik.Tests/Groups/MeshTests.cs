using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Groups;

/// <summary>Complete nodes in groups that are too large for a full mesh.</summary>
[Slow]
public sealed class MeshTests : IDisposable
{
    private const int BondFormedEvent = 4011;

    private readonly GroupWorld _world = new();
    private readonly ListLogger _log = new();
    private readonly List<Network> _nodes = [];

    private List<Network> Voters => _nodes.FindAll(static node => DriverOf(node).Status.Current.IsVoter);

    private List<Network> Standbys => [.. _nodes.Except(Voters)];

    private int FormedBondCount => _log.Lines.Count(static line => line.Id == BondFormedEvent);

    public void Dispose() => _world.Dispose();

    [Fact]
    public void The_ninth_member_ends_the_mesh_and_a_failover_does_not_restore_it() => _world.Run(async () =>
    {
        await StartAsync(8);
        Assert.All(_nodes, static node => Assert.Equal(7, DriverOf(node).Bonds.Count));
        await StartAsync(2);
        AssertOnlyVotersHaveAllBonds();

        var formed = FormedBondCount;
        Crash(_nodes.Single(static node => DriverOf(node).Status.Current.IsLeader));
        await _world.DelayAsync(15);
        Assert.Equal(formed, FormedBondCount);
        await TableOf(Standbys[0]).SetAsync(1, "one");

        await _world.UntilAsync(() => Voters.Count == 3, 60, "a standby is promoted");
        await _world.DelayAsync(2);
        AssertOnlyVotersHaveAllBonds();
    });

    [Fact]
    public void All_voters_stop_together_without_a_failed_write() => _world.Run(async () =>
    {
        await StartAsync(12);
        var (voters, table) = (Voters, TableOf(Standbys[0]));
        _nodes.RemoveAll(voters.Contains);
        var stopped = Task.WhenAll(voters.Select(static voter => voter.DisposeAsync().AsTask()));
        for (var key = 0; !stopped.IsCompleted; await _world.DelayAsync(0.01))
            await _world.WithinAsync(table.SetAsync(key++, "value"), 0.5);
        await _world.DelayAsync(10);
        AssertOnlyVotersHaveAllBonds();
    });

    [Fact]
    public void Standbys_find_each_other_after_the_loss_of_all_voters_and_one_recovers_the_group() => _world.Run(async () =>
    {
        await StartAsync(9);
        await TableOf(_nodes[0]).SetAsync(1, "kept");
        await _world.DelayAsync(1);
        Voters.ForEach(Crash);
        await _world.UntilAsync(() => _nodes.TrueForAll(static node => DriverOf(node).Bonds.Count == 5 && DriverOf(node).Status.Current.Leader is null), 15, "the mesh is back");
        Assert.Null(await DriverOf(_nodes[0]).RecoverAsync());
        await _world.UntilAsync(() => Voters.Count == 3 && _nodes.TrueForAll(static node => DriverOf(node).Status.Current.IsOnline), 30, "the group has recovered");
        Assert.All(_nodes, static node => Assert.Equal("kept", TableOf(node).Find(1)?.Value));
    });

    [Fact]
    public void A_standby_obeys_the_quota_of_another_standby_while_that_member_runs() => _world.Run(async () =>
    {
        await StartAsync(9);
        await StartAsync(1, memoryQuota: "1MiB");
        var (writer, small, value) = (Standbys[0], _nodes[^1], new string('v', 20_000));
        Assert.False(DriverOf(writer).Bonds.Contains(small.Local.Id));
        var error = await Assert.ThrowsAsync<QuotaExceededException>(async () =>
        {
            for (var key = 0; key < 100; await _world.DelayAsync(0.05))
                await TableOf(writer).SetAsync(key++, value);
        });
        Assert.Contains("memory quota of the voter", error.Message, StringComparison.Ordinal);

        Crash(small);
        await _world.DelayAsync(8);
        await TableOf(writer).SetAsync(-1, value);
    });

    [Fact]
    public void A_standby_repairs_its_state_from_another_standby() => _world.Run(async () =>
    {
        await StartAsync(9);
        await TableOf(_nodes[0]).SetAsync(1, "one");
        await _world.DelayAsync(1);
        Assert.Null(await DriverOf(Standbys[0]).RepairAsync(Standbys[1].Local.Id));
        await _world.DelayAsync(1);
        AssertOnlyVotersHaveAllBonds();
    });

    [Fact]
    public void An_application_gets_all_bonds_of_its_own_group_on_the_first_read() => _world.Run(async () =>
    {
        await StartAsync(9, open: static node => GroupWorld.Join(node));
        Assert.Equal(6, Standbys.Count);
        Assert.All(_nodes, static node => Assert.Equal(8, GroupWorld.Join(node).Bonds.Count));
    });

    [Fact]
    public void A_group_without_a_quorum_keeps_the_mesh() => _world.Run(async () =>
    {
        await StartAsync(10, open: static node => GroupWorld.Join(node, options: new() { Safety = Safety.Available }));
        Assert.All(_nodes, static node => Assert.Equal(9, DriverOf(node).Bonds.Count));
    });

    private static GroupDriver DriverOf(Network node) => node.Groups.Drivers.Single();

    private static Table<int, string> TableOf(Network node) => node.Collections.Table<int, string>("rows");

    private void AssertOnlyVotersHaveAllBonds()
    {
        Assert.All(Voters, voter => Assert.Equal(_nodes.Count - 1, DriverOf(voter).Bonds.Count));
        Assert.All(Standbys, standby => Assert.Equal(Voters.Select(static voter => voter.Local.Id).Order(), DriverOf(standby).Bonds.Select(static bond => bond.PeerId)));
        Assert.All(_nodes, node => Assert.Equal(_nodes.Count - 1, DriverOf(node).Bonds.Members.Count()));
    }

    private void Crash(Network node)
    {
        _nodes.Remove(node);
        _world.Transports.Crash(GroupWorld.HostOf(node));
        node.Abort();
    }

    private async Task StartAsync(int count, string memoryQuota = "off", Action<Network>? open = null)
    {
        for (var i = 0; i < count; i++)
        {
            var node = await _world.Discovery.StartAsync(configure: options => options with
            {
                Name = $"shop-{_nodes.Count}",
                Replicas = 3,
                MemoryQuota = memoryQuota,
                Peers = [.. _nodes.Take(1).Select(static first => first.Local.Address.ToString())],
                LoggerFactory = _log,
            });
            (open ?? (static node => TableOf(node)))(node);
            _nodes.Add(node);
            if (_nodes.Count == 3)
                await WaitUntilOnlineAsync(); // the first names get the votes, so the placement moves none
        }

        await WaitUntilOnlineAsync();
        await _world.DelayAsync(2);

        Task WaitUntilOnlineAsync() => _world.UntilAsync(() => _nodes.TrueForAll(static node => DriverOf(node).Status.Current.IsOnline), 30, "all members are online");
    }
}
