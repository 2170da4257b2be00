using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>The activation of a feature level, message by message.</summary>
public sealed class LevelActivationTests
{
    private readonly RosterStage _stage = new("ABC", static (_, s) => s with { MaxLevel = 2 }, outdated: "D");

    [Fact]
    public void The_leader_checks_members_that_the_requester_cannot_see()
    {
        _stage.Join("D");
        _stage.Cluster.Unbond("B", "D");
        Request("B");
        _stage.Cluster.DeliverAll();
        Assert.Equal(1, _stage["A"].Core.Status.ActiveLevel);
        _stage.Cluster.Crash("D");
        Request("B");
        _stage.Cluster.DeliverAll();
        Assert.Equal(2, _stage["C"].Core.Status.ActiveLevel);
    }

    [Fact]
    public void An_uncommitted_activation_has_no_effect_and_can_be_truncated()
    {
        var before = _stage["A"].Core.LogPosition.Index;
        Request("A");
        Assert.Equal((before.Next, 1), (_stage["A"].Core.LogPosition.Index, _stage["A"].Core.Status.ActiveLevel));
        _stage.Cluster.Isolate("A");
        _stage.Cluster.TimeOut("C");
        _stage.Cluster.Drop("C", "B");
        _stage.Cluster.TimeOut("B");
        AvailableScheduleTests.Elect(_stage.Cluster, "B");
        _stage.Cluster.Mesh();
        _stage.Cluster.Converge();
        _stage.AssertWritable();
        Assert.All(_stage.Cluster.Nodes, static node => Assert.Equal(1, node.Core.Status.ActiveLevel));
    }

    [Fact]
    public void A_member_that_connects_during_the_activation_does_not_store_the_entry()
    {
        var before = _stage["A"].Core.LogPosition.Index;
        Request("A");
        _stage.Join("D");
        Assert.Equal(2, _stage["A"].Core.Status.ActiveLevel);
        Assert.True(_stage["D"].Core.LogPosition.Index <= before);
    }

    [Theory]
    [InlineData(new byte[0]), InlineData(new byte[] { 3 })]
    public void A_malformed_request_closes_the_bond(byte[] fields)
    {
        _stage.Cluster.Inject("B", "A", [(byte)RaftMessageKind.ActivateLevel, .. fields]);
        _stage.Cluster.DeliverAll();
        Assert.False(_stage.Cluster.AreBonded(_stage["A"], _stage["B"]));
    }

    [Fact]
    public void Only_an_activation_changes_the_level_and_it_only_raises_it()
    {
        var (member, log) = (_stage["A"].Settings.Member, new ConfigLog());
        var entry = new ConfigEntry(ConfigChangeKind.Activate, member, new VoterSet([member], 1)) { Level = 3 };
        Assert.Equal([4, 3, 3, 4, 2, 5], entry.Encode()[..6].ToArray());
        log.Reset(1, entry);
        Assert.False(log.TryAppend(2, entry with { Level = 2 }));
        Assert.False(log.TryAppend(2, entry with { Change = ConfigChangeKind.Resize, Level = 4 }));
        Assert.False(log.TryAppend(2, ConfigEntry.Recovery(member)));
        Assert.True(log.TryAppend(2, ConfigEntry.Recovery(member, entry)));
    }

    private void Request(string name) =>
        _stage.Cluster.Step(_stage[name], "requests level 2", static n => Assert.Null(n.Core.RequestLevel(2, n.Now, n.Effects)));
}
