using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Sync;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Simulation.Raft.Cluster;
using Mosaik.Testing;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>Catch-up from the retained log tail or from a snapshot.</summary>
public sealed partial class SnapshotTests
{
    private readonly RaftCluster _cluster = new() { ChecksState = false };
    private readonly Dictionary<string, Store> _stores = [];

    [Theory]
    [InlineData(false), InlineData(true)]
    public void An_unloaded_member_completes_the_quorum_of_a_leader_that_has_committed_less(bool isCollection)
    {
        foreach (var name in (string[])["A", "B", "C"])
        {
            var replica = new Replica(new VecCore(), default, static () => DateTimeOffset.UnixEpoch, TimeSpan.FromMinutes(1));
            _cluster.Start(
                name, static s => s with { InitialVoterCount = 3, Heap = new() { IsTooFullForSnapshot = static _ => true } },
                sync: isCollection ? new SnapshotScheme(replica, new()) : new StateScheme(new Store(() => _cluster[name].Machine)));
        }

        _cluster.Mesh();
        Elect("A");
        Execute("A", 5);
        _cluster.Execute("A", "last");
        _cluster.Deliver("A", "B");
        _cluster.Cut("A", "B");
        _cluster.DeliverAll();
        Assert.True(_cluster["B"].Core.Committed < _cluster["C"].Core.Committed);
        _cluster.Step(_cluster["C"], "unloads", static n => ((ICatchUpHost)n.Core).FreeMemoryForSnapshot(n.Core.LogPosition.Index.Next, 1));
        Assert.True(_cluster["C"].Core.IsUnloaded);
        _cluster.Crash("A");
        AdvanceAll(30);
        Assert.True(_cluster["C"].Core is { IsOnline: true, IsUnloaded: false }, _cluster.ToString());
        Assert.Equal(_cluster["B"].Core.LogPosition, _cluster["C"].Core.Committed);
    }

    [Theory]
    [InlineData(0), InlineData(3)]
    public void A_joining_member_fetches_the_snapshot_from_a_follower(int voters)
    {
        Start(voters, tail: 2, "A", "B", "C");
        Elect("A");
        Execute("A", 20);
        Assert.All(_cluster.Nodes, n => Assert.InRange(n.Log.Available.End.Value - n.Log.Available.Start.Value, 1UL, 3UL));
        Join("D", voters, tail: 2);
        _cluster.Mesh();
        AdvanceAll(1);
        Assert.True(_cluster["D"].Core.IsOnline);
        Execute("A", 1);
        AssertEqual();
        Assert.Equal(1, _stores["B"].Saves + _stores["C"].Saves);
        Assert.Equal((0, 1), (_stores["A"].Saves, _stores["D"].Loads));
    }

    [Theory]
    [InlineData(1, 600, 32), InlineData(400_000, 45, 6)]
    public void The_number_of_pipelined_chunks_depends_on_their_size(int size, int commands, int ahead)
    {
        Start(0, tail: 2, "A", "B", "C");
        Elect("A");
        for (var i = 0; i < commands; i++)
            _cluster.Execute("A", new string('x', size));
        _cluster.Settle();
        Join("D", 0, tail: 2);
        _cluster.Mesh();
        var most = 0;
        while (_cluster.PendingLinks is { Count: > 0 } loaded)
        {
            foreach ((var from, var to) in loaded)
                _cluster.Deliver(from, to, 1);
            _cluster.Advance("B", TimeSpan.Zero); // B serves one chunk per turn
            most = Math.Max(most, _cluster.InFlight("D", "B") + _cluster.InFlight("B", "D"));
        }

        Assert.Equal(ahead, most);
        AssertEqual();
    }

    [Theory]
    [InlineData(0), InlineData(3)]
    public void Messages_older_than_the_snapshot_do_not_restart_the_catch_up(int voters)
    {
        Start(voters, tail: 2, "A", "B", "C");
        Elect("A");
        Execute("A", 20);
        Join("D", voters, tail: 2);
        _cluster.Mesh();
        var early = _cluster.Take("A", "D");
        Execute("A", 5);
        AdvanceAll(1);
        AssertEqual();
        Assert.Equal(1, _stores["D"].Loads);
        Assert.NotEmpty(early);
        foreach (var message in early)
            _cluster.Inject("A", "D", message);
        _cluster.Deliver("A", "D");
        Assert.True(_cluster["D"].Core is { IsOnline: true, IsCatchingUp: false });
    }

