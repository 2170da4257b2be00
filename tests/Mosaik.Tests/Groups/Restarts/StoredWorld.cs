using System.Text;
using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;
using Mosaik.Testing;
using Mosaik.Tests.Networking;
using LinesGroup = Mosaik.Groups.Group<string, Mosaik.Groups.Unit, string>;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>Whole nodes under virtual time, each with a disk in memory that outlives its processes.</summary>
internal sealed class StoredWorld : IDisposable
{
    public static readonly GroupKey Key = GroupKey.FromSecret("lines");

    private static readonly JournalLimits Small = new()
    {
        Segments = new(8 * JournalBlock.Size, 16 * JournalBlock.Size),
        SnapshotAfterBytes = 20 * JournalBlock.Size,
    };

    private readonly SimulationRandom _random = new(7);
    private readonly List<Host> _hosts = [];

    public GroupWorld World { get; } = new();

    /// <summary>The duration of each disk operation, in seconds.</summary>
    public double Latency { get; set; } = 0.002;

    /// <summary>Whether each disk performs one operation at a time, so that concurrent operations delay each other.</summary>
    public bool AreDisksSerial { get; set; }

    public JournalLimits Limits { get; set; } = Small;

    public void Run(Func<Task> scenario) => World.Run(scenario);

    public void Dispose() => World.Dispose();

    public FakeDisk NewDisk() => new(_random);

    public async Task<Host[]> StartAsync(int count, bool withClocks = false)
    {
        Host[] hosts = [.. Enumerable.Range(0, count).Select(_ => new Host { Disk = NewDisk() })];
        _hosts.AddRange(hosts);
        foreach (var host in hosts)
        {
            host.Clock = withClocks ? World.Discovery.Scheduler.CreateClock() : null;
            await StartAsync(host);
        }

        return hosts;
    }

    /// <summary>Starts a process and syncs its catalog with all running nodes.</summary>
    public async Task StartAsync(Host host)
    {
        var busyUntil = 0.0;
        double EnqueueOperation()
        {
            busyUntil = Math.Max(busyUntil, World.Now.TotalSeconds) + Latency;
            return busyUntil - World.Now.TotalSeconds;
        }

        var disk = new DiskOverrides { Disk = host.Disk?.Root, Limits = Limits, Latency = () => World.DelayAsync(AreDisksSerial ? EnqueueOperation() : Latency) };
        host.Running = await World.Discovery.StartAsync(
            clock: host.Clock, configure: o => o with
            {
                SecretKey = host.Key,
                Disk = disk,
                Replicas = host.Replicas,
                Peers = host.Peers,
                LoggerFactory = host.Log,
                Policy = o.Policy with { SkipsBaselineLevels = host.SkipsBaselineLevels },
            });
        await DiscoverAllAsync();
    }

    public Task DiscoverAllAsync() => World.DiscoverAsync([.. _hosts.Select(static h => h.Running).OfType<Network>()]);

    /// <summary>Cuts the power of the given hosts simultaneously.</summary>
    public async Task CutPowerAsync(params Host[] hosts)
    {
        foreach (var host in hosts)
        {
            host.Disk?.OperationsLeft = 0;
            World.Transports.Crash(GroupWorld.HostOf(host.Node));
            host.Node.Abort();
        }

        foreach (var host in hosts)
        {
            await StopAsync(host);
            host.Disk?.OperationsLeft = int.MaxValue;
            host.Disk?.LosePower();
        }
    }

    public async Task StopAsync(Host host)
    {
        await host.Node.DisposeAsync();
        host.Running = null;
    }

    public async Task<LinesGroup[]> JoinAsync(IEnumerable<Host> hosts, GroupOptions options, bool usesSnapshots = false)
    {
        LinesGroup[] groups = [.. hosts.Select(host => host.Node.Groups.Join(Key, new Lines(usesSnapshots), options))];
        await DiscoverAllAsync();
        return groups;
    }

    public Task UntilCompleteAsync(params LinesGroup[] groups) =>
        World.UntilAsync(() => groups.All(static g => g.When.RosterComplete().IsMet), 60, "the roster is complete");

