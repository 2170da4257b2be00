using Mosaik.Quic.Connection;
using Mosaik.Testing;

namespace Mosaik.Simulation.Quic;

/// <summary>
/// The <c>quic</c> simulation: connection and endpoint cores under random faults (swarm testing). In <c>quic/paths</c>, connections start
/// on a relay and use NAT traversal to find a direct path.
/// </summary>
internal sealed class QuicWorldKind(bool hasRelay = false) : IWorld
{
    public string Name => hasRelay ? "quic/paths" : "quic";

    public int Plan => 4;

    public string Summary => hasRelay ? "QUIC connections that begin at a relay, and routers" : "QUIC endpoints, 1-6 connections, streams of all kinds";

    public int SeedsAmongAll(int seeds) => hasRelay ? (seeds + 4) / 5 : seeds;

    public RunResult Run(ulong seed, RunOptions options)
    {
        var loop = new EventLoop(seed, options);
        Violation? violation = null;
        try
        {
            new QuicWorld(loop, hasRelay).Run(options.Until is not null);
        }
        catch (InvariantViolationException e)
        {
            violation = new Violation(e.Invariant, e.Detail, loop.Trace.Recent(12));
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            violation = new Violation("EXCEPTION", e.ToString(), loop.Trace.Recent(12));
        }
        return new RunResult(seed, loop.Step, loop.Now, loop.Trace.Hash, loop.Faults, violation);
    }
}

/// <summary>
/// One run: the nodes, network, conversations and fault plan. It fails if the conversations have not finished within 100 virtual seconds of
/// the last fault.
/// </summary>
internal sealed class QuicWorld
{
    private static readonly TimeSpan QuietPhase = TimeSpan.FromSeconds(100);

    // A separate deadline for conversations whose readers stall for up to 200 s. They must not delay the others.
    private static readonly TimeSpan StalledReaderDeadline = TimeSpan.FromSeconds(300);

    private readonly QuicPlan _plan;
    private readonly List<Conversation> _conversations = [];
    private readonly Dictionary<ulong, Conversation> _byClientId = [];
    private int _dialsLeft;

    public QuicWorld(EventLoop loop, bool hasRelay)
    {
        Loop = loop;
        _plan = new QuicPlan(loop.Random.Stream("plan"));
        Relay = hasRelay ? new RelayPlan(loop.Random.Stream("relay"), _plan) : null;
        Workload = loop.Random.Stream("workload");
        Network = new QuicNetwork(loop, _plan, Relay);
        var keys = loop.Random.Stream("keys");
        CloseChecker = new CloseChecker(this);
        Nodes = [.. _plan.Nodes.Select((node, index) => new QuicNode(this, index, node, keys))];
        foreach (var node in Nodes)
        {
            Network.Attach(node.Address, node);
            Network.Attach(node.SecondAddress, node);
            Network.Attach(node.RelayAddress, node);
            node.AdvertiseAddresses();
        }
    }

    public EventLoop Loop { get; }

    /// <summary>The relay and NAT configuration, or null if the simulation has no relay.</summary>
    public RelayPlan? Relay { get; }

    public QuicNetwork Network { get; }

    public SimulationRandom Workload { get; }

    public IReadOnlyList<QuicNode> Nodes { get; }

    public CloseChecker CloseChecker { get; }

    /// <summary>When the last fault is over.</summary>
    public TimeSpan FaultsEnd => _plan.FaultsEnd;

    /// <summary>The number of packets decrypted from the current datagram.</summary>
    public int PacketsOpened { get; set; }

    /// <summary>Whether the current datagram was corrupted in transit.</summary>
    public bool IsCorrupted { get; set; }

    private bool IsOver => _dialsLeft == 0 && Loop.Now >= _plan.FaultsEnd
        && _conversations.TrueForAll(static conversation => conversation.IsOver)
        && Nodes.All(static node => node.Core.ConnectionCount == 0);

    /// <summary>Runs the simulation. A partial run skips the final checks.</summary>
    public void Run(bool isPartial)
    {
        SchedulePlan();
        Loop.Run(() => IsOver);
        if (isPartial)
            return;
        if (!IsOver)
            throw new InvariantViolationException("ends are explained", "nothing is left to happen and conversations are open: " + DescribeOpen());
        _conversations.ForEach(CloseChecker.CheckCompleted);
        foreach (var node in Nodes)
        {
            if (node.Buffers.RentedCount != 0)
                throw new InvariantViolationException("buffers come back", $"n{node.Index} did not give back {node.Buffers.RentedCount} buffers");
        }
    }

    /// <summary>Attaches a new server connection to its conversation.</summary>
    public void OnAccepted(QuicNode node, QuicConnectionCore core, ConnectionOracle oracle, ulong clientId)
    {
        if (!_byClientId.TryGetValue(clientId, out var conversation))
            return;   // a corrupted packet; the connection is discarded unless a valid one follows
        if (core.State == ConnectionState.Drained)
            return;
        var end = new QuicEnd(this, conversation, node, core, oracle, isServer: true);
        oracle.End = end;
        conversation.Servers.Add(end);
        core.Listener = end;
    }

    /// <summary>Dispatches a connection event to the application.</summary>
    public void OnEvent(QuicNode node, QuicConnectionCore core, in ConnectionEvent e)
    {
        if (core.Listener is QuicEnd end)
        {
            if (e.Kind == ConnectionEventKind.Connected)
                node.Core.ReleaseAcceptSlot(core);
            end.OnEvent(e);
            return;
        }
        if (e.Kind == ConnectionEventKind.Connected)
            throw new InvariantViolationException("packets are authentic", $"n{node.Index} is connected to nobody who dialled");
        if (e.Kind == ConnectionEventKind.Drained)
            core.Dispose();
    }

