using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// One attempt by a Raft follower to catch up with its leader. A subclass fetches the missing entries or a snapshot. Meanwhile this class
/// buffers the leader's new entries, which are appended at the end. The attempt is discarded when the term, the leader or the connection to
/// the leader changes, unless the group has a quorum and <see cref="CanOutliveLeader"/> is true.
/// A <i>bond</i> is the connection to another member, and the <i>host</i> is the follower that runs the attempt.
/// </summary>
internal abstract class CatchUp
{
    private readonly UniqueId _historyId;
    private readonly long _bufferLimit;

    /// <summary>Starts an attempt. <paramref name="first"/> is the leader's message that the follower could not append.</summary>
    protected CatchUp(ICatchUpHost host, BondView leader, in AppendEntries first, long maxBufferedBytes)
    {
        Host = host;
        Leader = leader;
        LeaderLineage = first.Tail.Lineage;
        _historyId = leader.HistoryId;

        // The buffer drops entries when it is full, and a process with a small heap uses a smaller buffer. That is unsafe with a leader
        // without protocol extensions (the Rust implementation), which never resends dropped entries.
        _bufferLimit = leader.SupportsExtensions ? Math.Min(maxBufferedBytes, host.Settings.Heap.MaxBufferBytes) : maxBufferedBytes;
        MessageBuffer = new CatchUpBuffer(_bufferLimit);
        MessageBuffer.Add(first);
    }

    /// <summary>When <see cref="Advance"/> is due.</summary>
    public abstract TimeSpan NextDeadline { get; }

    /// <summary>The number of snapshot bytes received so far, or null if the group does not use snapshots.</summary>
    public ulong? SnapshotBytes { get; protected set; }

    /// <summary>The snapshot that is being received, if the journal may save its chunks as they are.</summary>
    public IncomingSnapshot? Incoming { get; protected set; }

    /// <summary>The last entry of the snapshot that is being received, or null.</summary>
    public virtual LogIndex? SnapshotIndex => null;

    /// <summary>Whether the attempt has made progress that the next leader of a group with a quorum cannot invalidate.</summary>
    public virtual bool CanOutliveLeader => SnapshotIndex is not null;

    public CatchUpBuffer MessageBuffer { get; private set; }

    protected ICatchUpHost Host { get; }

    /// <summary>The current leader or, while <see cref="HasLeader"/> is false, the last one.</summary>
    protected BondView Leader { get; private set; }

    /// <summary>False between two leaders. A download then continues, but the log and the state machine must not be replaced.</summary>
    protected bool HasLeader { get; private set; } = true;

    /// <summary>The id of the leader's log, from the leader's latest message. Logs that were bootstrapped separately have different ids.</summary>
    protected UniqueId? LeaderLineage { get; private set; }

    /// <summary>Whether the catch-up has completed, or the group cannot continue. No further requests are sent.</summary>
    protected bool IsDone { get; private set; }

    /// <summary>Handles a response. Returns false for a protocol violation, which closes the connection to the sender.</summary>
    public abstract bool Receive(BondView sender, ReadOnlyMemory<byte> message);

    /// <summary>Sends the initial requests, and any later requests that are due.</summary>
    public abstract void Advance(TimeSpan now);

    /// <summary>Buffers a message from the leader whose entries cannot be appended yet.</summary>
    public virtual void BufferMessage(in AppendEntries message)
    {
        LeaderLineage = message.Tail.Lineage;
        MessageBuffer.Add(message);
    }

    public void OnLeaderLost() => HasLeader = false;

    /// <summary>Continues under the next leader. Returns false if that leader has another history, which may lack the snapshot's entries.</summary>
    public bool TryResume(BondView leader, in AppendEntries first)
    {
        if (leader.HistoryId != _historyId)
            return false;
        var formerLeaderCommit = MessageBuffer.LeaderCommit;
        (Leader, HasLeader, MessageBuffer) = (leader, true, new CatchUpBuffer(_bufferLimit));
        MessageBuffer.Add(first);
        OnResumed(formerLeaderCommit);
        return true;
    }

    public virtual void OnBondUp(BondView bond)
    {
    }

    /// <summary>Handles a lost connection to a member other than the current leader.</summary>
    public abstract void OnBondDown(BondView bond);

    /// <summary>Called when the next leader has taken over. The former leader had committed the entries up to the given index.</summary>
    protected virtual void OnResumed(LogIndex formerLeaderCommit)
    {
    }

    /// <summary>Removes the entries from an index onward. Ends the attempt and returns false if the group cannot continue.</summary>
    protected bool TryTruncate(ulong from)
    {
        IsDone |= !Host.TryTruncate(new LogIndex(from), Leader.Peer);
        return !IsDone;
    }

    /// <summary>
    /// Ends the attempt and appends the buffered entries. The log is known to match the leader's log up to <paramref name="verifiedIndex"/>.
    /// Returns false if a buffered entry is invalid.
    /// </summary>
    protected bool TryComplete(LogIndex verifiedIndex, IEnumerable<AppendEntries> bufferedMessages)
    {
        IsDone = true;
        return Host.TryComplete(Leader, verifiedIndex, bufferedMessages, MessageBuffer.LeaderCommit);
    }
}
