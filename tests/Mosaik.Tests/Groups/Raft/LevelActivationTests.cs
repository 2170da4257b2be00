using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>The activation of a feature level, message by message.</summary>
public sealed class LevelActivationTests
{
    private readonly VoterCluster _group = new("ABC", static (_, s) => s with { MaxLevel = 2 });

    [Fact]
    public void The_leader_checks_members_that_the_requester_cannot_see()
    {
        _group.Join("D");
        _group.Cluster.Unbond("B", "D");
        Request("B");
        _group.Cluster.DeliverAll();
        Assert.Equal(1, _group["A"].Core.Status.ActiveLevel);
        _group.Cluster.Crash("D");
        Request("B");
        _group.Cluster.DeliverAll();
        Assert.Equal(2, _group["C"].Core.Status.ActiveLevel);
    }

    [Fact]
    public void An_uncommitted_activation_has_no_effect_and_can_be_truncated()
    {
        var before = _group["A"].Core.LogPosition.Index;
        Request("A");
        Assert.Equal((before.Next, 1), (_group["A"].Core.LogPosition.Index, _group["A"].Core.Status.ActiveLevel));
        _group.Cluster.Isolate("A");
        _group.Cluster.TimeOut("C");
        _group.Cluster.Drop("C", "B");
        _group.Cluster.TimeOut("B");
        AvailableScheduleTests.Elect(_group.Cluster, "B");
        _group.Cluster.Mesh();
        _group.Cluster.Converge();
        _group.AssertWritable();
        Assert.All(_group.Cluster.Nodes, static node => Assert.Equal(1, node.Core.Status.ActiveLevel));
    }

    [Fact]
    public void A_member_that_connects_during_the_activation_does_not_store_the_entry()
    {
        var before = _group["A"].Core.LogPosition.Index;
        Request("A");
        _group.Join("D");
        Assert.Equal(2, _group["A"].Core.Status.ActiveLevel);
        Assert.True(_group["D"].Core.LogPosition.Index <= before);
    }

    [Theory]
    [InlineData(new byte[0]), InlineData(new byte[] { 3 })]
    public void A_malformed_request_closes_the_bond(byte[] fields)
    {
        _group.Cluster.Inject("B", "A", [(byte)RaftMessageKind.ActivateLevel, .. fields]);
        _group.Cluster.DeliverAll();
        Assert.False(_group.Cluster.AreBonded(_group["A"], _group["B"]));
    }

    [Fact]
    public void Only_an_activation_changes_the_level_and_it_only_raises_it()
    {
        var (member, log) = (_group["A"].Settings.Member, new ConfigLog());
        var entry = new ConfigEntry(ConfigChangeKind.Activate, member, new VoterSet([member], 1)) { Level = 3 };
        Assert.Equal([4, 3, 3, 4, 2, 5], entry.Encode()[..6].ToArray());
        log.Reset(1, entry);
        Assert.False(log.TryAppend(2, entry with { Level = 2 }));
        Assert.False(log.TryAppend(2, entry with { Change = ConfigChangeKind.Resize, Level = 4 }));
        Assert.False(log.TryAppend(2, ConfigEntry.CreateRecovery(member)));
        Assert.True(log.TryAppend(2, ConfigEntry.CreateRecovery(member, entry)));
    }

    private void Request(string name) =>
        _group.Cluster.Step(_group[name], "requests level 2", static n => Assert.Null(n.Core.RequestFeatureLevel(2, n.Now, n.Effects)));
}
