namespace Mosaik.Groups.Protocol.Sync;

/// <summary>The machine as something that can be kept on a disk.</summary>
internal interface ISnapshotStore
{
    /// <summary>Whether the log that was replaced by the state of another member has something that is nowhere else yet.</summary>
    bool NeedsOldLog => false;

    /// <summary>The state as it is now, to be read piece by piece while the machine goes on.</summary>
    ISnapshotReader Save();

    /// <summary>Gives a machine that has just been made a state that was saved. An exception ends the group.</summary>
    /// <param name="pieces">The state.</param>
    /// <param name="cursor">The last entry that it has.</param>
    void Restore(IReadOnlyList<ReadOnlyMemory<byte>> pieces, LogCursor cursor);
}
