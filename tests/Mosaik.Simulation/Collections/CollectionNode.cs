using System.Diagnostics.CodeAnalysis;
using System.Net;
using Mosaik.Collections;
using Mosaik.Collections.Protocol;
using Mosaik.Primitives;
using Mosaik.Simulation.Groups;

namespace Mosaik.Simulation.Collections;

/// <summary>A simulated host of a collection member. Its address is fixed across restarts and reopened handles.</summary>
[SuppressMessage("Design", "CA1001", Justification = "the network disposes of its transport")]
internal sealed class CollectionNode
{
    private const int Port = 4433;

    private readonly CollectionsWorld _world;
    private readonly NodeDisk? _disk;
    private SecretKey _key;
    private TransportTap? _tap;
    private Task _writing = Task.CompletedTask;
    private int _openCount;

    public CollectionNode(CollectionsWorld world, int index, MemberRole role)
    {
        (_world, Index, Role) = (world, index, role);
        _key = SecretKey.FromText($"node {index}");
        Host = new IPAddress([10, 3, 0, (byte)(index + 1)]);
        Processor = new NodeProcessor(world.Scheduler, world.Scheduler.CreateClock(1, TimeSpan.Zero));
        _disk = world.Plan.HasDisks ? new NodeDisk(world, index) : null;
    }

    public int Index { get; }

    public MemberRole Role { get; }

    public IPAddress Host { get; }

    public NodeProcessor Processor { get; }

    /// <summary>Null while the node is down.</summary>
    public Network? Network { get; private set; }

    /// <summary>Null while the collection is not open.</summary>
    public CollectionReader? Handle { get; private set; }

    /// <summary>Null while it does not write.</summary>
    public Writer? Writer { get; private set; }

    /// <summary>The state that the ledger last observed on this node.</summary>
    public CollectionState? LastSeen { get; set; }

    /// <summary>Whether the node has rolled-back changes that it has not written again yet.</summary>
    public bool IsMerging => Handle is { } handle && Network is not null && handle.SharedInstance.Merger.IsMerging;

    /// <summary>Whether a fault is being applied to the node.</summary>
    public bool IsBusy { get; set; }

    /// <summary>Whether the handle is open and expected to work.</summary>
    public bool IsRunning { get; private set; }

    /// <summary>Starts a process that retains only its identity key, and its disk if it has one.</summary>
    /// <param name="hasNewKey">Whether it starts with a new identity and an empty disk.</param>
    public async Task StartAsync(bool hasNewKey = false)
    {
        if (hasNewKey)
            _key = SecretKey.FromText($"node {Index} {_openCount}");
        Network = await _world.StartNodeAsync($"n{Index}", new NetworkOptions
        {
            SecretKey = _key,
            BindAddresses = [new IPEndPoint(Host, Port)],
            TimeProvider = Processor.Clock,
            Scheduler = Processor,
            Disk = _disk?.Mount(isEmpty: hasNewKey, Processor.Clock) ?? new(),
            TransportFactory = options => _tap = new TransportTap(_world.Transports.CreateTransport(options)),
        }, []);
        _world.Record(Index, "starts", _openCount);
    }

    /// <summary>Opens the collection, and starts a writer unless the node is a reader.</summary>
    public void Open()
    {
        if (Network is not { } network || Handle is not null)
            return;
        _world.Record(Index, "opens", _openCount++);
        Handle = _world.Plan.Subject.Open(network.Collections, _world.Plan.OptionsOf(Index, Role), Role != MemberRole.Reader);
        (IsRunning, LastSeen) = (true, null);
        if (Role != MemberRole.Reader)
        {
            Writer = new Writer(_world, this, Handle, _openCount);
            _writing = _world.Spawn($"the writer of n{Index}", Writer.RunAsync);
        }
    }

    /// <summary>Closes the handle, so that the node leaves the collection.</summary>
    public async Task CloseAsync()
    {
        IsRunning = false;
        if (Handle is not { } handle)
            return;
        _world.Record(Index, "closes", _openCount);
        await _world.ExpectAsync(handle.DisposeAsync().AsTask(), 5, "RE-4", $"n{Index} leaves the collection");
        await EndAsync();
    }

    /// <summary>Stops the node gracefully, or crashes it.</summary>
    public async Task StopAsync(bool crash = false)
    {
        IsRunning = false;
        if (Network is not { } network)
            return;
        Network = null;
        _world.Record(Index, crash ? "crashes" : "stops", _openCount);
        if (crash)
        {
            _world.Transports.Crash(Host);
            _disk?.Crash();
        }

        await _world.ExpectAsync(network.DisposeAsync().AsTask(), 15, "RE-4", $"n{Index} stops");
        await EndAsync();
    }

    /// <summary>Aborts the bond connections that this node has opened to another node.</summary>
    public void BreakBonds(CollectionNode other) => _tap?.BreakBonds(other._key.PeerId);

    /// <inheritdoc/>
    public override string ToString() =>
        $"n{Index}:{Role}{(Network is null ? " down" : Processor.IsPaused ? " paused" : "")} " + (Handle is null
            ? "without it"
            : $"{(Handle.When.Online().IsMet ? "online" : "offline")} revision {Handle.Revision} items {Handle.Count}");

    private async Task EndAsync()
    {
        (Handle, Writer) = (null, null);
        await _world.ExpectAsync(_writing, 5, "RE-4", $"every write of n{Index} has ended");
    }
}
