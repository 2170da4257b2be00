namespace Mosaik.Groups.Protocol.Raft.Durability;

/// <summary>The journal's question whether the backup store has all writes that a snapshot covers. Only the group's event loop changes it.</summary>
internal sealed class BackupCheck(LogIndex index)
{
    /// <summary>The last entry that the snapshot covers.</summary>
    public LogIndex Index => index;

    /// <summary>Whether the store was found to have those writes, or null while the check is running.</summary>
    public bool? IsProven { get; set; }
}
