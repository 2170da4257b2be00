using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft;

// Runs in which all clocks advance together, and the final phase in which all faults heal.
internal sealed partial class RaftWorld
{
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(25);
    private const int StableTicks = 30;
    private static readonly TimeSpan SilenceLimit = TimeSpan.FromSeconds(4.5);

    private readonly Dictionary<string, double> _drift = [];
    private readonly Dictionary<(string, string), TimeSpan> _silentFor = [];
    private readonly Dictionary<(string, string), double> _speed = [];

    private void RunTime()
    {
        var ticks = 800 + _random.NextBelow(1200);
        var rate = 0.02 + (0.2 * _random.NextDouble());
        for (var i = 0; i < ticks && !IsOver; i++)
        {
            if (_random.NextBelow(120) == 0)
                InjectFault();
            if (_random.NextBelow(60) == 0)
                InjectUnusualMessage();
            if (_plan.Faults != RaftFaults.None)
                HinderCatchUps();
            PassTick(rate);
        }
    }

    // Silences or disconnects a peer that a catch-up is fetching from, and slows the link from the leader.
    private void HinderCatchUps()
    {
        foreach (var node in _cluster.Nodes.Where(n => n.Core.IsCatchingUp).ToArray())
        {
            var leader = _cluster.Nodes.FirstOrDefault(n => n.Peer == node.Core.Leader);
            if (leader is null || _extra.NextBelow(6) > 0 || _cluster.Nodes.FirstOrDefault(n => n != leader && _cluster.AreBonded(n, node)
                && Oracle[node].Fetches.IsAsked(n.Peer)) is not { } source || _silentFor.ContainsKey(PairOf(source.Name, node.Name)))
                continue;
            _speed[(leader.Name, node.Name)] = 0.1;
            if (_extra.NextBelow(2) == 0)
                _cluster.Unbond(source.Name, node.Name);
            else
                Silence([source.Name], [node.Name]);
        }
    }

    private void PassTick(double callRate)
    {
        foreach (var node in _cluster.Nodes.ToArray())
        {
            if (!_drift.TryGetValue(node.Name, out var drift))
                _drift.Add(node.Name, drift = 0.95 + (0.1 * _random.NextDouble()));
            _cluster.Advance(node.Name, Tick * drift);
        }

        foreach ((var from, var to) in _cluster.PendingLinks)
        {
            if (_cluster[to].Core.IsCatchingUp && _random.NextBelow(8) == 0)
                _cluster.DeliverPartial(from, to);
            if (_random.NextDouble() < _speed.GetValueOrDefault((from, to), 0.7))
                _cluster.Deliver(from, to, 1 + _random.NextBelow(8));
        }

        // Silent bonds are noticed by both ends after a while.
        foreach (var pair in _silentFor.Keys.ToArray())
        {
            _silentFor[pair] += Tick;
            if (_silentFor[pair] < SilenceLimit)
                continue;
            _silentFor.Remove(pair);
            _cluster.Unbond(pair.Item1, pair.Item2);
        }

        if (_random.NextDouble() < callRate)
            Call(Any(_cluster.Nodes)!);
    }

    private void InjectFault()
    {
        string[] names = [.. _cluster.Nodes.Select(n => n.Name)];
        var a = names[_random.NextBelow(names.Length)];
        var b = names[_random.NextBelow(names.Length)];
        switch (_random.NextBelow(8))
        {
            case 0 when a != b:
                _speed[(a, b)] = _random.NextBelow(2) == 0 ? 0.03 : 0.7;
                Faults.Count(FaultKind.LatencyTail);
                break;
            case 1 when _plan.Faults != RaftFaults.None:
                Silence(names.Where(_ => _random.NextBelow(2) == 0).ToHashSet(), names);
                break;
            case 2 when _plan.Faults != RaftFaults.None:
                Silence([_cluster.Leaders.FirstOrDefault()?.Name ?? a], names);
                break;
            case 3 when _plan.Faults != RaftFaults.None && a != b && _cluster.AreBonded(_cluster[a], _cluster[b]):
                _cluster.Unbond(a, b);
                Faults.Count(FaultKind.Partition);
                break;
            case 7:
                ChangeNode();
                break;
            case 4 when _plan.Faults == RaftFaults.Restarts:
                RestartOne(_cluster[a]);
                break;
            default:
                Reconnect();
                break;
        }
    }

