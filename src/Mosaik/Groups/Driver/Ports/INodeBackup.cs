using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Ports;

/// <summary>What consensus needs from a node's continuous backup. The <c>Backups</c> module implements it. Thread-safe.</summary>
internal interface INodeBackup : IDisposable
{
    /// <summary>The digest of the setting <c>RestoreFrom</c>, or null if it is not set, or needs a <c>RestoreReplaces</c> that is not set.</summary>
    UniqueId? RestoreSource { get; }

    /// <summary>Creates a group's backup, or returns null if the group is never backed up.</summary>
    IGroupBackup? CreateGroupBackup(GroupContext group, RaftCoreComponents components);

    /// <summary>Reports findings (problems for the status report), and records the lag of each group, until the node stops.</summary>
    Task MonitorAsync(FindingSources findings, CancellationToken stopToken);
}
