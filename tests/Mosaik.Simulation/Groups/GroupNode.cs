using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Text;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Simulation.Streams;

namespace Mosaik.Simulation.Groups;

/// <summary>A simulated host. Its address and clock are fixed, while its process restarts, sometimes with a new identity key.</summary>
[SuppressMessage("Design", "CA1001", Justification = "the network disposes of its transport")]
internal sealed class GroupNode
{
    private const int Port = 4433;

    /// <summary>The time after which a past fault no longer affects bonds.</summary>
    private static readonly TimeSpan StableAfter = TimeSpan.FromSeconds(8);

    /// <summary>Two seconds at any clock rate, plus network latency.</summary>
    private static readonly TimeSpan LongestHandshake = TimeSpan.FromSeconds(3);

    private readonly GroupsWorld _world;
    private readonly Dictionary<SimulatedGroup, Membership> _members = [];
    private readonly List<ITransportConnection> _links = [];
    private readonly NodeDisk? _disk;
    private TransportTap? _tap;
    private SecretKey _key;
    private int _generation;
    private int _activeFaults;
    private TimeSpan _lastFaultEnd;

    public GroupNode(GroupsWorld world, int index)
    {
        (_world, Index) = (world, index);
        _key = SecretKey.FromText($"node {index}");
        Host = new IPAddress([10, 2, 0, (byte)(index + 1)]);
        (var rate, var offset) = world.Plan.Clocks[index];
        Processor = new NodeProcessor(world.Scheduler, world.Scheduler.CreateClock(rate, offset));
        TicketValidator = new SimulatedCredentials(Processor.Clock);
        _disk = world.Plan.HasDisks ? new NodeDisk(world, index) : null;
    }

    public int Index { get; }

    public IPAddress Host { get; }

    public NodeProcessor Processor { get; }

    /// <summary>The ticket validator, which uses this node's clock.</summary>
    public SimulatedCredentials TicketValidator { get; }

    /// <summary>Null while the node is down.</summary>
    public Network? Network { get; private set; }

    /// <summary>Whether a fault is currently being injected into this node.</summary>
    public bool IsBusy { get; set; }

    public PeerId Id => _key.PeerId;

    public bool IsPaused => Processor.IsHeld;

    /// <summary>Seconds on this node's clock per second of simulation time.</summary>
    public double ClockRate => _world.Plan.Clocks[Index].Rate;

    /// <summary>Whether no fault has affected this node recently.</summary>
    public bool IsStable => IsStableFor(StableAfter);

    /// <summary>Whether the simulation has broken any bond that this node dialled.</summary>
    public bool HasBrokenBonds { get; private set; }

    public void BeginFault() => _activeFaults++;

    public void EndFault()
    {
        _activeFaults--;
        _lastFaultEnd = _world.Now;
    }

    /// <summary>Whether a peer entry has a ticket that is valid by this node's clock.</summary>
    public bool Accepts(PeerEntry entry) => entry.ValidateTickets([TicketValidator], Processor.Clock.GetUtcNow(), out _);

    /// <summary>Converts a time on this node's clock to simulation time.</summary>
    public TimeSpan TimeOf(DateTimeOffset time) => _world.Now + ((time - Processor.Clock.GetUtcNow()) / ClockRate);

    /// <summary>The number of open bond links that this node dialled: streams and dedicated connections.</summary>
    public int OpenBonds => _links.Count(static link => link.CloseInfo is null);

    /// <summary>Whether this node has dialled at most one shared connection per peer.</summary>
    public bool HasNoDuplicateConnections => _tap?.Open(WireProtocol.SharedGroups.Alpn).CountBy(static c => c.RemoteId).All(static c => c.Value == 1) ?? true;

    /// <summary>When a peer last dialled this node for a bond.</summary>
    public TimeSpan DialledAt { get; private set; }

    /// <summary>The number of this node's bond dials that connected.</summary>
    public int Dials { get; private set; }

    /// <summary>Returns this node's membership in a group, or null if it is not a member.</summary>
    public Membership? MemberOf(SimulatedGroup group) => _members.GetValueOrDefault(group);

    /// <summary>Starts a process that retains only its identity key and, if it has one, its disk.</summary>
    /// <param name="hasNewKey">Whether to start with a new key and an empty disk.</param>
    public async Task StartAsync(bool hasNewKey = false)
    {
        if (hasNewKey)
            _key = SecretKey.FromText($"node {Index} {_generation}");
        _world.RegisterId(Id, Index);
        var network = await _world.StartNodeAsync($"n{Index}", new NetworkOptions
        {
            SecretKey = _key,
            BindAddresses = [new IPEndPoint(Host, Port)],
            TimeProvider = Processor.Clock,
            Scheduler = Processor,
            Disk = _disk?.Mount(isEmpty: hasNewKey, Processor.Clock) ?? new(),
            TransportFactory = options =>
            {
                _tap = new TransportTap(_world.Transports.CreateTransport(options));
                return _tap;
            },
        }, []);
        network.Groups.Context.Connections.LinkOpening = OnDialled;
        if (_world.Plan.HasTickets)
            network.Discovery.AddTicket(_world.TicketIssuer.Issue(null));
        Network = network;
        _world.Record(Index, "starts", _generation);
        foreach (var group in _world.Groups)
        {
            if (group.Plan.IsMember[Index])
                Join(group);
        }
    }