    private void Silence(HashSet<string> side, string[] names)
    {
        foreach (var one in side)
        {
            foreach (var other in names.Where(n => !side.Contains(n)))
            {
                if (!_cluster.AreBonded(_cluster[one], _cluster[other]))
                    continue;
                _cluster.Cut(one, other);
                _silentFor.TryAdd(PairOf(one, other), TimeSpan.Zero);
            }
        }

        Faults.Count(FaultKind.Partition);
    }

    private static (string, string) PairOf(string one, string other) =>
        string.CompareOrdinal(one, other) < 0 ? (one, other) : (other, one);

    private void Reconnect()
    {
        foreach ((var a, var b) in _silentFor.Keys)
            _cluster.Uncut(a, b);
        _silentFor.Clear();
        _cluster.Mesh();
    }

    // Restarts every voter in turn, waiting for a complete voter set each time.
    private void RunRolling()
    {
        string[] names = [.. _cluster.Nodes.Where(n => n.Settings.IsVoter).Select(n => n.Name)];
        foreach (var name in names)
        {
            var old = _cluster[name];
            if (!WaitFor(() => _cluster.Nodes.Any(n => n.Core.IsVoterSetComplete) && MayLose(old), callRate: 0.05))
                throw new InvariantViolationException("convergence", $"the roster is not complete again; {_cluster}");
            Oracle.Forget(old);
            Faults.Count(FaultKind.Restart);
            byte? identity = _random.NextBelow(2) == 0 ? ++_identities : null;

            // If absent voters are not replaced, the process must leave gracefully or restart with the same peer id.
            var departs = _random.NextBelow(2) == 0 || (identity is not null && !_plan.Limits.ReplacesAbsentVoters);
            var settings = old.Settings;
            _cluster.Crash(name, departs);
            _cluster.Start(name, s => settings with { LocalId = identity is null ? old.Peer : s.LocalId, Incarnation = s.Incarnation },
                identity: identity);
            _cluster.Mesh();
            var successor = _cluster[name];
            if (!WaitFor(() => successor.Core.IsVoterSetComplete || IsOver, callRate: 0.05))
                throw new InvariantViolationException("convergence", $"{name} never saw a complete roster; {_cluster}");
            if (IsOver)
                return;
        }
    }

    private bool WaitFor(Func<bool> condition, int maxTicks = 8000, double callRate = 0)
    {
        for (var i = 0; i < maxTicks; i++)
        {
            if (condition())
                return true;
            PassTick(callRate);
        }

        return false;
    }

    // Recreates all bonds and stops the faults. Within a bounded time, all nodes must be online under one leader with equal logs and
    // states, new commands must commit, and all calls must complete.
    private void Heal()
    {
        foreach (var name in _cluster.Nodes.Select(n => n.Name).ToArray())
            _cluster.Isolate(name);
        _silentFor.Clear();
        _speed.Clear();
        _slow.Clear();

        // A diverged node whose state machine cannot be rebuilt needs a restart.
        foreach (var lost in _cluster.Nodes.Where(n => n.Core.State == RaftState.Diverged).ToArray())
            RestartOne(lost);
        foreach (var node in _cluster.Nodes.ToArray())
        {
            node.Machine.IsResettable = true;
            _cluster.Authorize(node.Name, isAuthorized: true);
        }

        // At least one node must be able to lead.
        if (_cluster.Nodes.All(static n => n.Machine.Preference.IsObserver))
            _cluster.Nodes.First().Machine.Preference = LeadershipPreference.Normal;
        _cluster.Mesh();
        if (_plan.IsMajority && _cluster.Nodes.All(n => n.Core.LogPosition.Index.IsZero) && CannotBootstrap())
            return;
        var stable = 0;
        if (!WaitFor(() => (stable = IsConverged() ? stable + 1 : 0) > StableTicks))
            throw new InvariantViolationException("convergence", $"not converged after the faults are over; {_cluster}");
        CheckService();
        if (!WaitFor(() => !Oracle.History.Open.Any()))
            throw new InvariantViolationException("calls-end", $"{Oracle.History.Open.Count()} calls are never completed; {_cluster}");
        CheckQuiet();
        var leader = _cluster.Leaders.Single();
        foreach (var node in _cluster.Nodes)
        {
            if (!node.LoggedCommands.SequenceEqual(leader.LoggedCommands))
                throw new InvariantViolationException("convergence", $"{node.Name} has another log than {leader.Name}; {_cluster}");
        }

        if (_plan.IsMajority && _plan.Steps % 8 == 0)
            AddSurplusVoters(leader);
        Oracle.History.Verify(leader.LoggedCommands, _plan.IsMajority);
        if (_plan.IsMajority && !IsConfigCommitted(leader))
            throw new InvariantViolationException("convergence", $"the roster has {leader.Core.Voters.Count} members; {_cluster}");
    }

