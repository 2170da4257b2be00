using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>Serves entries or snapshots to members that are catching up. Every member has a provider, regardless of its Raft role.</summary>
/// <remarks>A bond is the connection to another member of the group.</remarks>
internal abstract class SyncProvider
{
    /// <summary>The last entry that log compaction may remove.</summary>
    public virtual LogIndex MaxPrunableIndex => RetainedEntries?.MaxPrunableIndex ?? LogIndex.Zero;

    /// <summary>When <see cref="Advance"/> is due.</summary>
    public abstract TimeSpan NextDeadline { get; }

    /// <summary>
    /// The last entry of each committed term, including compacted terms. Null if this provider does not track terms separately from the
    /// log.
    /// </summary>
    public virtual TermHistory? Terms => null;

    /// <summary>The fork points after which a merge could repeat all local writes in another log. Null if this provider does not merge.</summary>
    public virtual IReadOnlyList<LogRange>? MergeRanges => null;

    /// <summary>Whether a merge repeats all writes that the last installed snapshot has rolled back, except those that lose a conflict.</summary>
    public virtual bool IsLastMergeComplete => false;

    /// <summary>The entries that compaction retains, or null if the log is never compacted.</summary>
    public virtual RetainedTail? RetainedEntries => null;

    public abstract SyncMessageResult Receive(BondView sender, ReadOnlyMemory<byte> message);

    public virtual void OnCommitted(LogCursor committed) => RetainedEntries?.Advance(committed.Index);

    /// <summary>
    /// Called with the first command of an application's call before this node proposes it. A collection uses this hook to first propose
    /// changes to the same keys that are still unmerged after a network partition. Returning false fails the call with a "no leader" error.
    /// </summary>
    public virtual bool TryPrepareCall(ReadOnlyMemory<byte> command) => true;

    public virtual void OnBondUp(BondView bond)
    {
    }

    public abstract void OnBondDown(BondView bond);

    /// <summary>Serves queued requests and expires idle transfers.</summary>
    public abstract void Advance(TimeSpan now);
}
