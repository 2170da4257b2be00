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

/// <summary>
/// A place where a node runs: its address and clock stay, its processes come and go, and sometimes its key.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "the network disposes of its transport")]
internal sealed class GroupNode
{
    private const int Port = 4433;

    /// <summary>After so long nothing that was wrong has an effect on bonds any more.</summary>
    private static readonly TimeSpan CalmAfter = TimeSpan.FromSeconds(8);

    /// <summary>Two seconds by any clock, and the way there.</summary>
    private static readonly TimeSpan LongestHandshake = TimeSpan.FromSeconds(3);

    private readonly GroupsWorld _world;
    private readonly Dictionary<SimulatedGroup, Membership> _members = [];
    private readonly List<ITransportConnection> _links = [];
    private readonly NodeDisk? _disk;
    private TransportTap? _tap;
    private SecretKey _key;
    private int _lives;
    private int _troubles;
    private TimeSpan _troubledUntil;

    public GroupNode(GroupsWorld world, int index)
    {
        (_world, Index) = (world, index);
        _key = SecretKey.FromText($"node {index}");
        Host = new IPAddress([10, 2, 0, (byte)(index + 1)]);
        (var rate, var offset) = world.Plan.Clocks[index];
        Processor = new NodeProcessor(world.Scheduler, world.Scheduler.CreateClock(rate, offset));
        Welcome = new Welcome(Processor.Clock);
        _disk = world.Plan.HasDisks ? new NodeDisk(world, index) : null;
    }

    public int Index { get; }

    public IPAddress Host { get; }

    public NodeProcessor Processor { get; }

    /// <summary>Judges tickets by the clock of this node.</summary>
    public Welcome Welcome { get; }

    /// <summary>Null while the node is down.</summary>
    public Network? Network { get; private set; }

    /// <summary>Whether something is being done to it.</summary>
    public bool IsBusy { get; set; }

    public PeerId Id => _key.PeerId;

    public bool IsPaused => Processor.IsPaused;

    /// <summary>Seconds of its clock per second of the world.</summary>
    public double ClockRate => _world.Plan.Clocks[Index].Rate;

    /// <summary>Whether nothing has disturbed it for a while.</summary>
    public bool IsCalm => IsCalmSince(CalmAfter);

    /// <summary>Whether bonds that it has dialled were broken from outside.</summary>
    public bool HasBrokenBonds { get; private set; }

    /// <summary>Something disturbs it from now on.</summary>
    public void BeginTrouble() => _troubles++;

    /// <summary>One disturbance less.</summary>
    public void EndTrouble()
    {
        _troubles--;
        _troubledUntil = _world.Now;
    }

    /// <summary>Whether an entry shows a ticket that holds, by the clock of this node.</summary>
    public bool Accepts(PeerEntry entry) => entry.ValidateTickets([Welcome], Processor.Clock.GetUtcNow(), out _);

    /// <summary>When its clock shows a time: a time of the world.</summary>
    public TimeSpan TimeOf(DateTimeOffset time) => _world.Now + ((time - Processor.Clock.GetUtcNow()) / ClockRate);

    /// <summary>Open links that it has dialled for bonds: streams, and connections of their own.</summary>
    public int OpenBonds => _links.Count(static link => link.CloseInfo is null);

    /// <summary>Whether it has dialled one shared connection per peer at most.</summary>
    public bool SharesOnce => _tap?.Open(WireProtocol.SharedGroups.Alpn).CountBy(static c => c.RemoteId).All(static c => c.Value == 1) ?? true;

    /// <summary>When somebody has dialled it last for a bond.</summary>
    public TimeSpan DialledAt { get; private set; }

    /// <summary>How often it has dialled for a bond and was answered.</summary>
    public int Dials { get; private set; }

    /// <summary>What it is in a group now; null if it is no member.</summary>
    public Membership? MemberOf(SimulatedGroup group) => _members.GetValueOrDefault(group);

    /// <summary>A process starts, with nothing but its key and perhaps a disk.</summary>
    /// <param name="hasNewKey">Whether even that is another one.</param>
    public async Task StartAsync(bool hasNewKey = false)
    {
        if (hasNewKey)
            _key = SecretKey.FromText($"node {Index} {_lives}");
        _world.Introduce(Id, Index);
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
        network.Groups.Context.Connections.Opening = OnDialled;
        if (_world.Plan.HasTickets)
            network.Discovery.AddTicket(_world.Welcome.Issue(null));
        Network = network;
        _world.Record(Index, "starts", _lives);
        foreach (var group in _world.Groups)
        {
            if (group.Plan.IsMember[Index])
                Join(group);
        }
    }

    public void Join(SimulatedGroup group) => _members[group] = new Membership(_world, this, group, _lives++);

    /// <summary>Leaves a group, politely.</summary>
    public async Task LeaveAsync(SimulatedGroup group)
    {
        var member = _members[group];
        await member.LeaveAsync();
        _members.Remove(group);
    }

    /// <summary>Joins a group again that has failed here, while the handles of before are still open.</summary>
    public async Task RejoinAsync(SimulatedGroup group)
    {
        var failed = _members[group];
        if (Network!.Discovery.Me.Entry.Groups.Contains(failed.Handle.Id)) // it runs
            _world.Fail("one-bond", $"{failed} has failed and goes on listing the group");
        Join(group);
        await failed.LeaveAsync();
        if (!Network!.Discovery.Me.Entry.Groups.Contains(failed.Handle.Id))
            _world.Fail("one-bond", $"{_members[group]} does not list its group");
    }

    /// <summary>Leaves the network, politely or not.</summary>
    public async Task StopAsync(bool crash = false)
    {
        // Whoever stops a node has found it running.
        var node = Network!;
        Network = null;
        _world.Record(Index, crash ? "crashes" : "stops", _lives);
        foreach (var member in _members.Values)
            member.BeginEnd(crash);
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

    /// <summary>Breaks the bonds that it has dialled with another node.</summary>
    public void BreakBonds(GroupNode other)
    {
        HasBrokenBonds = true;
        _troubledUntil = other._troubledUntil = _world.Now;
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

    /// <summary>In time a connection is a bond, or closed.</summary>
    private async Task CheckHandshakeAsync(ITransportConnection connection)
    {
        var id = new byte[UniqueId.Length];
        connection.ExportKeyingMaterial("mosaik.group.bond.id"u8, Encoding.ASCII.GetBytes(connection.Alpn), id);
        await _world.DelayAsync(LongestHandshake);
        if (connection.CloseInfo is null && IsCalmSince(LongestHandshake)
            && !_members.Values.Any(m => m.Handle.Bonds.Any(bond => bond.Id.AsSpan().SequenceEqual(id))))
            _world.Fail("one-bond", $"n{Index} keeps a connection with {_world.NameOf(connection.RemoteId)} that is no bond");
    }

    private bool IsCalmSince(TimeSpan duration) => _troubles == 0 && _world.Now - _troubledUntil >= duration;

    /// <summary>Honest members refuse each other for few reasons.</summary>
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

    /// <summary>For the message of a failure.</summary>
    public string Describe() =>
        $"n{Index}{(Network is null ? " down" : "")}{(IsPaused ? " paused" : "")} "
        + string.Join(" | ", _members.Values.Select(static member => member.Describe()));
}