    [Theory]
    [InlineData(0), InlineData(3)]
    public void A_briefly_absent_member_catches_up_from_the_log_tail(int voters)
    {
        Start(voters, tail: 50, "A", "B", "C");
        Elect("A");
        Execute("A", 20);
        _cluster.Isolate("C");
        Execute("A", 20);
        _cluster.Mesh();
        AdvanceAll(1);
        Execute("A", 1);
        AssertEqual();
        Assert.All(_stores.Values, s => Assert.Equal((0, 0), (s.Saves, s.Loads)));
    }

    [Theory]
    [InlineData(3), InlineData(30), InlineData(100)] // with 100, the leader has pruned the point of divergence
    public void Commits_of_an_isolated_leader_are_rolled_back(int others)
    {
        Start(0, tail: 50, "A", "B", "C");
        Elect("A");
        Execute("A", 5);
        _cluster.Isolate("A");
        Execute("A", 10);
        Elect("B");
        Execute("B", others);
        _cluster.Mesh();
        AdvanceAll(10);
        Execute(_cluster.Leaders.Single().Name, 1);
        AssertEqual();
        Assert.Equal(5UL, Assert.Single(_cluster["A"].Divergences).To.Index.Value);
    }

    [Theory]
    [InlineData(0), InlineData(2)]
    public void An_observer_rolls_back_entries_that_its_leader_has_lost(int newWrites)
    {
        Start(0, tail: 3, "A", "O");
        _cluster["O"].Machine.Preference = LeadershipPreference.Observer;
        Elect("A");
        Execute("A", 5);
        _cluster.Crash("A");
        Join("A", 0, tail: 3);
        Elect("A");
        Execute("A", newWrites);
        _cluster.Mesh();
        AdvanceAll(20);
        Assert.True(_cluster["O"].Core.IsOnline);
        if (newWrites == 0)
            Execute("A", 1); // before this, there is no snapshot to fetch
        AdvanceAll(1);
        AssertEqual();
        Assert.Single(_cluster["O"].Divergences);
    }

    [Theory]
    [InlineData(0), InlineData(3)]
    public void A_failing_source_is_replaced_by_another(int voters)
    {
        Start(voters, tail: 2, "A", "B", "C");
        Elect("A");
        Execute("A", 20);
        _stores["B"].FailsAfter = _stores["C"].FailsAfter = 1;
        Join("D", voters, tail: 2);
        _cluster.Mesh();
        AdvanceAll(1);
        Execute("A", 1);
        AssertEqual();
        Assert.Equal((1, 1, 1), (_stores["A"].Saves, _stores["B"].Saves, _stores["C"].Saves));
    }

    [Fact]
    public void Entries_replaced_by_a_snapshot_do_not_count_toward_the_tail_limit()
    {
        const int Kept = 40;
        const int Size = 1 + 32;
        var store = new Store(() => _cluster["A"].Machine);
        var node = _cluster.Start("A", sync: new StateScheme(store) { MaxRetainedBytes = Kept * Size });
        Elect("A");
        for (var i = 0; i < 100; i++)
            _cluster.Execute("A", "x");
        Assert.Equal(100UL - Kept, node.Log.Available.Start.Value);

        // Install another history's snapshot at a lower index, then append entries beyond the old end of the log.
        var peer = new BondView(1, new GroupMember(PeerId.FromRawUnchecked(new byte[PeerId.Length]), Incarnation.None), true, true);
        var anchor = new LogCursor(node.Core.Term, new LogIndex(90));
        _cluster.Step(node, "install", n => ((ICatchUpHost)n.Core).InstallSnapshot(peer, anchor, null, null));
        _cluster.Execute("A", [.. Enumerable.Repeat("y", 30)]);
        Assert.Equal((90UL, 120UL), (node.Log.Available.Start.Value, node.Log.Available.End.Value));
    }

