using Mosaik.Groups.Driver.States;

namespace Mosaik.Groups;

/// <summary>
/// A state machine that writes its own snapshots. With <see cref="SnapshotSync"/>, the group compacts its log, and new or lagging members
/// receive a snapshot instead of replaying every command. <see cref="ISnapshotable{TState}"/> lets the library serialize the state instead.
/// </summary>
public interface ISnapshotable
{
    /// <summary>The size of the largest snapshot chunk (piece) that is sent as one message: 4 MiB. The group splits larger chunks.</summary>
    const int MaxPieceBytes = 4 * 1024 * 1024;

    /// <summary>
    /// Gets whether the result of <see cref="Save"/> is unaffected by later commands and later snapshots. The default is false, so the
    /// group copies all chunks before it applies another command, and copies a large snapshot to a temporary file. If it is true, the group
    /// enumerates the chunks one at a time and applies commands in between, which needs neither a pause nor a copy. An iterator that reads
    /// the state's fields does not qualify.
    /// </summary>
    bool HasImmutablePieces => false;

    /// <summary>The serializer of a typed state, or null if the state machine writes its own snapshots.</summary>
    internal ITypedState? TypedState => null;

    /// <summary>Takes a snapshot of the current state. The method can be an iterator, and can reuse a buffer.</summary>
    /// <returns>The snapshot, in any number of chunks. A few large chunks are faster than many small ones, but a backup accepts at most 192 MiB per chunk.</returns>
    IEnumerable<ReadOnlyMemory<byte>> Save();

    /// <summary>Replaces the entire state with a snapshot. An exception stops the group on this node.</summary>
    /// <param name="pieces">The chunks exactly as <see cref="Save"/> returned them, in the same order.</param>
    void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces);

    /// <summary>
    /// Replaces the entire state with a snapshot, dequeuing the chunks as they are read. The default implementation calls
    /// <see cref="Load"/>. Implement this method if the state is large: each dequeued chunk can be garbage-collected, so the node never
    /// holds both the whole snapshot and the whole state in memory.
    /// </summary>
    /// <param name="pieces">The chunks, as for <see cref="Load"/>.</param>
    void Consume(Queue<ReadOnlyMemory<byte>> pieces) => Load([.. pieces]);
}
