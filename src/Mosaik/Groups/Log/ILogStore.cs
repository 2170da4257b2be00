namespace Mosaik.Groups;

/// <summary>
/// Stores the Raft log while a group is running. Durability comes from the data directory, not from this store. Only the group's event loop
/// calls the store, so calls are never concurrent and must not block.
/// </summary>
/// <remarks>
/// Indices start at 1; index 0 means "no entry" and has term 0. After pruning, the store must remember the index and
/// term of the last pruned entry, which is called the boundary. An exception stops the group on this node.
/// </remarks>
public interface ILogStore
{
    /// <summary>
    /// Gets the range of known indices, from the boundary (0 if nothing is pruned) to the last entry.
    /// </summary>
    LogRange Available { get; }

    /// <summary>
    /// Gets the position of the last entry. This is the boundary if all entries are pruned, and (0,0) if there has
    /// never been an entry.
    /// </summary>
    LogCursor Last { get; }

    /// <summary>Appends an entry to the log.</summary>
    /// <param name="term">The term of the entry.</param>
    /// <param name="entry">The bytes of the entry. They are never modified, so the store need not copy them.</param>
    /// <returns>The index of the entry.</returns>
    LogIndex Append(Term term, ReadOnlyMemory<byte> entry);

    /// <summary>Gets the entry at an index.</summary>
    /// <param name="index">The index of the entry.</param>
    /// <param name="entry">The entry, if it exists.</param>
    /// <returns>False if the index is 0, has been pruned or is past the end of the log.</returns>
    bool TryGet(LogIndex index, out LogEntry entry);

    /// <summary>Returns the entries that exist within a range.</summary>
    /// <param name="range">The range.</param>
    /// <returns>The entries in order, or an empty list if none exist in the range.</returns>
    IReadOnlyList<LogEntry> GetRange(LogRange range);

    /// <summary>Returns the term of an entry without reading its bytes.</summary>
    /// <param name="index">The index of the entry.</param>
    /// <returns>
    /// The term: 0 for index 0, and the remembered term for the boundary. Null if the entry is before the boundary or
    /// does not exist.
    /// </returns>
    Term? TermAt(LogIndex index);

    /// <summary>
    /// Removes the entry at an index and all later entries. An index at or below the boundary removes all entries and
    /// keeps the boundary.
    /// </summary>
    /// <param name="at">The first index to remove.</param>
    void Truncate(LogIndex at);

    /// <summary>
    /// Removes the entries up to and including an index. The remaining entries keep their indices. An index past the
    /// end removes all entries, and an index at or below the boundary removes none.
    /// </summary>
    /// <param name="upTo">The last index to remove.</param>
    void PrunePrefix(LogIndex upTo);

    /// <summary>
    /// Clears the log and makes <paramref name="cursor"/> the boundary, so that the next entry follows it.
    /// </summary>
    /// <param name="cursor">The new boundary.</param>
    void ResetTo(LogCursor cursor);
}
