using System.Net;
using Mosaik.Diagnostics;
using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;

namespace Mosaik.Simulation.Deployments.Scenarios;

/// <summary>One replica of a scripted service, with a fixed address and a volume. Changed settings apply at its next start.</summary>
internal sealed class Instance(ScenarioWorld world, int index)
{
    private const int Port = 7001;

    private readonly SecretKey _key = SecretKey.Random(world.Random);
    private (Network Node, Group<string, Unit, string> Group, GroupDriver Driver, WriteRecorder Machine)? _process;

    public string Name { get; } = $"n{index}";

    public IPAddress Address { get; } = new([10, 7, 0, (byte)(index + 1)]);

    public NodeDisk Volume { get; } = world.NewVolume();

    /// <summary>The name of the group that it joins.</summary>
    public string Service { get; set; } = "orders";

    public int Release { get; set; } = 2;

    public GroupRole Role { get; set; } = GroupRole.Voter;

    public string? ClusterId { get; set; }

    /// <summary>Whether it waits for its peers. Most scripts do not, because they bootstrap a second cluster behind a firewall.</summary>
    public bool WaitsForPeers { get; set; }

    /// <summary>Whether a blocked link drops the probes of a port. Otherwise the firewall rejects them, so that the port seems closed.</summary>
    public bool HasSilentFirewall { get; set; }

    public bool IsRunning { get; private set; }

    public bool IsReady => IsRunning && Node.CheckReadiness().IsReady;

    public IEnumerable<Finding> Findings => Node.Local.Findings.GetFindings();

    public Network Node => LastProcess.Node;

    public Group<string, Unit, string> Group => LastProcess.Group;

    public GroupDriver Driver => LastProcess.Driver;

    public RaftStatus Status => Driver.Status.Current.Core;

    public GroupMember Identity => new(_key.PeerId, Driver.Context.Incarnation);

    public string State => LastProcess.Machine.Query(default);

    /// <summary>The directory of its group.</summary>
    public IDisk Folder => FolderOf(Group.Id);

    private (Network Node, Group<string, Unit, string> Group, GroupDriver Driver, WriteRecorder Machine) LastProcess =>
        _process ?? throw new InvalidOperationException($"{Name} has never run.");

    public async Task StartAsync()
    {
        world.Record(index, "starts", Release);
        var node = await world.StartNodeAsync(Name, new NetworkOptions
        {
            DefaultName = Name,
            SecretKey = _key,
            Replicas = world.HasQuorum ? world.Replicas : null,
            ClusterId = ClusterId,
            WaitForPeers = WaitsForPeers,
            BindAddresses = [new IPEndPoint(Address, Port)],
            Peers = [$"dns:service:{Port}"],
            HostLookup = (_, _) => Task.FromResult<IPAddress[]>([.. world.Instances.Select(static instance => instance.Address)]),
            PortProbe = (at, _) => Task.FromResult(world.Transports.Links.IsBlocked(Address, at.Address) ? !HasSilentFirewall : world.Transports.FindTransport(at) is null),
            Disk = Volume.Mount(isEmpty: false, world.Time),
        }, []);
        var machine = new WriteRecorder(world, Release);
        var group = node.Groups.Join(KeyOf(Service), machine, new GroupOptions { Role = world.HasQuorum ? Role : null });
        (_process, IsRunning) = ((node, group, node.Groups.Drivers.Single(), machine), true);
    }

    public async Task StopAsync(bool crashes)
    {
        world.Record(index, crashes ? "crashes" : "stops");
        IsRunning = false;
        if (crashes)
        {
            world.Faults.Count(FaultKind.Crash);
            world.Transports.Crash(Address);
            Volume.Crash();
            Node.Abort();
        }

        await Node.DisposeAsync();
    }

    public async Task WriteAsync(string command) => world.Record(index, "has written", (long)(await Group.ExecuteAsync(command, new CallOptions())).Value);

    /// <summary>Joins the group of another service as a learner, and waits for its data.</summary>
    public async Task ReadAsync(string service) =>
        await Node.Groups.Join(KeyOf(service), new WriteRecorder(world, Release), new GroupOptions { Role = GroupRole.Learner }).When.Online();

    /// <summary>Fills the empty volume with a backup of an idle instance.</summary>
    public void CopyFrom(Instance source)
    {
        var target = FolderOf(source.Group.Id);
        foreach (var name in source.Folder.ListFiles())
        {
            using var from = source.Folder.OpenFile(name);
            using var to = target.CreateFile(name);
            var bytes = new byte[from.Length];
            from.Read(0, bytes);
            to.Write(0, bytes);
            to.Flush();
        }

        target.FlushDirectory();
    }

    /// <summary>Makes the stopped instance the only voter of the data on its volume, as the CLI does after it has unpacked a backup.</summary>
    public void Restore(GroupId group)
    {
        var about = GroupFile.Read(FolderOf(group)) ?? throw new InvalidOperationException($"{Name} has no backup.");
        var folder = new GroupDirectory(FolderOf(group), group, about, world.Replicas);
        var journal = folder.Open(new InMemoryLogStore(), mayQuarantine: false, world.Random, new SegmentSizes(8 * JournalBlock.Size, 32 * JournalBlock.Size));
        using var files = journal.Files;
        folder.StartHistory(journal, isRestore: true, world.Random, world.Time.GetUtcNow());
        GroupDirectory.Recover(journal, _key.PeerId);
    }

    public override string ToString() => IsRunning
        ? $"{Name} {_key.PeerId:S} release {Release} '{State}' history {Status.History?.Id:S} rival {Status.Conflict?.OtherHistoryId:S} leader {Status.Leader:S} "
            + $"log {Status.LastLogEntry} bonds {Group.Bonds.Count} voters {Status.Voters.Count} {Node.CheckReadiness()}"
        : $"{Name} down";

    public IDisk FolderOf(GroupId group) => Volume.Disk.Root.OpenDirectory(NodeDataDirectory.GroupsDirectoryName).OpenDirectory(group.ToString());

    private static GroupKey KeyOf(string service) => GroupKey.FromSecret(UniqueId.From(service));
}
