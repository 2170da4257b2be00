using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Storage.Protocol;

/// <summary>The result of replaying a group's directory, ready for appending. <c>Log</c> has the entries after the restored snapshot.</summary>
internal sealed record OpenedJournal(JournalFiles Files, ILogStore Log, RestoredLog Restored, HardState HardState) : IOpenedJournal
{
    public (LogIndex Index, ConfigEntry Entry)? VoterSet { get; init; }

    public GroupHistory? History { get; init; }

    public JournalUsage Usage => Files.GetUsage(Restored.Snapshot?.TotalBytes ?? 0);

    public bool IsReplacement { get; init; }

    /// <summary>A description of the corruption that was found and quarantined while opening the directory, or null.</summary>
    public string? Damage { get; init; }

    public bool IsNew { get; init; }

    public long BytesToLoad => Restored.EntryBytes + (Restored.Snapshot is { Header.ContainsLogEntries: false } snapshot ? snapshot.TotalBytes : 0);

    public void RestoreStateMachine(ISnapshotStore? snapshotStore, Action<int>? onChunkRead = null)
    {
        if (Restored.Snapshot is not { Header.ContainsLogEntries: false } snapshot)
            return;
        if (snapshotStore is null)
            throw new InvalidDataException(
                "The directory contains a snapshot, but this state machine cannot load snapshots.");
        snapshotStore.Restore(snapshot.StateMachineChunks.Select(Report), snapshot.Header.Cursor, Files.IndexKeys ?? []);

        ReadOnlyMemory<byte> Report(ReadOnlyMemory<byte> chunk)
        {
            onChunkRead?.Invoke(chunk.Length);
            return chunk;
        }
    }
}
