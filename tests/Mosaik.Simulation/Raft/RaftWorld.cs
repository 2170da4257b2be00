using System.Globalization;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Simulation.Raft.Cluster;
using Mosaik.Simulation.Raft.Oracle;
using Mosaik.Simulation.Raft.Trace;
using Mosaik.Testing;

namespace Mosaik.Simulation.Raft;

/// <summary>One run of a Raft cluster with faults and clients. At the end, the network heals and the cluster must converge.</summary>
internal sealed partial class RaftWorld
{
    private readonly RunOptions _options;
    private readonly SimulationRandom _random;

    // A separate random stream for scenarios that were added later, so that existing seeds keep most of their schedule.
    private readonly SimulationRandom _extra;
    private readonly RaftCluster _cluster;
    private readonly RaftPlan _plan;
    private readonly RaftTrace _trace;
    private readonly HashSet<(string, string)> _slow = [];
    private int _commands;
    private byte _identities;

    public RaftWorld(ulong seed, int? nodes, int? voters, RaftFaults faults, bool hasFeed, RunOptions options)
    {
        _options = options;
        var root = new SimulationRandom(seed);
        _random = root.Stream("schedule");
        _extra = root.Stream("extra");
        _plan = hasFeed ? RaftPlan.DrawWithFeed(root.Stream("plan"), faults) : RaftPlan.Draw(root.Stream("plan"), nodes, voters, faults);
        var slowness = root.Stream("slowness");
        _cluster = new RaftCluster(seed)
        {
            ChecksState = false,
            ChecksHistory = _plan.Style != RaftStyle.TwoFoundings,
            SkipsEntries = (from, to) => _slow.Contains((from, to)) && slowness.NextBelow(3) > 0,
        };
        Oracle = new RaftOracle(_cluster, _plan.IsMajority)
        {
            HasPlain = _plan.Plain > 0,
            IsWithinFaultTolerance = _plan.Style != RaftStyle.TwoFoundings,
        };
        _trace = new RaftTrace(Oracle, options.Log);
        _cluster.Observer = _trace;
    }

    public RaftOracle Oracle { get; }

    public FaultCounters Faults { get; } = new();

    /// <summary>The fingerprint of everything that happened.</summary>
    public ulong Hash => _trace.Hash;

    public TimeSpan VirtualTime { get; private set; }

    public string Note => string.Create(CultureInfo.InvariantCulture,
        $"{_plan}, {_commands} calls, {Oracle.History.Acknowledged} acknowledged, {Oracle.History.Reads} strong reads");

    private bool IsOver => Oracle.Step >= _options.Until;

    public IReadOnlyList<string> Recent(int changes, int lines) => _trace.Recent(changes, lines);

    public void Run()
    {
        StartNodes();
        if (_plan is { Voters: > 2, Faults: RaftFaults.Restarts, Style: RaftStyle.Events or RaftStyle.Meshes } && _extra.NextBelow(4) == 0)
            LetSuccessorLead();
        switch (_plan.Style)
        {
            case RaftStyle.Meshes:
                RunMeshes();
                break;
            case RaftStyle.Time:
                RunTime();
                break;
            case RaftStyle.Rolling:
                RunRolling();
                break;
            case RaftStyle.SeparateBoot:
                BootstrapSeparately();
                RunEvents(_plan.Steps);
                break;
            case RaftStyle.Sides:
                RunSides();
                break;
            case RaftStyle.Newcomer:
                RunLateJoin();
                break;
            case RaftStyle.Losses:
                RunLosses();
                break;
            case RaftStyle.Returns:
                RunReturns();
                break;
            case RaftStyle.TwoFoundings:
                RunTwoBootstraps();
                break;
            default:
                RunEvents(_plan.Steps);
                break;
        }

        if (IsOver)
            return;
        if (_extra.NextBelow(4) == 0)
            Probe();
        if (_plan.Plain > 1)
            ShareTerm();
        if (_plan.Style != RaftStyle.TwoFoundings)
            Heal();
        VirtualTime = _cluster.Nodes.Max(n => n.Age);
    }

