using System.Net;
using Mosaik.Simulation.Groups;

namespace Mosaik.Simulation.Deployments.Disasters;

/// <summary>A pod that may lack a volume, and whose process can be paused.</summary>
internal sealed class Server(DisastersWorld world, int index, NodeDisk? volume)
{
    private const int Port = 7001;

    private NodeProcessor? _processor;
    private byte _starts;

    public int Index => index;

    public string Name { get; } = $"n{index}";

    /// <summary>The volume that the next process mounts. It changes only while no process runs.</summary>
    public NodeDisk? Volume { get; set; } = volume;

    /// <summary>What holds the data: the volume, or else the process.</summary>
    public object Storage => Volume ?? (object)Members;

    public IPAddress Address => new([10, 6, (byte)index, world.Plan.KeepsAddresses ? (byte)1 : _starts]);

    public Network? Network { get; private set; }

    public IReadOnlyList<Member> Members { get; private set; } = [];

    /// <summary>The result of the last readiness probe.</summary>
    public bool IsReady { get; private set; }

    public bool IsPaused => _processor is { IsPaused: true };

    public bool HasClusterId { get; private set; }

    /// <summary>Whether a firewall separates this pod from the pods for which this is false.</summary>
    public bool IsIsolated { get; set; }

    public async Task StartAsync()
    {
        _starts++;
        world.Record(index, "starts");
        world.ApplyFirewall();
        (_processor, HasClusterId) = (new NodeProcessor(world.Scheduler, world.Scheduler.CreateClock()), world.ClusterId is not null);
        var network = await world.StartNodeAsync(Name, new NetworkOptions
        {
            DefaultName = Name,
            Replicas = world.Plan.Replicas,
            ClusterId = world.ClusterId,
            ShutdownTimeout = TimeSpan.FromSeconds(20), // as in a host, which has the grace period of its pod
            BindAddresses = [new IPEndPoint(Address, Port)],
            Peers = [$"dns:service:{Port}"],
            HostLookup = (_, _) => Task.FromResult<IPAddress[]>(
                [.. world.Servers.Where(server => !world.ListsOnlyOwnSide || server.IsIsolated == IsIsolated).Select(static server => server.Address)]),
            PortProbe = (at, _) => Task.FromResult(world.Transports.Links.IsBlocked(Address, at.Address) ? world.Plan.FirewallRejects : world.Transports.FindTransport(at) is null),
            Disk = Volume?.Mount(isEmpty: false, _processor.Clock) ?? new(),
            Scheduler = _processor,
            TimeProvider = _processor.Clock,
        }, []);
        (Network, Members) = (network, [.. world.Ledgers.Select(ledger => new Member(this, network, ledger))]);
        world.Processes[network.Local.Id] = (Name, Volume is not null);
    }

    public void Probe()
    {
        if (IsReady == (!IsPaused && Network?.CheckReadiness().IsReady == true))
            return;
        IsReady = !IsReady;
        world.Record(index, IsReady ? "is ready" : "is unready");
    }

    public async Task PauseAsync(TimeSpan duration)
    {
        world.Faults.Count(FaultKind.Pause);
        world.Record(index, "pauses");
        _processor?.Pause();
        await world.DelayAsync(duration);
        world.Record(index, "resumes");
        _processor?.Resume();
    }

    public async Task StopAsync(bool crashes)
    {
        var network = Network ?? throw new InvalidOperationException($"{Name} is not running.");
        world.Record(index, crashes ? "crashes" : "stops");
        (Network, Members, IsReady) = (null, [], false);
        if (crashes)
        {
            world.Faults.Count(FaultKind.Crash);
            world.Transports.Crash(Address);
            Volume?.Crash();
            network.Abort();
        }

        await world.ExpectAsync(network.DisposeAsync().AsTask(), 30, "a shutdown completes", $"{Name} stops");
    }

    public override string ToString() => Network is not { } network
        ? $"{Name} down"
        : $"{Name} {network.Local.Id:S} {(Volume is null ? "diskless" : "disk")} {network.CheckReadiness()} " + string.Join(' ', Members.Select(static member =>
            $"[{member.Ledger.Kind} history {member.Status.History?.Id:S} rival {member.Status.Conflict?.OtherHistoryId:S} leader {member.Status.Leader:S} "
            + $"log {member.Status.LastLogEntry} committed {member.Status.Committed.Index} bonds {member.Driver.Bonds.Count} "
            + $"voters {string.Join(',', member.Status.Voters.Select(static voter => $"{voter.PeerId:S}"))}]"));
}
