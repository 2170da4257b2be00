using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>The result of replaying a group's directory, ready for appending. <c>Log</c> has the entries after the restored snapshot.</summary>
internal sealed record OpenedJournal(JournalFiles Files, ILogStore Log, RestoredLog Restored, HardState HardState)
{
    /// <summary>The snapshot's configuration entry and its index, if the group has a voter set.</summary>
    public (LogIndex Index, ConfigEntry Entry)? VoterSet { get; init; }

    /// <inheritdoc cref="GroupFile.History"/>
    public GroupHistory? History { get; init; }

    public JournalUsage Usage => Files.GetUsage(Restored.Snapshot?.TotalBytes ?? 0);

    /// <summary>Whether this journal replaces a corrupted or discarded one, in which case this member must not bootstrap the group.</summary>
    public bool IsReplacement { get; init; }

    /// <summary>A description of the corruption that was found and quarantined while opening the directory, or null.</summary>
    public string? Damage { get; init; }

    /// <summary>Whether the directory was empty, so that a new journal was created.</summary>
    public bool IsNew { get; init; }

    /// <summary>Restores the state machine from the snapshot, if any. A snapshot that holds log entries is already part of <c>Log</c>.</summary>
    public void RestoreStateMachine(ISnapshotStore? snapshotStore)
    {
        if (Restored.Snapshot is not { Header.ContainsLogEntries: false } snapshot)
            return;
        if (snapshotStore is null)
            throw new InvalidDataException(
                "The directory contains a snapshot, but this state machine cannot load snapshots.");
        snapshotStore.Restore(snapshot.StateMachineChunks, snapshot.Header.Cursor);
    }
}
