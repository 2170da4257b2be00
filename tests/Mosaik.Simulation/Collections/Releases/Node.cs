using System.Net;
using Mosaik.Collections.Protocol;
using Mosaik.Quic;

namespace Mosaik.Simulation.Collections.Releases;

/// <summary>A node with its disk, on which one release after another runs.</summary>
internal sealed class Node(ReleasesWorld world, int index, int slowestFlush)
{
    private const int Port = 7001;

    private readonly NodeDisk _disk = new(world, index, slowestFlush);
    private readonly RandomSource _calls = world.RandomOf($"client/{index}");
    private CollectionState? _inspected;
    private string? _filesAtStart;

    public IPAddress Address { get; } = new([10, 6, 0, (byte)(index + 1)]);

    /// <summary>The running process; null while there is none.</summary>
    public Process? Process { get; private set; }

    /// <summary>Whether the running or last release is incompatible, so that its node may log that it refuses the map.</summary>
    public bool IsIncompatible { get; private set; }

    /// <summary>Whether release 2 has written a note on this node, and has had time to flush it.</summary>
    public bool KnowsNotes { get; private set; }

    public async Task StartAsync(Release release, bool hasEmptyDisk = false)
    {
        world.Record(index, "starts", (int)release);
        IsIncompatible = release is not (Release.Old or Release.New);
        var disk = _disk.Mount(hasEmptyDisk, world.Time);
        _filesAtStart = IsIncompatible && !hasEmptyDisk ? _disk.DescribeGroups() : null;
        var network = await world.StartNodeAsync($"n{index}", new NetworkOptions
        {
            Replicas = ReleasesWorld.Replicas,
            BindAddresses = [new IPEndPoint(Address, Port)],
            Peers = [$"dns:service:{Port}"],
            HostLookup = (_, _) => Task.FromResult(world.Addresses()),
            PortProbe = (at, _) => Task.FromResult(world.Transports.FindTransport(at) is null && !world.Transports.Links.IsBlocked(Address, at.Address)),
            Disk = disk,
        }, []);
        Process = new Process(index, release, network, AccountMap.Open(network, release, world.IsJson))
        {
            IsRefusedAtOnce = IsIncompatible && (release != Release.Reusing || KnowsNotes),
        };
        _ = world.Spawn($"the client of {Process}", new Client(world, Process, _calls).RunAsync);
    }

    public async Task StopAsync(bool crashes)
    {
        Inspect();
        var process = Process ?? throw new InvalidOperationException($"n{index} is not running.");
        (process.HasEnded, Process) = (true, null);
        world.Record(index, crashes ? "crashes" : "stops");
        if (crashes)
        {
            world.Faults.Count(FaultKind.Crash);
            world.Transports.Crash(Address);
            _disk.Crash();
            process.Network.Abort();
        }

        await world.ExpectAsync(process.Network.DisposeAsync().AsTask(), 30, "a shutdown completes", $"{process} stops");
        if (process.IsRefusedAtOnce && _filesAtStart is not null && _disk.DescribeGroups() is var files && files != _filesAtStart)
            world.FailWithState("an incompatible release writes nothing", $"{process} has changed {_filesAtStart} to {files}");
    }

    /// <summary>Shows the oracle a state of the replica that it has not seen yet.</summary>
    public void Inspect()
    {
        if (Process is not { Map.Handle: var handle } process)
            return;
        var state = handle.SharedInstance.State;
        KnowsNotes |= world.Now - process.WroteNoteAt >= ReleasesWorld.FlushTime;
        if ((process.IsRefusedAtOnce && state.Items.Count > 0) || (!process.IsCompatible && handle.When.Online().IsMet))
            world.FailWithState(ReleasesWorld.Refusal, $"{process} has joined the map or loaded its items");
        else if (process.IsCompatible && !ReferenceEquals(state, _inspected) && handle.SharedInstance.BlockingSuspension is null)
            world.Ledger.Inspect(process);
        _inspected = state;
    }

    public override string ToString() => Process is { } process
        ? $"{process} {process.Network.Local.Id:S} at revision {process.Map.Handle.Revision}: {process.Network.CheckReadiness()}"
        : $"n{index} is down";
}
