using System.Net;
using Mosaik.Simulation.Deployments;
using Mosaik.Simulation.Groups;
using Mosaik.Testing;

namespace Mosaik.Simulation.Jobs;

/// <summary>An address and a disk, on which one process runs at a time.</summary>
internal sealed class JobPod(NodesWorld world, int index)
{
    private const int Port = 7001;

    private readonly NodeDisk _disk = new(world, index, slowestFlush: 10);

    public int Index => index;

    public IPAddress Address { get; } = new([10, 7, 0, (byte)(index + 1)]);

    public bool IsLearner { get; init; }

    public TimeSpan ClockOffset { get; set; }

    public NodeProcess? Process { get; private set; }

    public bool IsReady => Process is { } process && process.Queue.When.Online().IsMet && process.Network.CheckReadiness().IsReady;

    public string Describe() => $"n{index}: {Process?.Network.CheckReadiness()} {string.Join(' ', Process?.Queue.GetStatistics().ConsumerGroups ?? [])}";

    public async Task StartAsync()
    {
        var processor = new NodeProcessor(world.Scheduler, world.Scheduler.CreateClock());
        var network = await world.StartNodeAsync($"n{index}", new NetworkOptions
        {
            Name = $"n{index}",
            Replicas = 3,
            Policy = new() { SkipsBaselineLevels = world.SkipsBaselineLevels },
            BindAddresses = [new IPEndPoint(Address, Port)],
            Peers = [$"dns:service:{Port}"],
            HostLookup = (_, _) => Task.FromResult(world.Addresses),
            PortProbe = (at, _) => Task.FromResult(world.Transports.FindTransport(at) is null && !world.Transports.Links.IsBlocked(Address, at.Address)),
            Disk = _disk.Mount(isEmpty: false, processor.Clock),
            TimeProvider = new JumpingClock(this, processor.Clock),
            Scheduler = processor,
        }, []);
        Process = new NodeProcess(world, this, network, processor);
    }

    public async Task FillDiskAsync(TimeSpan duration)
    {
        _disk.Fill();
        await world.DelayAsync(duration);
        _disk.Free();
    }

    /// <summary>Does nothing if the pod is restarting already.</summary>
    public async Task RestartAsync(bool crashes)
    {
        if (Process is null)
            return;
        await StopAsync(crashes);
        await world.DelayAsync(world.Script.Milliseconds(0, 1000));
        await StartAsync();
    }

    public async Task StopAsync(bool crashes)
    {
        var process = Process ?? throw new InvalidOperationException($"n{index} is not running.");
        Process = null;
        world.Record(index, crashes ? "crashes" : "stops");
        if (crashes)
        {
            world.Faults.Count(FaultKind.Crash);
            world.Transports.Crash(Address);
            _disk.Crash();
            process.Crash();
        }

        await world.ExpectAsync(process.DisposeAsync().AsTask(), 60, "a shutdown completes", $"n{index} stops");
    }

    private sealed class JumpingClock(JobPod pod, TimeProvider inner) : ForwardingClock(inner)
    {
        public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + pod.ClockOffset;
    }
}