    private void StartNodes()
    {
        var voters = _plan.IsMajority ? _plan.Voters : _plan.Nodes;
        for (var i = 0; i < voters; i++)
        {
            _cluster.Start($"n{i}", Configure, isYoung: _plan.Style == RaftStyle.Time || _random.NextBelow(8) == 0,
                isPlain: i >= voters - _plan.Plain, clock: AnyClock());
            if (!_plan.IsMajority && i >= 2 && _random.NextBelow(8) == 0)
                _cluster[$"n{i}"].Machine.Preference = LeadershipPreference.Observer;
            else if (_random.NextBelow(8) == 0)
                _cluster[$"n{i}"].Machine.Preference = LeadershipPreference.Reluctant();
            _cluster[$"n{i}"].Machine.IsResettable = _plan.IsMajority || _plan.Style == RaftStyle.Newcomer || _random.NextBelow(4) > 0;
        }

        for (var i = 0; i < _plan.Learners; i++)
            _cluster.Start($"x{i}", s => Configure(s) with { IsVoter = false }, clock: AnyClock());
        if (_plan.Style is not (RaftStyle.SeparateBoot or RaftStyle.Sides))
            _cluster.Mesh();
        if (_plan is { IsMajority: true, Style: RaftStyle.Events } && _extra.NextBelow(8) == 0)
            MeetTooManyVoters();
        if (_plan is { IsMajority: true, Style: RaftStyle.Events or RaftStyle.Meshes, Faults: RaftFaults.Restarts } && _random.NextBelow(3) == 0)
            RestartBootstrapLeader();
        if (_plan.IsMajority && _plan.Style != RaftStyle.Time)
            Bootstrap();
        for (var i = 0; i < _plan.Spares; i++)
            Join($"s{i}");
    }

    // Among 2n voters, two sets of n could each bootstrap the group. A voter must then not campaign, and must repeat its warning.
    private void MeetTooManyVoters()
    {
        string[] surplus = [.. Enumerable.Range(0, _plan.Voters).Select(static i => $"t{i}")];
        Array.ForEach(surplus, name => _cluster.Start(name, Configure));
        _cluster.Mesh();
        for (var end = _cluster["n0"].Now + TimeSpan.FromMinutes(2); _cluster["n0"].Now < end;)
            _cluster.TimeOut("n0");
        Array.ForEach(surplus, name => _cluster.Crash(name, departs: true));
    }

    // Standby voters and restarts are valid only after the bootstrap entry has reached every voter.
    private void Bootstrap()
    {
        // Skip this before a rolling restart, which waits for a complete voter set: a voter lost here may never be replaced.
        var isBootstrapped = _plan.Faults == RaftFaults.Restarts && _plan.Style != RaftStyle.Rolling && _random.NextBelow(6) == 0
            && BootstrapSlowly();
        if (!isBootstrapped && (_random.NextBelow(3) > 0 || _plan.Faults == RaftFaults.Restarts))
        {
            for (var i = 0; i < 40 && !_cluster.Leaders.Any(); i++)
            {
                _cluster.TimeOut(Any(_cluster.Nodes.Where(n => n.Settings.IsVoter))!.Name);
                _cluster.DeliverAll();
            }

            _cluster.Settle();
        }
    }

    // Timing that is not part of the group's id may differ from node to node.
    private RaftSettings Configure(RaftSettings settings) => _plan.Limits.Apply(settings) with
    {
        InitialVoterCount = _plan.Voters,
        FeedsNonVoters = _plan.HasFeed,
        ElectionTimeout = TimeSpan.FromSeconds(2) + TimeSpan.FromMilliseconds(_random.NextBelow(2) * 400),
    };

    private TimeSpan AnyClock() => TimeSpan.FromMilliseconds(_random.NextBelow(100_000));

    private void Join(string name)
    {
        _cluster.Start(name, Configure, clock: AnyClock());
        foreach (var other in _cluster.Nodes.ToArray())
            _cluster.Bond(name, other.Name);
        Faults.Count(FaultKind.Join);
    }

