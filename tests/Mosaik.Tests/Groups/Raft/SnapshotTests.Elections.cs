using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups.Raft;

// A catch-up that outlives its leader (docs/protocol/groups.md#a-change-of-the-leader).
public sealed partial class SnapshotTests
{
    [Theory, InlineData(false), InlineData(true)]
    public void A_snapshot_that_arrives_between_two_leaders_is_installed_unless_the_history_changes(bool changesHistory)
    {
        var source = StartTransferAndLoseLeader(tail: 5);
        var other = source == "B" ? "C" : "B";
        ServeAllChunks();
        Assert.Equal(0, _stores["D"].Loads);

        _cluster.Unbond(other, "D");
        ElectAfterCrash(source);
        var history = changesHistory ? UniqueId.From("a recovery") : default;
        foreach (var message in _cluster.Take(source, "D"))
            _cluster.Step(_cluster["D"], "hears the next leader", node => node.Core.Receive(_cluster[source].Peer, message, node.Now, node.Effects, history));
        ServeAllChunks();
        Assert.Equal(_cluster[source].Machine.State, _cluster["D"].Machine.State);
        Assert.Equal((changesHistory ? 2 : 1, 1), (_stores[source].Saves, _stores["D"].Loads));
    }

    // These bonds lack the capability for Retain, like those of release 0.3.
    [Fact]
    public void A_transfer_restarts_if_the_next_leader_has_compacted_the_entries_after_the_snapshot()
    {
        var source = StartTransferAndLoseLeader(tail: 1);
        _cluster.Unbond(source == "B" ? "C" : "B", "D");
        ElectAfterCrash(source);
        for (var i = 0; i < 5; i++)
            _cluster.Execute(source, $"later {i}");
        DeliverAmong("B", "C");
        ServeAllChunks();
        Assert.Equal(_cluster[source].Machine.State, _cluster["D"].Machine.State);
        Assert.Equal((2, 1), (_stores[source].Saves, _stores["D"].Loads));
    }

    [Fact]
    public void Fetched_entries_that_are_committed_are_not_fetched_again_from_the_next_leader()
    {
        Start(3, tail: 10_000, "A", "B", "C");
        Elect("A");
        Execute("A", _cluster["A"].Settings.ReplayBatchSize + 10);
        Join("D", 3, tail: 10_000);
        _cluster.Mesh();
        for (var i = 0; i < 10 && _cluster["D"].Log.Last.Index.IsZero; i++)
        {
            _cluster.Deliver("D", "A");
            _cluster.Deliver("A", "D");
        }

        var fetched = _cluster["D"].Log.Last.Index;
        _cluster.Crash("A");
        ElectAfterCrash("B");
        _cluster.Deliver("B", "D");
        var requests = _cluster.Take("D", "B").Where(static message => message[0] == (byte)RaftMessageKind.StateSync)
            .Select(static message => ReplayMessage.Read(message, true)).OfType<ReplayMessage.FetchRequest>();
        Assert.Equal(fetched.Next, Assert.Single(requests).Range.Start);
    }

    /// <summary>Stops the leader A after the learner D has received its first chunks. Returns the source.</summary>
    private string StartTransferAndLoseLeader(int tail)
    {
        Start(3, tail, "A", "B", "C");
        Elect("A");
        Execute("A", 60);
        Join("D", 3, tail);
        _cluster.Mesh();
        for (var i = 0; i < 10 && _cluster["D"].Core.CatchUp?.SnapshotBytes is not > 0; i++)
        {
            foreach (var voter in VoterCluster.Names("ABC"))
            {
                _cluster.Deliver("D", voter);
                _cluster.Deliver(voter, "D");
            }
        }

        _cluster.Crash("A");
        return _stores["B"].Saves == 1 ? "B" : "C";
    }

    // A source serves one request in each step.
    private void ServeAllChunks()
    {
        for (var turn = 0; turn < 100; turn++)
        {
            _cluster.DeliverAll();
            foreach (var name in VoterCluster.Names("BC"))
                _cluster.Advance(name, TimeSpan.Zero);
        }
    }

    private void ElectAfterCrash(string name)
    {
        _cluster.TimeOut(name);
        DeliverAmong("B", "C");
        Assert.True(_cluster[name].IsLeader);
    }

    private void DeliverAmong(string first, string second)
    {
        while (_cluster.InFlight(first, second) + _cluster.InFlight(second, first) > 0)
        {
            _cluster.Deliver(first, second);
            _cluster.Deliver(second, first);
        }
    }
}
