using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>The folder of a group, read and ready to go on.</summary>
/// <param name="Files">Its files.</param>
/// <param name="Log">The entries behind the state.</param>
/// <param name="Restored">What was read.</param>
/// <param name="HardState">The hard state that Raft starts with.</param>
internal sealed record OpenedJournal(JournalFiles Files, ILogStore Log, RestoredLog Restored, HardState HardState)
{
    /// <summary>In Majority, the configuration entry of the snapshot, and its index.</summary>
    public (LogIndex Index, ConfigEntry Entry)? VoterSet { get; init; }

    /// <summary>The current sizes of the files.</summary>
    public JournalUsage Usage => Files.UsageWith(Restored.State?.Bytes ?? 0);

    /// <summary>Whether it has ever taken the place of a damaged one: then the group exists, and must not be begun from here.</summary>
    public bool IsRenewed { get; init; }

    /// <summary>What was found damaged just now, and put aside.</summary>
    public string? Damage { get; init; }

    /// <summary>Whether the folder was made just now.</summary>
    public bool IsNew { get; init; }

    /// <summary>Gives a machine the state that the log begins behind, if there is one.</summary>
    public void Load(ISnapshotStore? machine)
    {
        if (Restored.State is not { Header.IsEntries: false } state)
            return;
        if (machine is null)
            throw new InvalidDataException(
                "The directory contains a snapshot, but this state machine cannot load snapshots.");
        machine.Restore(state.Header.ConfigIndex.IsZero ? state.Pieces : [.. state.Pieces.Skip(1)], state.Header.Cursor);
    }
}