    [Fact]
    public void Acknowledged_entries_after_the_snapshot_are_kept()
    {
        Start(5, tail: 1, "A", "B", "C", "D", "E");
        Elect("A");
        Execute("A", 5);
        ulong last = 0;
        foreach (var command in (string[])["x1", "x2", "x3", "x4"])
            last = _cluster.Execute("A", command);

        // B has all four entries but knows of no commit. C knows that all but the last are committed.
        _cluster.Deliver("A", "B");
        _cluster.Deliver("B", "A");
        _cluster.Deliver("A", "C", 3);
        _cluster.Deliver("C", "A");
        _cluster.Deliver("A", "C");
        _cluster.Deliver("C", "A");
        Assert.True(_cluster["A"].Commands[last].IsSuccess);
        Assert.Equal(_cluster["A"].Core.Committed.Index.Previous, _cluster["C"].Core.Committed.Index);

        // B misses an entry, and the other members have pruned their logs past B's committed index.
        _cluster.Unbond("A", "B");
        _cluster.Execute("A", "x5");
        _cluster.Bond("A", "B");
        for (var i = 0; i < 50 && _stores["B"].Loads == 0; i++)
        {
            _cluster.Deliver("A", "B");
            _cluster.Deliver("B", "A");
            _cluster.Deliver("B", "C");
            _cluster.Advance("C", TimeSpan.Zero); // C serves one chunk per turn
            _cluster.Deliver("C", "B");
        }

        Assert.Equal(1, _stores["B"].Loads);
        _cluster.Crash("A");
        _cluster.Isolate("C");
        Elect("B");
        _cluster.Mesh();
        AdvanceAll(5);
        Execute("B", 1);
        AssertEqual();
        Assert.Contains("x4", _cluster["C"].Machine.State);
    }

    [Theory]
    [InlineData(1), InlineData(2)]
    public void A_slow_transfer_does_not_time_out(int members)
    {
        string[] names = [.. "AB".Take(members).Select(static c => $"{c}")];
        Start(0, tail: 2, names);
        Elect("A");
        Execute("A", 20);
        Join("D", 0, tail: 2);
        _cluster.Mesh();
        for (var i = 0; i < 30 && !_cluster["D"].Core.IsOnline; i++)
        {
            foreach (var name in names)
                _cluster.Deliver(name, "D");

            // Messages to D arrive slowly, in parts. Other messages arrive immediately.
            for (var second = 0; second < 20; second++)
            {
                _cluster.Deliver("A", "B");
                _cluster.Deliver("B", "A");
                foreach (var name in names)
                {
                    _cluster.Deliver("D", name);
                    _cluster.Advance(name, TimeSpan.FromSeconds(1));
                    _cluster.DeliverPartial(name, "D");
                }

                _cluster.Advance("D", TimeSpan.FromSeconds(1));
            }
        }

        Assert.True(_cluster["D"].Core.IsOnline);
        Assert.Equal((1, 1), (_stores[names[^1]].Saves, _stores["D"].Loads));
    }

    [Theory]
    [InlineData(0), InlineData(3)]
    public void Random_histories_converge(int voters)
    {
        for (ulong seed = 0; seed < 40; seed++)
        {
            var random = new SimulationRandom(seed);
            var test = new SnapshotTests();
            string[] names = ["A", "B", "C"];
            test.Start(voters, tail: 4, names);
            test.Elect("A");
            for (var step = 0; step < 60; step++)
            {
                var name = names[random.NextBelow(3)];
                switch (random.NextBelow(8))
                {
                    case 0:
                        test._cluster.Isolate(name);
                        break;
                    case 1:
                        test._cluster.Mesh();
                        break;
                    case < 4:
                        test._cluster.Advance(name, TimeSpan.FromSeconds(random.NextBelow(4)));
                        break;
                    default:
                        test._cluster.Execute(name, $"{seed}/{step}");
                        break;
                }

                for (var i = random.NextBelow(10); i > 0; i--)
                    test._cluster.DeliverAll();
            }

            test._cluster.Mesh();
            test.AdvanceAll(60);
            test.Execute(test._cluster.Leaders.Single().Name, 1);
            test.AssertEqual();
        }
    }

    private void Elect(string name) => AvailableScheduleTests.Elect(_cluster, name);

    [Theory, InlineData(1, 0), InlineData(3, 1)]
    public void A_new_member_copies_a_snapshot_instead_of_a_large_log(int megabytes, int loads)
    {
        Start(3, tail: 1000, "A", "B", "C");
        Elect("A");
        for (var i = 0; i < 8 * megabytes; i++)
            _cluster.Execute("A", $"{i}".PadRight(128 * 1024));
        _cluster.Settle();
        Join("D", 3, tail: 1000);
        _cluster.Mesh();
        AdvanceAll(1);
        AssertEqual();
        Assert.Equal((0, loads), (_stores["A"].Saves, _stores["D"].Loads));
    }

