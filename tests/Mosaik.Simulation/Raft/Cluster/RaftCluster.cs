using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Testing;

namespace Mosaik.Simulation.Raft.Cluster;

/// <summary>
/// Raft cores connected by reliable ordered links and driven one event at a time. The test's schedule decides which message arrives and
/// which timer fires. A run depends only on the seed and the schedule.
/// </summary>
/// <remarks>
/// Every node has its own clock, which only the schedule advances. After every event, the affected node's state is compared with its log.
/// </remarks>
internal sealed partial class RaftCluster(ulong seed = 1)
{
    private const int MaxRounds = 400;
    private static readonly Action<ClusterNode> AdvanceNode = static n => n.Core.Advance(n.Now, n.Effects);

    private readonly SimulationRandom _random = new(seed);
    private readonly SortedDictionary<string, ClusterNode> _nodes = new(StringComparer.Ordinal);
    private readonly Dictionary<PeerId, ClusterNode> _byPeer = [];
    private readonly CallLedger _ledger = new();
    private readonly Dictionary<Term, GroupMember> _leaders = [];
    private readonly Dictionary<ulong, LogEntry> _committed = [];
    private int _processes;
    private ulong _tokens;

    /// <summary>Called with every event, for a trace.</summary>
    public Action<string>? Trace { get; set; }

    /// <summary>An optional observer of every input and message.</summary>
    public IClusterObserver? Observer { get; set; }

    /// <summary>Whether every step compares state and log (quadratic in the length of the log).</summary>
    public bool ChecksState { get; set; } = true;

    /// <summary>Whether every step checks for one leader per term and, in Majority, one committed entry per index.</summary>
    public bool ChecksHistory { get; set; } = true;

    /// <summary>Returns how many commands and queries fit into a turn. Null means that turns are unlimited.</summary>
    public Func<int>? DrawStepBudget { get; set; }

    public IEnumerable<ClusterNode> Nodes => _nodes.Values;

    public ClusterNode this[string name] => _nodes[name];

    public IEnumerable<ClusterNode> Leaders => Nodes.Where(n => n.IsLeader);

    /// <summary>
    /// Starts a process with its clock at <paramref name="clock"/>. Unless <paramref name="isYoung"/> is set, the clock then advances past
    /// the bootstrap delay. Pass <paramref name="log"/> to reuse the log of an earlier process.
    /// </summary>
    public ClusterNode Start(
        string name, Func<RaftSettings, RaftSettings>? configure = null, bool isYoung = false, bool isPlain = false,
        byte? identity = null, ISyncScheme? sync = null, TimeSpan clock = default, InMemoryLogStore? log = null)
    {
        var settings = new RaftSettings
        {
            LocalId = IdentityOf(name, identity),
            Incarnation = Incarnation.Random(_random.Stream($"incarnation/{_processes}")),
        };
        settings = configure?.Invoke(settings) ?? settings;
        RandomSource random = _random.Stream($"core/{_processes++}");
        var node = new ClusterNode(name, settings, isPlain ? new SharedTerms(random) : random, sync, log)
        {
            IsPlain = isPlain,
            StartedAt = clock,
            Now = clock,
        };
        _nodes[name] = node;
        _byPeer[node.Peer] = node;
        Turn(node, new ClusterEvent(new ClusterInput(InputKind.Start) { Description = "start" }, n => n.Core.Start(n.Now, n.Effects)));
        if (!isYoung)
            node.Now += settings.BootstrapDelay + TimeSpan.FromTicks(1);
        return node;
    }

    /// <summary>
    /// Removes a process with its state and closes its bonds. If <paramref name="isSilent"/> is set, peers do not notice until they bond
    /// with a new process of the same name.
    /// </summary>
    public void Crash(string name, bool departs = false, bool isSilent = false)
    {
        var node = this[name];
        foreach (var other in Nodes.Where(o => o != node && AreBonded(o, node)).ToArray())
        {
            if (isSilent)
                RemoveLink(name, other.Name);
            else
                Unbond(name, other.Name, departed: departs ? node : null);
        }

        _nodes.Remove(name);
        _byPeer.Remove(node.Peer);
    }

    /// <summary>Replaces a process with a new, unbonded one. The peer id is kept unless <paramref name="identity"/> is given.</summary>
    public ClusterNode Restart(
        string name, bool isYoung = false, byte? identity = null, bool isSilent = false, bool keepsLog = false)
    {
        var old = this[name];
        Crash(name, isSilent: isSilent);
        return Start(name, s => old.Settings with { LocalId = identity is null ? old.Peer : s.LocalId, Incarnation = s.Incarnation },
            isYoung, old.IsPlain, identity, clock: old.StartedAt, log: keepsLog ? old.Log : null);
    }

