using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Groups.Protocol.Raft.Durability;

/// <summary>The state that a member has recovered from its journal.</summary>
internal interface IOpenedJournal
{
    HardState HardState { get; }

    /// <summary>The entries after the restored snapshot.</summary>
    ILogStore Log { get; }

    /// <summary>The snapshot's configuration entry and its index, if the group has a voter set.</summary>
    (LogIndex Index, ConfigEntry Entry)? VoterSet { get; }

    /// <summary>Identifies the bootstrap, restore or recovery that started the log; null if none is recorded.</summary>
    GroupHistory? History { get; }

    /// <summary>Whether the directory was empty, so that a new journal was created.</summary>
    bool IsNew { get; }

    /// <summary>Whether this journal replaces a corrupted or discarded one, in which case this member must not bootstrap the group.</summary>
    bool IsReplacement { get; }

    /// <summary>The size of the state machine's snapshot and of the entries in <see cref="Log"/>.</summary>
    long BytesToLoad { get; }

    /// <summary>Restores the state machine from the snapshot, if any. A snapshot that holds log entries is already part of <see cref="Log"/>.</summary>
    void RestoreStateMachine(ISnapshotStore? snapshotStore, Action<int>? onChunkRead = null);
}
