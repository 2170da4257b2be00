using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Simulation.Raft.Cluster;
using Mosaik.Testing;

namespace Mosaik.Simulation.Raft;

/// <summary>
/// The world <c>raft/backlogs</c>: the state machines apply at most three commands in a step, so that most inputs meet a backlog. Half of the
/// seeds have no faults, and must keep their leader and complete every call. The others have partitions, elections and leadership transfers.
/// </summary>
internal sealed class BacklogsWorldKind : IWorld
{
    public string Name => "raft/backlogs";

    public int Plan => 1;

    public string Summary => "3-5 cores whose steps end in the middle of a commit; reads, elections, transfers";

    public int SeedsAmongAll(int seeds) => (seeds + 2) / 3;

    public RunResult Run(ulong seed, RunOptions options)
    {
        var world = new BacklogsWorld(seed);
        Violation? violation = null;
        try
        {
            world.Run();
        }
        catch (ClusterException error)
        {
            violation = new Violation("backlog", error.Message, []);
        }

        return new(seed, BacklogsWorld.Ticks, TimeSpan.Zero, world.Fingerprint, new FaultCounters(), violation);
    }

    private sealed class BacklogsWorld(ulong seed)
    {
        public const int Ticks = 400;

        private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(50);

        private readonly SimulationRandom _random = new(seed);
        private readonly RaftCluster _cluster = new(seed) { ChecksState = false };
        private readonly List<(ClusterNode Node, ulong Token, string LastCommand)> _calls = [];
        private readonly List<(ClusterNode Node, ulong Token, LogIndex MinPosition)> _queries = [];
        private bool _isMajority, _hasFaults;
        private LogIndex _acknowledged;
        private int _callCount;

        public ulong Fingerprint => _acknowledged.Value;

        public void Run()
        {
            (_isMajority, _hasFaults) = (_random.NextBelow(3) > 0, _random.NextBelow(2) == 0);
            string[] names = [.. Enumerable.Range(0, 3 + _random.NextBelow(3)).Select(static i => $"N{i}")];
            var maxBacklogBytes = _random.NextBelow(4) == 0 ? 2000 : 1 << 20;
            foreach (var name in names)
            {
                var isVoter = !_isMajority || Array.IndexOf(names, name) < 3;
                _cluster.Start(name, settings => settings with
                {
                    InitialVoterCount = _isMajority ? 3 : 0,
                    IsVoter = isVoter,
                    FeedsNonVoters = _isMajority,
                    Heap = new() { MaxBufferBytes = _hasFaults ? long.MaxValue : maxBacklogBytes },
                });
            }

            _cluster.Mesh(names);
            var term = _cluster.Converge().Core.Term;
            _cluster.DrawStepBudget = () => 1 + _random.NextBelow(3);
            var ticksWithBacklog = 0;
            for (var i = 0; i < Ticks; i++)
            {
                Act(_cluster[names[_random.NextBelow(names.Length)]], names);
                PassTick();
                ticksWithBacklog += _cluster.Nodes.Any(static node => node.Core.HasBacklog) ? 1 : 0;
            }

            Require(_hasFaults || ticksWithBacklog > 0, "no member has had a backlog");
            Heal(names);
            for (var i = 0; i < 10 * Ticks && (i < Ticks || _cluster.Nodes.Any(static node => node.Core.HasBacklog)); i++)
                PassTick();
            var leader = _cluster.Converge();
            Require(_hasFaults || leader.Core.Term == term, "a backlog has caused an election");
            Require(_calls.Count + _queries.Count == 0, "a call has not completed");
            foreach (var node in _cluster.Nodes)
                Require(node.Machine.State.SequenceEqual(leader.CommittedCommands), $"{node.Name} lacks the leader's state");
        }

        private void Act(ClusterNode node, string[] names)
        {
            switch (_random.NextBelow(_hasFaults ? 64 : 60))
            {
                case < 8:
                    // The last command of a call ends with a period, so that a state shows whether it has a part of a call.
                    var (number, count) = (++_callCount, _random.NextBelow(20) == 0 ? 200 : 1 + _random.NextBelow(12));
                    string[] commands = [.. Enumerable.Range(1, count).Select(i => $"{number}-{i}{(i == count ? "." : "")}")];
                    _calls.Add((node, _cluster.Execute(node.Name, commands), commands[^1]));
                    break;
                case < 30:
                    _queries.Add((node, _cluster.Query(node.Name, isStrong: true), _acknowledged));
                    break;
                case 60:
                    _cluster.Isolate(node.Name);
                    break;
                case 61:
                    Heal(names);
                    break;
                case 62:
                    _cluster.TimeOut(node.Name);
                    break;
                case 63:
                    _cluster.Step(node, "transfer", static n => n.Core.TransferLeadership(n.Now, n.Effects));
                    break;
            }
        }

        private void Heal(string[] names)
        {
            foreach (var name in names)
            {
                _cluster[name].Core.CancelTransfer();
                foreach (var other in names.Where(other => other != name && !_cluster.AreBonded(_cluster[name], _cluster[other])))
                    _cluster.Bond(name, other);
            }
        }

        private void PassTick()
        {
            foreach (var node in _cluster.Nodes.ToArray())
            {
                _cluster.Advance(node.Name, Tick);
                if (node.Core.HasBacklog)
                    _cluster.Step(node, "backlog", static n => n.Core.Advance(n.Now, n.Effects));
            }

            foreach (var (from, to) in _cluster.PendingLinks)
                _cluster.Deliver(from, to);
            _queries.RemoveAll(CheckQuery);
            _calls.RemoveAll(CheckCall);
        }

        private bool CheckCall((ClusterNode Node, ulong Token, string LastCommand) call)
        {
            if (!call.Node.Commands.TryGetValue(call.Token, out var done))
                return false;
            Require(done.IsSuccess || _hasFaults, $"the call {call.LastCommand} has failed with {done.Failure}");
            if (done is not { IsSuccess: true, AssignedRange: { } range } || (_hasFaults && !_isMajority))
                return true;
            Require(call.Node.Machine.State.Contains(call.LastCommand), $"the call {call.LastCommand} has succeeded before it was applied");
            _acknowledged = range.End > _acknowledged ? range.End : _acknowledged;
            return true;
        }

        private bool CheckQuery((ClusterNode Node, ulong Token, LogIndex MinPosition) query)
        {
            if (!query.Node.Queries.TryGetValue(query.Token, out var done))
                return false;
            if (done.Outcome != QueryOutcome.Answered)
                return true; // a query that is sent just before a long call arrives may time out
            Require(done.Position >= query.MinPosition, $"a query is answered at {done.Position}, after {query.MinPosition} was acknowledged");
            Require(_hasFaults || done.Result.Span is [] or [.., (byte)'.'], "a query sees a part of a call");
            return true;
        }

        private void Require(bool condition, string message)
        {
            if (!condition)
                throw new ClusterException($"{message}:\n{_cluster}");
        }
    }
}