    /// <summary>Submits a call and returns its token.</summary>
    public ulong Submit(string name, SubmitMode mode, params string[] commands)
    {
        var call = SubmitEvent(name, mode, commands);
        Turn(this[name], call);
        return call.Input.Token;
    }

    /// <summary>Creates the event that submits a call, for use in a turn.</summary>
    public ClusterEvent SubmitEvent(string name, SubmitMode mode, params string[] commands)
    {
        var token = ++_tokens;
        var encoded = commands.Select(JournalMachine.Encode).ToArray();
        _ledger.Submitted(this[name], token, mode, commands);
        var input = new ClusterInput(InputKind.Submit)
        {
            Description = $"{mode} {string.Join(',', commands)}",
            Token = token,
            Mode = mode,
            Commands = commands,
        };
        return new ClusterEvent(input, n => n.Core.Submit(token, encoded, mode, n.Now, n.Effects));
    }

    public ulong Execute(string name, params string[] commands) => Submit(name, SubmitMode.WaitForCommit, commands);

    public ulong Feed(string name, params string[] commands) => Submit(name, SubmitMode.WaitForAppend, commands);

    /// <summary>Queries the whole state, or makes an unsupported query. Returns the query's token.</summary>
    public ulong Query(string name, bool isStrong, bool isUnknown = false)
    {
        var token = ++_tokens;
        _ledger.Queried(this[name], token, isStrong);
        var query = isUnknown ? JournalMachine.Encode("unknown") : default;
        var input = new ClusterInput(InputKind.Query)
        {
            Description = $"query strong={isStrong}{(isUnknown ? " unknown" : "")}",
            Token = token,
            IsStrong = isStrong,
            IsUnknown = isUnknown,
        };
        Turn(this[name], new ClusterEvent(input, n => n.Core.Query(token, query, isStrong, n.Now, n.Effects)));
        return token;
    }

    /// <summary>The answer to a query as text; null while there is none.</summary>
    public string? AnswerTo(string name, ulong token) =>
        this[name].Queries.TryGetValue(token, out var done) && done.Outcome == QueryOutcome.Answered
            ? JournalMachine.Decode(done.Result.Span)
            : null;

    /// <summary>Advances one node's clock and fires the timers that become due.</summary>
    public void Advance(string name, TimeSpan time)
    {
        const int MaxTurns = 1000;
        var node = this[name];
        var end = node.Now + time;
        var turns = 0;
        while (node.Core.NextDeadline <= end)
        {
            if (node.Core.NextDeadline > node.Now)
                (node.Now, turns) = (node.Core.NextDeadline, 0);
            else if (++turns > MaxTurns)
                throw new ClusterException($"{node}\nwakes for ever at {node.Now}.");
            Turn(node, new ClusterEvent(new ClusterInput(InputKind.Timer) { Description = "timer" }, AdvanceNode));
        }

        node.Now = end;
    }

    /// <summary>The election timer of a node fires now, whatever else is due.</summary>
    public void TimeOut(string name)
    {
        var node = this[name];
        if (node.Core.ElectionDeadline > node.Now && node.Core.ElectionDeadline < TimeSpan.MaxValue)
            node.Now = node.Core.ElectionDeadline;
        Turn(node, new ClusterEvent(new ClusterInput(InputKind.Timer) { Description = "time-out" }, AdvanceNode));
    }

    /// <summary>Advances a node's clock by one heartbeat interval.</summary>
    public void Heartbeat(string name) => Advance(name, this[name].Settings.HeartbeatInterval);

    /// <summary>Delivers everything and lets leaders heartbeat until nothing changes any more.</summary>
    public void Settle()
    {
        var before = "";
        for (var i = 0; i < MaxRounds; i++)
        {
            DeliverAll();
            var now = Fingerprint();
            if (now == before && i > 4)
                return;
            before = now;
            foreach (var node in Nodes.Where(n => n.IsLeader || n.Core.IsCatchingUp).ToArray())
                Advance(node.Name, node.Settings.HeartbeatInterval);
        }

        throw new ClusterException($"Nothing settles:\n{this}");
    }

    /// <summary>Alternates between settling and firing the earliest election timer until all nodes are online under one leader.</summary>
    public ClusterNode Converge(int rounds = 60)
    {
        for (var i = 0; i < rounds; i++)
        {
            Settle();
            ClusterNode[] leaders = [.. Leaders];
            if (leaders.Length == 1 && Nodes.All(n => n.Core.IsOnline))
                return leaders[0];
            if (leaders.Length == 0 || i % 3 == 2)
                FireNextTimer();
        }

        throw new ClusterException($"No single leader after {rounds} rounds:\n{this}");
    }

    /// <summary>The pending calls of running processes.</summary>
    public IReadOnlyList<string> OpenCalls => _ledger.Open(this);

