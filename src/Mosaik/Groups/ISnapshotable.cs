namespace Mosaik.Groups;

/// <summary>
/// A state machine that can save and load snapshots. With <see cref="SnapshotSync"/>, the group compacts its log, and
/// new or lagging members receive a snapshot instead of replaying every command.
/// </summary>
public interface ISnapshotable
{
    /// <summary>The maximum size of a snapshot chunk (piece) in bytes: 4 MiB.</summary>
    const int MaxPieceBytes = 4 * 1024 * 1024;

    /// <summary>
    /// Takes a snapshot of the current state. The group enumerates the chunks one at a time and applies commands in
    /// between, so the chunks must not reflect later commands: return a copy, or parts of an immutable state.
    /// </summary>
    /// <returns>
    /// The snapshot, in chunks of at most <see cref="MaxPieceBytes"/> each. Each chunk is sent as one message, so a few
    /// large chunks are faster than many small ones.
    /// </returns>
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