    private ClusterNode? Any(IEnumerable<ClusterNode> nodes)
    {
        ClusterNode[] all = [.. nodes];
        return all.Length == 0 ? null : all[_random.NextBelow(all.Length)];
    }

    private void Call(ClusterNode node)
    {
        var kind = _random.NextBelow(10);
        if (kind < 3)
        {
            _cluster.Query(node.Name, isStrong: kind < 2, isUnknown: _random.NextBelow(8) == 0);
            return;
        }

        var count = kind == 3 ? 2 + _random.NextBelow(3) : 1;
        _cluster.Submit(node.Name, kind < 8 ? SubmitMode.WaitForCommit : SubmitMode.WaitForAppend, NextCommands(count));
    }

    private string[] NextCommands(int count) => [.. Enumerable.Range(0, count).Select(_ => $"c{++_commands}")];

    // In Majority, a node may fail only if a quorum of every node's current voter set retains its state.
    private bool MayLose(ClusterNode lost)
    {
        if (!_plan.IsMajority)
            return true;
        var survivors = _cluster.Nodes.Where(n => n != lost).Select(n => n.Member).ToHashSet();
        foreach (var node in _cluster.Nodes)
        {
            var voterSet = node.Core.CurrentVoters;
            if (voterSet.Count == 0 && lost.Settings.IsVoter)
                return false;
            if (voterSet.Count > 0 && voterSet.Count(survivors.Contains) < (voterSet.Count / 2) + 1)
                return false;
        }

        return true;
    }

    // Returns a last message that may arrive in the same turn as the restarted process's bond. An AppendEntries that could start an
    // election in mid-turn is delivered separately.
    private ClusterEvent? LastMessage(ClusterNode node, string other)
    {
        if (_cluster.DequeueEvent(node.Name, other) is not { } message)
            return null;
        var isFollowing = _cluster[other].Core.Leader == node.Peer && _cluster[other].Core.Term == node.Core.Term;
        if (isFollowing || (RaftMessageKind)message.Input.Message![0] != RaftMessageKind.AppendEntries)
            return message;
        _cluster.Turn(_cluster[other], message);
        return null;
    }

    // Forwards a call just before the restart. Its acknowledgement must not reach the new process.
    private void CallBeforeRestart(ClusterNode node)
    {
        if (_cluster.Leaders.FirstOrDefault(l => l.Peer == node.Core.Leader && l != node && _cluster.AreBonded(l, node)) is not { } leader)
            return;
        _cluster.Submit(node.Name, _extra.NextBelow(2) == 0 ? SubmitMode.WaitForCommit : SubmitMode.WaitForAppend, NextCommands(1));
        while (_cluster.InFlight(node.Name, leader.Name) > 1)
            _cluster.Deliver(node.Name, leader.Name, 1);
    }

    private void RestartOne(ClusterNode node)
    {
        if (_extra.NextBelow(3) == 0)
            CallBeforeRestart(node);
        if (!MayLose(node))
            return;
        string[] bonded = [.. _cluster.Nodes.Where(o => o != node && _cluster.AreBonded(node, o)).Select(o => o.Name)];
        Oracle.Forget(node);

        // Plain members send no incarnation, so two bootstraps under the same peer id would be indistinguishable.
        byte? identity = _random.NextBelow(3) == 0 || node.IsPlain ? ++_identities : null;

        // Peers may notice the restart only through the new bond, and the log store may still hold the old entries.
        var isSilent = identity is null && _random.NextBelow(3) == 0;
        var last = isSilent ? bonded.ToDictionary(o => o, o => LastMessage(node, o)) : [];
        var next = _cluster.Restart(
            node.Name, isYoung: _random.NextBelow(3) == 0, identity, isSilent, keepsLog: _random.NextBelow(2) == 0);
        next.Machine.Preference = node.Machine.Preference;
        next.Machine.IsResettable = node.Machine.IsResettable;
        Faults.Count(FaultKind.Restart);
        foreach (var other in bonded)
            _cluster.Bond(node.Name, other, last.GetValueOrDefault(other));
    }
}