    public void Join(SimulatedGroup group) => _members[group] = new Membership(_world, this, group, _generation++);

    /// <summary>Leaves a group gracefully.</summary>
    public async Task LeaveAsync(SimulatedGroup group)
    {
        var member = _members[group];
        await member.LeaveAsync();
        _members.Remove(group);
    }

    /// <summary>Rejoins a group that has failed on this node, while the old handles are still open.</summary>
    public async Task RejoinAsync(SimulatedGroup group)
    {
        var failed = _members[group];
        if (Network!.Discovery.Me.Entry.Groups.Contains(failed.Handle.Id)) // the node is running
            _world.Fail("one-bond", $"{failed} has failed and goes on listing the group");
        Join(group);
        await failed.LeaveAsync();
        if (!Network!.Discovery.Me.Entry.Groups.Contains(failed.Handle.Id))
            _world.Fail("one-bond", $"{_members[group]} does not list its group");
    }

    /// <summary>Stops the node gracefully, or crashes it.</summary>
    public async Task StopAsync(bool crash = false)
    {
        // Callers stop only running nodes.
        var node = Network!;
        Network = null;
        _world.Record(Index, crash ? "crashes" : "stops", _generation);
        foreach (var member in _members.Values)
            member.OnNodeStopping(crash);
        if (crash)
        {
            _world.Transports.Crash(Host);
            _disk?.Crash();
        }

        await _world.ExpectAsync(node.DisposeAsync().AsTask(), 15, "RE-4", $"n{Index} stops");
        foreach (var member in _members.Values)
            await member.EndAsync();
        _members.Clear();
    }

    /// <summary>Breaks the bonds that this node dialled to another node.</summary>
    public void BreakBonds(GroupNode other)
    {
        HasBrokenBonds = true;
        _lastFaultEnd = other._lastFaultEnd = _world.Now;
        _tap?.BreakBonds(other.Id);
    }

    private void OnDialled(ITransportConnection connection)
    {
        _links.RemoveAll(static link => link.CloseInfo is not null);
        _links.Add(connection);
        Dials++;
        if (_world.NodeOf(connection.RemoteId) is { } other)
            other.DialledAt = _world.Now;
        _ = _world.Spawn($"a dial of n{Index}", async () => CheckRefusal(connection.RemoteId, await connection.WaitClosedAsync()));
        _ = _world.Spawn($"a handshake of n{Index}", () => CheckHandshakeAsync(connection));
    }

    /// <summary>Checks that a connection becomes a bond or closes within the handshake timeout.</summary>
    private async Task CheckHandshakeAsync(ITransportConnection connection)
    {
        var id = new byte[UniqueId.Length];
        connection.ExportKeyingMaterial("mosaik.group.bond.id"u8, Encoding.ASCII.GetBytes(connection.Alpn), id);
        await _world.DelayAsync(LongestHandshake);
        if (connection.CloseInfo is null && IsStableFor(LongestHandshake)
            && !_members.Values.Any(m => m.Handle.Bonds.Any(bond => bond.Id.AsSpan().SequenceEqual(id))))
            _world.Fail("one-bond", $"n{Index} keeps a connection with {_world.NameOf(connection.RemoteId)} that is no bond");
    }

    private bool IsStableFor(TimeSpan duration) => _activeFaults == 0 && _world.Now - _lastFaultEnd >= duration;

    /// <summary>Checks that a peer rejected a connection only for a reason that is possible between correct members.</summary>
    private void CheckRefusal(PeerId peer, TransportCloseInfo end)
    {
        if (end is not { Kind: TransportCloseKind.Application, IsRemote: true })
            return;
        var isExpected = end.Code == CloseCode.GroupNotFound
            ? !_world.Groups.All(group => MemberOf(group) is null || group.Members.Any(m => m.Node.Id == peer && m.IsSettled))
            : end.Code == CloseCode.GroupNotAllowed
            ? _world.Plan.HasTickets
            : end.Code != CloseCode.InvalidProof && end.Code != CloseCode.InvalidHandshake
                && end.Code != CloseCode.ProtocolViolation && end.Code != CloseCode.DifferentNetwork;
        if (!isExpected)
            _world.Fail("one-bond", $"{_world.NameOf(peer)} refuses n{Index} with {end.Code}");
    }

    /// <summary>Describes the node for failure messages.</summary>
    public string Describe() =>
        $"n{Index}{(Network is null ? " down" : "")}{(IsPaused ? " paused" : "")} "
        + string.Join(" | ", _members.Values.Select(static member => member.Describe()));
}
