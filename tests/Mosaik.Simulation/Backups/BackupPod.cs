using System.Net;
using Mosaik.Backups.Driver;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Backups;

/// <summary>The kind of group in which the simulated service stores its numbers.</summary>
internal enum ServiceKind
{
    MachineWithSnapshots,
    MachineWithLog,
    Map,
    Table,
}

/// <summary>One process of the simulated service.</summary>
internal sealed class BackupPod
{
    public BackupPod(Network node, IPAddress address, NodeDisk? disk, ServiceKind kind)
    {
        (Node, Address, Disk) = (node, address, disk);
        if (kind == ServiceKind.Map)
        {
            var map = node.Collections.Map<uint, uint>("numbers");
            (Write, Read) = (async number => await map.SetAsync(number, number), () => [.. map.Keys.Order()]);
        }
        else if (kind == ServiceKind.Table)
        {
            var table = node.Collections.Table<uint, uint>("numbers");
            (Write, Read) = (async number => await table.SetAsync(number, number), () => [.. table.Snapshot().Select(static row => row.Key)]);
        }
        else
        {
            var machine = kind == ServiceKind.MachineWithSnapshots ? new NumberList.Compared() : new NumberList(hasSnapshots: false);
            var group = Group = node.Groups.Join(GroupKey.FromSecret(UniqueId.From("numbers")), machine);
            (Write, Read) = (async number => await group.ExecuteAsync(number, new CallOptions()), () => [.. machine.Numbers]);
        }

        Driver = node.Groups.Drivers.Single();
    }

    public Network Node { get; }

    public IPAddress Address { get; }

    public NodeDisk? Disk { get; }

    public GroupDriver Driver { get; }

    /// <summary>The group, unless the service uses a collection.</summary>
    public Group<uint, Unit, int>? Group { get; }

    public Func<uint, Task> Write { get; }

    public Func<List<uint>> Read { get; }

    public RaftStatus Status => Driver.Status.Current.Core;

    public NodeBackup? Backup => Node.Groups.Context.Backup;

    public bool IsReady => Node.CheckReadiness().IsReady;

    public bool IsBackedUp => Status.IsLeader && Backup?.GetStatus([Driver]).Groups is [{ Lag.Ticks: 0, Error: null }];

    public bool Reports(string code) => Backup?.GetFindings().Any(finding => finding.Code == code) == true;

    public bool IsUnreadyBecause(string text) => Node.CheckReadiness() is { IsReady: false } readiness && readiness.Reasons.Any(reason => reason.Contains(text, StringComparison.Ordinal));

    public override string ToString() =>
        $"{Address} {Node.Local.Id:S} leader {Status.Leader:S} log {Status.LastLogEntry} {Node.CheckReadiness()} {string.Concat(Backup?.GetStatus([Driver]).Groups ?? [])}";
}
