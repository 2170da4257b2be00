namespace Mosaik.Groups.Protocol.Sync;

/// <summary>A built-in state machine that may fill most of the heap, so that its group must not keep a second copy of its data.</summary>
internal interface ILargeState
{
    /// <summary>
    /// The immutable byte ranges that the state machine has copied out of the commands that it just applied, in command order. To save
    /// memory, the log references these copies instead of keeping the same bytes twice. The log then clears the list.
    /// </summary>
    List<ReadOnlyMemory<byte>> CopiedValues { get; }

    /// <summary>
    /// The estimated heap size of the state, in bytes. It counts against the node's quota, and is read after every event loop iteration.
    /// </summary>
    long StateBytes { get; }

    /// <summary>The estimated size of the deletion markers that are kept for the change feed, in bytes.</summary>
    long TombstoneBytes => 0;

    /// <summary>
    /// Discards the state's data to free memory until a snapshot is loaded. Returns false if that would not free enough to be worthwhile.
    /// </summary>
    bool TryUnload();
}