    // Every node serves every kind of call.
    private void CheckService()
    {
        const int MaxTicks = 80;
        List<(ulong Token, string What)> calls = [];
        foreach (var node in _cluster.Nodes.ToArray())
        {
            calls.Add((_cluster.Query(node.Name, isStrong: false), $"weak query on {node.Name}"));
            calls.Add((_cluster.Execute(node.Name, NextCommands(1)), $"execute of c{_commands} on {node.Name}"));
            calls.Add((_cluster.Execute(node.Name, NextCommands(2)), $"execute of two commands on {node.Name}"));
            calls.Add((_cluster.Feed(node.Name, NextCommands(1)), $"feed of c{_commands} on {node.Name}"));
            calls.Add((_cluster.Query(node.Name, isStrong: true), $"strong query on {node.Name}"));
        }

        var last = (ulong)_commands;
        for (var i = 0; i < MaxTicks && calls.Any(c => !Oracle.History.IsServed(c.Token)); i++)
            PassTick(0);
        if (calls.Find(c => !Oracle.History.IsServed(c.Token)) is { What: not null } open)
            throw new InvariantViolationException("progress", $"the {open.What} fails in a healthy group; {_cluster}");
        if (!WaitFor(IsConverged, MaxTicks) || _cluster.Nodes.Any(n => n.LoggedCommands.Count == 0))
            throw new InvariantViolationException("progress", $"c{last} does not reach everybody; {_cluster}");
    }

    // Adds standbys, which must not change the roster.
    private void AddSurplusVoters(ClusterNode leader)
    {
        for (var i = _cluster.Nodes.Count(n => n.Settings.IsVoter); i <= _plan.Voters + (_plan.Voters / 2); i++)
            Join($"u{i}");
        AdvanceWithHeartbeats(leader, TimeSpan.FromSeconds(40));
    }

    // An idle group sends only heartbeats.
    private void CheckQuiet()
    {
        const int Ticks = 80;
        const int Heartbeats = 6;
        for (var i = 0; i < StableTicks; i++)
            PassTick(0);
        var before = _cluster.Delivered;
        for (var i = 0; i < Ticks; i++)
            PassTick(0);
        var most = 2L * Heartbeats * (_cluster.Nodes.Count() - 1);
        if (_cluster.Delivered - before > most)
            throw new InvariantViolationException("QUIET", $"{_cluster.Delivered - before} messages in 2 s of nothing, {most} are enough; {_cluster}");
    }

    // By design, a group bootstraps only among n to 2n - 1 voters.
    private bool CannotBootstrap() => _cluster.Nodes.Count(static n => n.Settings.IsVoter) is var count && (count < _plan.Voters || count >= 2 * _plan.Voters);

    private bool IsConverged()
    {
        if (_cluster.Leaders.Count() != 1)
            return false;
        var leader = _cluster.Leaders.Single();
        var isComplete = !_plan.IsMajority || IsConfigCommitted(leader);

        // In Available, a follower's entries beyond the leader's log remain until the next command overwrites them.
        return isComplete && _cluster.Nodes.All(n => n.Core.IsOnline && n.Core.Leader == leader.Peer
            && (!_plan.IsMajority || (n.Core.LogPosition == leader.Core.LogPosition && n.Core.Committed == leader.Core.Committed)));
    }

    // Whether no voter change is outstanding. If absent voters are not replaced, a crashed voter stays in the set along with any added
    // voter, because it might return.
    private bool IsConfigCommitted(ClusterNode leader)
    {
        var voterSet = leader.Core.CurrentVoters;
        var waits = !_plan.Limits.ReplacesAbsentVoters && voterSet.Any(m => !_cluster.Nodes.Any(n => n.Member == m || n.Peer == m.PeerId));
        if (!waits)
            return voterSet.Count == _plan.Voters && leader.Core.Voters.Count == _plan.Voters && leader.Core.IsVoterSetComplete;
        return leader.Core.Voters.Count == voterSet.Count && voterSet.All(m => !_cluster.Nodes.Any(n => n.Peer == m.PeerId && n.Member != m));
    }
}