    /// <summary>Asserts that all members have exactly these lines.</summary>
    public async Task AssertLinesAsync(IEnumerable<string> lines, params LinesGroup[] groups)
    {
        await UntilCompleteAsync(groups);
        foreach (var group in groups)
            Assert.Equal(string.Join('\n', lines), (await group.QueryAsync(default, Consistency.Strong)).Result);
    }

    /// <summary>Waits for a group to terminate, and returns the storage error that caused it.</summary>
    public async Task<StorageException> FailureAsync(LinesGroup group)
    {
        var ended = await Assert.ThrowsAsync<GroupTerminatedException>(() => group.Completion.WaitAsync(TimeSpan.FromSeconds(90), World.Time));
        return Assert.IsType<StorageException>(ended.InnerException);
    }

    /// <summary>Makes a stopped host the only voter of groups, as <c>mosaik group restore</c> does.</summary>
    public void Restore(Host host, PeerId peer, IEnumerable<GroupId> groups, int voterCount = 3)
    {
        foreach (var id in groups)
        {
            var folder = new GroupDirectory(host.FolderOf(id), id, Assert.IsType<GroupFile>(GroupFile.Read(host.FolderOf(id))), voterCount);
            var journal = folder.Open(new InMemoryLogStore(), mayQuarantine: false, _random, new SegmentSizes());
            using var files = journal.Files;
            folder.StartHistory(journal, isRestore: true, _random, World.Time.GetUtcNow());
            GroupDirectory.Recover(journal, peer);
        }
    }

    /// <summary>Copies the current files of a disk to a new disk.</summary>
    public FakeDisk Copy(FakeDisk disk)
    {
        var copy = NewDisk();
        Copy(disk.Root, copy.Root);
        return copy;
    }

    public static void Copy(IDisk from, IDisk to)
    {
        foreach (var name in from.ListFiles())
        {
            using var source = from.OpenFile(name);
            using var target = to.CreateFile(name);
            var bytes = new byte[source.Length];
            source.Read(0, bytes);
            target.Write(0, bytes);
            target.Flush();
        }

        to.FlushDirectory();
        foreach (var folder in from.ListDirectories())
            Copy(from.OpenDirectory(folder), to.OpenDirectory(folder));
    }

    /// <summary>A simulated computer, whose disk and settings outlive its node.</summary>
    internal sealed class Host
    {
        public FakeDisk? Disk { get; set; }

        /// <summary>The identity key, or null to use the key stored on the disk.</summary>
        public SecretKey? Key { get; set; }

        /// <summary>The host's clock, or null to use the simulation's clock.</summary>
        public SimulationClock? Clock { get; set; }

        /// <inheritdoc cref="NetworkOptions.Replicas"/>
        public int? Replicas { get; set; }

        /// <inheritdoc cref="NetworkOptions.Peers"/>
        public IReadOnlyList<string> Peers { get; set; } = [];

        /// <summary>Whether the node activates feature levels only at their first use, as 0.3 does.</summary>
        public bool SkipsBaselineLevels { get; set; }

        public ListLogger Log { get; } = new();

        public Network? Running { get; set; }

        public Network Node => Running ?? throw new InvalidOperationException("It is down.");

        public IDisk FolderOf(GroupId group) => Disk!.Root.OpenDirectory(NodeDataDirectory.GroupsDirectoryName).OpenDirectory(group.ToString());
    }
}

/// <summary>A state machine that records its commands, with optional snapshots.</summary>
[WireName("lines")]
internal sealed class Lines(bool usesSnapshots) : IStateMachine<string, Unit, string>, ISnapshotable, IResettable
{
    private readonly List<string> _all = [];

    public UniqueId Signature { get; } = UniqueId.From("lines v1");

    public IStateSync StateSync { get; } = usesSnapshots ? new SnapshotSync(typeof(Lines)) { RetainedCommands = 5 } : new LogReplaySync(typeof(Lines));

    public void Apply(string command, in ApplyContext context) => _all.Add(command);

    public string Query(Unit query) => string.Join('\n', _all);

    public IEnumerable<ReadOnlyMemory<byte>> Save() =>
        _all.ToArray().Chunk(7).Select(static lines => (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes(string.Join('\n', lines)));

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        _all.Clear();
        foreach (var piece in pieces)
            _all.AddRange(Encoding.UTF8.GetString(piece.Span).Split('\n'));
    }

    public void Reset() => _all.Clear();
}