    private void Start(int voters, int tail, params string[] names)
    {
        foreach (var name in names)
            Join(name, voters, tail, isVoter: true);
        _cluster.Mesh();
    }

    [Theory]
    [InlineData("C", 2, 1), InlineData("BC", 3, 2)]
    public void A_busy_source_is_avoided_unless_all_near_sources_are_busy(string busySources, int mostSaves, int fewestSaves)
    {
        foreach (var name in VoterCluster.Names("ABC"))
            Join(name, voters: 3, tail: 1, isVoter: true);
        _cluster.Mesh();
        Elect("A");
        Execute("A", 5);

        // The other voters request snapshots, and never read them.
        var request = new StateMessage.Request(TransferId: 7).ToFrame().Payload[1..].ToArray();
        foreach (var source in VoterCluster.Names(busySources))
        {
            foreach (var other in VoterCluster.Names("ABC").Where(name => name != source))
                _cluster.Inject(other, source, request);
        }

        // No time passes, so the new member does not back off.
        _cluster.DeliverAll();
        Join("D", voters: 3, tail: 1);
        foreach (var name in VoterCluster.Names("CBA"))
            _cluster.Bond(name, "D");
        for (var turn = 0; turn < 10; turn++)
        {
            _cluster.DeliverAll();
            foreach (var name in VoterCluster.Names("BC"))
                _cluster.Advance(name, TimeSpan.Zero);
        }

        AssertEqual();
        int[] saves = [_stores["B"].Saves, _stores["C"].Saves];
        Assert.Equal((0, mostSaves, fewestSaves), (_stores["A"].Saves, saves.Max(), saves.Min()));
    }

    private void Join(string name, int voters, int tail, bool isVoter = false)
    {
        var store = _stores[name] = new Store(() => _cluster[name].Machine);
        _cluster.Start(
            name, s => s with { InitialVoterCount = voters, IsVoter = isVoter || voters == 0 }, sync: new StateScheme(store) { MaxRetainedEntries = tail });
    }

    private void Execute(string name, int count)
    {
        for (var i = 0; i < count; i++)
            _cluster.Execute(name, $"{name}{_cluster[name].Log.Last.Index}");
        _cluster.Settle();
    }

    /// <summary>Advances all clocks and delivers all messages.</summary>
    private void AdvanceAll(int seconds)
    {
        for (var i = 0; i < 10 * seconds; i++)
        {
            foreach (var node in _cluster.Nodes.ToArray())
                _cluster.Advance(node.Name, TimeSpan.FromMilliseconds(100));
            _cluster.DeliverAll();
        }
    }

    private void AssertEqual()
    {
        var leader = _cluster.Leaders.Single();
        Assert.All(_cluster.Nodes, n => Assert.Equal(leader.Machine.State, n.Machine.State));
        Assert.All(_cluster.Nodes, n => Assert.True(n.Core.IsOnline));
    }

    /// <summary>Snapshots a node's state machine, with three commands per chunk.</summary>
    private sealed class Store(Func<JournalMachine> machine) : IStateStore
    {
        public int Saves { get; private set; }

        public int Loads { get; private set; }

        public int FailsAfter { get; set; } = int.MaxValue;

        public ISnapshotReader Save()
        {
            Saves++;
            return new Saved(machine(), FailsAfter);
        }

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> chunks)
        {
            Loads++;
            machine().Load(chunks.SelectMany(p => JournalMachine.Decode(p.Span).Split('\n')).Where(l => l.Length > 0));
        }

        private sealed class Saved(JournalMachine machine, int failsAfter) : ISnapshotReader
        {
            private readonly Queue<string[]> _pieces = new(machine.Save().Chunk(3).ToArray());
            private int _taken;

            public SnapshotReadResult ReadNext(out ReadOnlyMemory<byte> chunk)
            {
                chunk = default;
                if (_taken++ == failsAfter)
                    return SnapshotReadResult.Failed;
                if (!_pieces.TryDequeue(out var lines))
                    return SnapshotReadResult.End;
                chunk = JournalMachine.Encode(string.Join('\n', lines));
                return SnapshotReadResult.Chunk;
            }

            public void Dispose()
            {
            }
        }
    }
}
