using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// One attempt of a follower to match its leader's log. It buffers the leader's new entries while a subclass fetches the missing log
/// suffix or a snapshot in its wire protocol, and then appends them. It is discarded when the term, the leader or the leader's bond changes.
/// </summary>
internal abstract class CatchUp
{
    protected CatchUp(ICatchUpHost host, BondView leader, in AppendEntries first, long maxBufferedBytes)
    {
        Host = host;
        Leader = leader;
        LeaderLineage = first.Tail.Lineage;

        // A Rust leader never resends the entries that a full buffer drops.
        Buffered = new CatchUpBuffer(leader.IsExtended ? Math.Min(maxBufferedBytes, host.Settings.HeapBufferBytes) : maxBufferedBytes);
        Buffered.Add(first);
    }

    /// <summary>When <see cref="Advance"/> is due.</summary>
    public abstract TimeSpan NextDeadline { get; }

    /// <summary>The bytes of the current snapshot that have arrived, or null if the leader never compacts its log.</summary>
    public ulong? SnapshotBytes { get; protected set; }

    public CatchUpBuffer Buffered { get; }

    protected ICatchUpHost Host { get; }

    protected BondView Leader { get; }

    /// <summary>The bootstrap id in the leader's latest message.</summary>
    protected UniqueId? LeaderLineage { get; private set; }

    /// <summary>Whether the catch-up has completed, or the group cannot continue. No further requests are sent.</summary>
    protected bool IsDone { get; private set; }

    /// <summary>Handles a response. Returns false for a protocol violation, which closes the sender's bond.</summary>
    public abstract bool Receive(BondView sender, ReadOnlyMemory<byte> message);

    /// <summary>Sends the requests that are due, including the first ones.</summary>
    public abstract void Advance(TimeSpan now);

    /// <summary>Buffers entries of the leader that cannot be appended yet.</summary>
    public virtual void Buffer(in AppendEntries message)
    {
        LeaderLineage = message.Tail.Lineage;
        Buffered.Add(message);
    }

    public virtual void BondUp(BondView bond)
    {
    }

    /// <summary>Handles the loss of a member other than the leader.</summary>
    public abstract void BondDown(BondView bond);

    /// <inheritdoc cref="ICatchUpHost.TryTruncate"/>
    protected bool TryTruncate(ulong from)
    {
        IsDone |= !Host.TryTruncate(new LogIndex(from), Leader.Peer);
        return !IsDone;
    }

    /// <inheritdoc cref="ICatchUpHost.TryComplete"/>
    protected bool TryComplete(LogIndex verified, IEnumerable<AppendEntries> buffered)
    {
        IsDone = true;
        return Host.TryComplete(Leader, verified, buffered, Buffered.LeaderCommit);
    }
}
