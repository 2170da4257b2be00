using Mosaik.Groups.Driver;

namespace Mosaik.Backups.Driver;

/// <summary>Gives the modules above <c>Groups</c> the details of the backup that consensus itself does not need.</summary>
internal static class BackupExtensions
{
    extension(GroupsContext node)
    {
        /// <summary>The continuous backup, or null if neither a backup nor a restore is configured.</summary>
        public NodeBackup? Backup => (NodeBackup?)node.BackupPort;
    }

    extension(GroupBackup backup)
    {
        /// <summary>The Unix time in milliseconds on which the group's voters agree. A test's application clock does not affect it. Thread-safe.</summary>
        public long UnixTimeMs => backup.Context is { ClockSampler: { } sampler, NodeContext.Policy.ApplicationTime: null }
            ? sampler.Time.QuorumTimeMs
            : backup.NodeBackup.UnixTimeMs;
    }

    extension(GroupDriver group)
    {
        /// <summary>The group's backup, or null if the node has none or the group is excluded.</summary>
        public GroupBackup? Backup => (GroupBackup?)group.BackupPort;
    }
}