    /// <summary>The node's tickets expire, or are renewed.</summary>
    public void Authorize(string name, bool isAuthorized) => Turn(this[name], new ClusterEvent(
        new ClusterInput(InputKind.Tickets) { Description = isAuthorized ? "tickets renewed" : "tickets expired", IsAuthorized = isAuthorized },
        n => n.Core.SetAuthorized(isAuthorized, n.Now, n.Effects)));

    /// <summary>Runs an arbitrary input and executes its effects.</summary>
    public void Step(ClusterNode node, string what, Action<ClusterNode> input) =>
        Turn(node, new ClusterEvent(new ClusterInput(InputKind.Other) { Description = what }, input));

    /// <summary>Runs a batch of inputs and then executes their effects.</summary>
    public void Turn(ClusterNode node, params ReadOnlySpan<ClusterEvent> events)
    {
        node.Machine.StepBudget = DrawStepBudget?.Invoke();
        foreach (var next in events)
        {
            Trace?.Invoke(next.Input.Describe(node));
            Observer?.Before(node, next.Input);
            next.Run(node);
        }

        node.Core.Flush(node.Now, node.Effects);
        while (node.Core.DurableIndex < node.Core.LogPosition.Index)
        {
            // Disk writes are instant here. The simulation "disks" covers slow disks.
            node.Core.OnDurable(node.Core.LogPosition.Index, node.Now, node.Effects);
            node.Core.Flush(node.Now, node.Effects);
        }

        Execute(node);
        Observer?.After(node, events[^1].Input, events.Length);
        if (ChecksHistory)
        {
            CheckLeaders(node);
            CheckCommitted(node);
        }

        if (ChecksState && !node.Machine.State.SequenceEqual(node.CommittedCommands) && node.Core.State == RaftState.Running)
            throw new ClusterException(
                $"{node}\nhas the state [{string.Join(',', node.Machine.State)}], which is not its committed log.");
    }

    public override string ToString() => string.Join('\n', Nodes);

    // Election Safety. The bootstrap term of Available may have several leaders, distinguished by lineage, and plain members may share any
    // term.
    private void CheckLeaders(ClusterNode node)
    {
        if (!node.IsLeader || node.IsPlain || (!node.Settings.IsMajorityMode && node.Core.Term == Term.One))
            return;
        if (!_leaders.TryAdd(node.Core.Term, node.Member) && _leaders[node.Core.Term] != node.Member)
            throw new ClusterException($"Two leaders in term {node.Core.Term}:\n{this}");
    }

    // State Machine Safety, which only Majority guarantees: all nodes commit the same entry at each index.
    private void CheckCommitted(ClusterNode node)
    {
        if (!node.Settings.IsMajorityMode)
            return;
        for (var i = node.CheckedCommit + 1; i <= node.Core.Committed.Index.Value; i++)
        {
            if (i <= node.Log.Available.Start.Value)
                continue;
            if (!node.Log.TryGet(new LogIndex(i), out var entry))
                throw new ClusterException($"{node}\nhas committed entry {i}, which its log does not have.");
            if (!_committed.TryGetValue(i, out var first))
                _committed.Add(i, entry);
            else if (first.Term != entry.Term || !first.Bytes.Span.SequenceEqual(entry.Bytes.Span))
                throw new ClusterException($"{node}\ncommits another entry {i} than was committed first:\n{this}");
        }

        node.CheckedCommit = node.Core.Committed.Index.Value;
    }

    private static PeerId IdentityOf(string name, byte? identity)
    {
        Span<byte> bytes = stackalloc byte[PeerId.Length];
        bytes.Clear();
        System.Text.Encoding.UTF8.GetBytes(name.AsSpan(0, Math.Min(name.Length, PeerId.Length)), bytes);
        bytes[^1] = identity ?? 0;
        return PeerId.FromRawUnchecked(bytes);
    }

    private void FireNextTimer()
    {
        ClusterNode? next = null;
        var least = TimeSpan.MaxValue;
        foreach (var node in Nodes)
        {
            var left = node.Core.ElectionDeadline == TimeSpan.MaxValue
                ? TimeSpan.MaxValue : node.Core.ElectionDeadline - node.Now;
            if (left < least)
                (next, least) = (node, left);
        }

        if (next is null)
            return;

        // Advance the other clocks equally. Leaders already advanced theirs while sending heartbeats.
        foreach (var node in Nodes.Where(n => n != next && !n.IsLeader).ToArray())
            node.Now += least > TimeSpan.Zero ? least : TimeSpan.Zero;
        TimeOut(next.Name);
    }

    private string Fingerprint() => string.Join('|', Nodes.Select(n =>
        $"{n.Name}{n.Core.Role}{n.Core.Term}{n.Core.LogPosition}{n.Core.Committed}{n.Core.IsOnline}{n.Core.Leader}{n.Core.IsCatchingUp}"
        + $"{n.Core.CurrentVoters.Count}"));
}
