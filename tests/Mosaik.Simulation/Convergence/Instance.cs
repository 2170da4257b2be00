using System.Net;
using Mosaik.Collections;
using Mosaik.Functions;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Storage.Driver;
using Mosaik.Streams;
using Mosaik.Testing;

namespace Mosaik.Simulation.Convergence;

/// <summary>One instance of the service, with a table, a function and a stream. Its number, place and volume outlive its processes.</summary>
internal sealed class Instance(ConvergenceWorld world, int number, int zone, int host)
{
    public const int Port = 7001;

    private const int ProducerCount = 2;

    private static readonly StreamDefinition<Tick> TickStream = new("ticks");
    private static readonly FunctionDefinition<int, int> Echo = new("echo");
    private static readonly TimeSpan FlushTime = TimeSpan.FromMilliseconds(60);

    private readonly NodeDisk? _disk = world.HasDisks ? new NodeDisk(world, number) : null;
    private Process? _process;

    public int Number => number;

    public int Zone => zone;

    /// <summary>The host's number within the zone.</summary>
    public int Host => host;

    public string Name { get; } = $"shop-{number}";

    public IPAddress Address { get; } = new([10, 7, 0, (byte)(1 + number)]);

    public bool HasSlowDisk { get; set; }

    public bool IsRunning => _process is not null;

    public Network Node => Running.Node;

    public Table<int, int> Orders => Running.Orders;

    public Caller<int, int> Caller => Running.Caller;

    /// <summary>Null on most instances, because each subscription has its own connection.</summary>
    public Producer<Tick>? Ticks => Running.Producer;

    public RaftStatus Status => Node.Groups.Drivers.Single().Status.Current.Core;

    public GroupBonds Bonds => Node.Groups.Drivers.Single().Bonds;

    public bool IsServing => IsRunning && Node.CheckReadiness().IsReady && Status.IsOnline;

    private Process Running => _process ?? throw new InvalidOperationException($"{Name} is not running.");

    private InMemoryTransport Transport => (InMemoryTransport)Node.Local.Endpoint;

    public async Task StartAsync()
    {
        world.Record(number, "starts");
        var node = await world.StartNodeAsync(Name, new NetworkOptions
        {
            Name = Name,
            Zone = world.Zones > 1 ? $"zone-{zone}" : null,
            Host = $"host-{zone}-{host}",
            Replicas = world.Replicas,
            BindAddresses = [new IPEndPoint(Address, Port)],
            Peers = [$"dns:service:{Port}"],
            HostLookup = (_, _) => Task.FromResult(world.GetAddresses()),
            PortProbe = (at, _) => Task.FromResult(world.Transports.FindTransport(at) is null),
            Disk = _disk is null ? new DiskOverrides() : _disk.Mount(isEmpty: false, world.Time) with { Latency = WaitForDiskAsync },
        }, []);
        node.Functions.Serve(Echo, static (request, _) => ValueTask.FromResult(request));
        _process = new(
            node, node.Collections.Table<int, int>("orders"), node.Functions.Caller(Echo),
            number < ProducerCount ? node.Streams.Produce(TickStream) : null, node.Streams.Consume(TickStream));
    }

    /// <summary>Reads the ticks that have arrived, and returns the number of a producer's last tick.</summary>
    public int GetLastTick(Instance producer)
    {
        while (Running.Consumer.TryRead(out var tick))
        {
            if (tick.Number <= Running.LastTicks[tick.Producer])
                world.Fail("a stream keeps its order", $"{Name} received {tick} after tick {Running.LastTicks[tick.Producer]}");
            Running.LastTicks[tick.Producer] = tick.Number;
        }

        return Running.LastTicks[producer.Number];
    }

    public Task StopAsync()
    {
        world.Record(number, "stops");
        return DisposeNodeAsync();
    }

    /// <param name="isHostRunning">Whether the host reports the closed port. Otherwise the instance falls silent.</param>
    public Task CrashAsync(bool isHostRunning)
    {
        world.Record(number, isHostRunning ? "is killed" : "loses power");
        Transport.IsKilled = isHostRunning;
        world.Transports.Crash(Address);
        _disk?.Crash();
        Node.Abort();
        return DisposeNodeAsync();
    }

    /// <summary>Delivers an ICMP "port unreachable" message about a running peer, as a misconfigured firewall does.</summary>
    public void ReportClosedPort(Instance peer)
    {
        world.Record(number, "gets a false port unreachable about", peer.Number);
        foreach (var connection in Transport.Connections.Where(connection => connection.RemoteId == peer.Node.Local.Id).ToList())
            connection.ReportClosedPort();
    }

    /// <summary>
    /// Repeats QUIC's unacknowledged keep-alives, which the in-memory transport lacks. They reveal a connection that only the peer has closed
    /// during a one-way partition.
    /// </summary>
    public void SendKeepAlives()
    {
        lock (world.Transports.Lock)
        {
            foreach (var connection in Transport.Connections.Where(static connection => connection.RemoteSide.CloseInfo is not null).ToList())
                connection.RemoteSide.RespondAfterClose();
        }
    }

    public override string ToString() => $"{Name} zone {zone} host {host} "
        + (IsRunning ? $"{Node.Local.Id:S} {(Status.IsLeader ? "leader" : Status.IsVoter ? "voter" : "standby")} {Node.CheckReadiness()}" : "down");

    private Task DisposeNodeAsync()
    {
        var node = Node;
        _process = null;
        return world.ExpectAsync(node.DisposeAsync().AsTask(), 60, "a shutdown completes", $"{Name} stops");
    }

    private Task WaitForDiskAsync() => HasSlowDisk ? world.DelayAsync(FlushTime) : Task.CompletedTask;

    internal sealed record Tick(int Producer, int Number);

    private sealed record Process(Network Node, Table<int, int> Orders, Caller<int, int> Caller, Producer<Tick>? Producer, Consumer<Tick> Consumer)
    {
        public int[] LastTicks { get; } = new int[ProducerCount];
    }
}
