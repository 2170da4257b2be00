using System.Security.Cryptography;
using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Quic;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Simulation;

/// <summary>
/// The simulated data directory of a full node. It is slow during the fault phase, and its small limits force frequent snapshots.
/// </summary>
/// <param name="world">The world.</param>
/// <param name="node">The number of the node.</param>
/// <param name="slowestFlush">The longest time that a disk operation takes, in milliseconds.</param>
internal sealed class NodeDisk(NodeWorld world, int node, int slowestFlush = 40)
{
    private static readonly JournalLimits Small = new()
    {
        Segments = new(8 * JournalBlock.Size, 32 * JournalBlock.Size),
        SnapshotAfterBytes = 24 * JournalBlock.Size,
    };

    private readonly RandomSource _random = world.RandomOf($"disk/{node}");
    private FakeDisk? _disk;
    private bool _isDying;

    /// <summary>The disk, for a script that prepares or inspects its files.</summary>
    public FakeDisk Disk => _disk ??= new FakeDisk(_random);

    /// <summary>No operation starts until this event has completed.</summary>
    public Completion? StalledUntil { get; set; }

    /// <summary>The time that each operation takes instead of a random one, or null.</summary>
    public TimeSpan? Latency { get; set; }

    /// <summary>Whether the groups use the redo log as soon as their writes overlap. It applies from the next start.</summary>
    public bool SharesFlushes { get; set; }

    /// <summary>Whether an error comes from a process that kept running briefly after its simulated crash.</summary>
    public static bool IsCausedByCrash(Exception? error) => error is StorageException { InnerException: KilledException } or KilledException;

    /// <summary>Returns the disk setup for a starting process.</summary>
    /// <param name="isEmpty">Whether it gets a new disk.</param>
    /// <param name="clock">Its clock.</param>
    public DiskOverrides Mount(bool isEmpty, TimeProvider clock)
    {
        if (isEmpty || _disk is null)
            _disk = new FakeDisk(_random);
        _disk.OperationsLeft = int.MaxValue;
        if (_isDying && _random.NextBelow(3) > 0)
        {
            world.Faults.Count(FaultKind.PowerCut);
            _disk.LosePower();
        }

        _isDying = false;
        var limits = SharesFlushes ? Small with { Segments = new(32 * JournalBlock.Size, 128 * JournalBlock.Size), SharedFlushThreshold = 1 } : Small;
        return new DiskOverrides { Disk = _disk.Root, Limits = limits, Latency = () => StalledUntil is { IsCompleted: false } stall ? stall.WaitAsync().AsTask() : WaitAsync(clock) };
    }

    /// <summary>Its process crashes: a few more operations reach the cache.</summary>
    public void Crash() => (_disk!.OperationsLeft, _isDying) = (_random.NextBelow(4), true); // it was mounted

    /// <summary>From now on, the files cannot grow.</summary>
    public void Fill() => _disk!.Capacity = 0; // it was mounted

    /// <summary>The files can grow again.</summary>
    public void Free() => _disk!.Capacity = long.MaxValue; // it was mounted

    /// <summary>The name and a digest of each file of each group, while no process runs.</summary>
    public string DescribeGroups()
    {
        _disk!.OperationsLeft = int.MaxValue; // it was mounted
        var groups = _disk.Root.OpenDirectory("groups");
        return string.Join(' ', groups.ListDirectories().Order(StringComparer.Ordinal).Select(groups.OpenDirectory)
            .SelectMany(static folder => folder.ListFiles().Order(StringComparer.Ordinal).Select(name => $"{folder.Path}/{name}={DigestOf(folder, name)}")));
    }

    private static string DigestOf(IDisk folder, string name)
    {
        using var file = folder.OpenFile(name);
        var bytes = new byte[file.Length];
        file.Read(0, bytes);
        return Convert.ToHexString(SHA256.HashData(bytes), 0, 4);
    }

    private Task WaitAsync(TimeProvider clock) => world.IsQuiet || _isDying
        ? Task.CompletedTask
        : Task.Delay(Latency ?? TimeSpan.FromMilliseconds(1 + _random.NextBelow(slowestFlush)), clock);
}