    private void SchedulePlan()
    {
        foreach (var dial in _plan.Dials)
            ScheduleDial(dial);
        foreach (var change in _plan.AddressChanges)
        {
            Loop.Schedule(change.At, () =>
            {
                Loop.Faults.Count(change.IsOtherNetwork ? FaultKind.NetworkChange : FaultKind.Rebinding);
                Loop.Record(change.Node, "rebind");
                Nodes[change.Node].ChangeAddress(change.IsOtherNetwork);
            });
        }
        foreach ((var at, var node) in _plan.Restarts)
        {
            Loop.Schedule(at, () =>
            {
                Loop.Faults.Count(FaultKind.Restart);
                Loop.Record(node, "restart");
                Nodes[node].Restart();
            });
        }
        foreach (var move in _plan.Migrations.Where(move => move.At < _plan.FaultsEnd))
            Loop.Schedule(move.At, () => Migrate(move));
        Loop.Schedule(_plan.FaultsEnd, static () => { });
        Loop.Schedule(_plan.FaultsEnd + QuietPhase, () => RequireEnd(QuietPhase, static dial => dial.ReadsFrom == TimeSpan.Zero));
        Loop.Schedule(_plan.FaultsEnd + StalledReaderDeadline, () => RequireEnd(StalledReaderDeadline, static _ => true));
    }

    private void Migrate(Migration move)
    {
        List<QuicEnd> clients = [.. _conversations.Select(static conversation => conversation.Client).OfType<QuicEnd>()
            .Where(static end => end is { IsClosed: false, IsOver: false })];
        if (clients.Count > 0)
            clients[move.Client % clients.Count].Migrate(move.ToUnreachable);
    }

    private void RequireEnd(TimeSpan after, Func<DialPlan, bool> filter)
    {
        if (_conversations.Exists(conversation => !conversation.IsOver && filter(conversation.Plan)))
            throw new InvariantViolationException("ends are explained", $"{after.TotalSeconds} s after the last fault: " + DescribeOpen());
    }

    private void ScheduleDial(DialPlan dial)
    {
        _dialsLeft++;
        Loop.Schedule(dial.At, () =>
        {
            _dialsLeft--;
            Dial(dial);
        });
    }

    private void Dial(DialPlan dial)
    {
        var client = Nodes[dial.Client];
        var server = Nodes[dial.Server];
        CountKnobs(client.Plan, server.Plan);
        var conversation = new Conversation(dial, LargestStream(client.Plan, server.Plan));
        if (dial.ToSecondAddress)
            Loop.Faults.Count(FaultKind.SecondAddress);
        var address = Relay is not null ? server.RelayAddress : dial.ToSecondAddress ? server.SecondAddress : server.Address;
        var core = client.Connect(server, address, out var oracle)
            ?? throw new InvariantViolationException("ends are explained", $"n{client.Index} refuses to dial");
        var end = new QuicEnd(this, conversation, client, core, oracle!, isServer: false);   // every connection has a trace
        oracle!.End = end;
        core.Listener = end;
        conversation.Client = end;
        _conversations.Add(conversation);
        _byClientId.Add(core.LocalIds[0].AsUInt64, conversation);
        Loop.Record(client.Index, "dial", dial.Script);
        client.ScheduleTurn();
    }

    /// <summary>Returns a stream size that can be transferred within the quiet phase, given the windows and the bandwidth.</summary>
    private int LargestStream(NodePlan client, NodePlan server)
    {
        double largest = 300_000;
        var window = Math.Min(
            Math.Min(client.StreamWindow, server.StreamWindow), Math.Min(client.ConnectionWindow, server.ConnectionWindow));
        largest = Math.Min(largest, window * 20.0);
        largest = Math.Min(largest, Math.Min(client.StreamSendBuffer, server.StreamSendBuffer) * 20.0);
        if (_plan.Link.Bandwidth > 0)
            largest = Math.Min(largest, _plan.Link.Bandwidth / 10);
        return (int)largest;
    }

    private void CountKnobs(NodePlan client, NodePlan server)
    {
        Count(server.ForceRetry, FaultKind.Retry);
        Count(client.MaxInitialFrameBytes > 0, FaultKind.SplitClientHello);
        Count(client.MtuProbes.Count > 0, FaultKind.MtuProbe);
        Count(client.StreamWindow < 10_000 || server.StreamWindow < 10_000, FaultKind.SmallWindow);
        Count(server.ForceHelloRetryRequest && !client.ForceHelloRetryRequest, FaultKind.HelloRetryRequest);

        void Count(bool condition, FaultKind kind)
        {
            if (condition)
                Loop.Faults.Count(kind);
        }
    }

    private string DescribeOpen()
    {
        var open = _conversations.Where(static conversation => !conversation.IsOver).Select(conversation =>
            $"n{conversation.Plan.Client}→n{conversation.Plan.Server} {conversation.Client?.Describe()} / "
            + string.Join(", ", conversation.Servers.Select(static end => end.Describe())));
        return string.Join("; ", open) + string.Concat(Nodes.Where(static node => node.Core.ConnectionCount > 0)
            .Select(static node => $"; n{node.Index} has {node.Core.ConnectionCount} connections"));
    }
}
