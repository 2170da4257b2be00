using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>Serves entries or snapshots to members that catch up. Every member has one, in every role.</summary>
internal abstract class SyncProvider
{
    /// <summary>The last entry that log compaction may remove.</summary>
    public virtual LogIndex SafeToPrune => Tail?.SafeToPrune ?? LogIndex.Zero;

    /// <summary>When <see cref="Advance"/> is due.</summary>
    public abstract TimeSpan NextDeadline { get; }

    /// <summary>The terms of the committed history, including its compacted part, or null if only the log has them.</summary>
    public virtual TermHistory? Terms => null;

    /// <summary>The entries that compaction retains, or null if the log is never compacted.</summary>
    public virtual RetainedTail? Tail => null;

    public abstract SyncReception Receive(BondView sender, ReadOnlyMemory<byte> message);

    /// <summary>Handles an advance of the commit index.</summary>
    public virtual void Committed(LogCursor committed) => Tail?.Advance(committed.Index);

    /// <summary>Runs before this node proposes a call, with its first command. Returns false to fail the call for lack of a leader.</summary>
    public virtual bool TryPrepare(ReadOnlyMemory<byte> command) => true;

    public virtual void BondUp(BondView bond)
    {
    }

    public abstract void BondDown(BondView bond);

    /// <summary>Serves queued requests and expires idle transfers.</summary>
    public abstract void Advance(TimeSpan now);
}
