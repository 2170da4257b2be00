using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>Serves those that catch up.</summary>
internal interface ISyncProvider
{
    /// <summary>Up to where it needs no entries any more; 0 = it needs all.</summary>
    LogIndex SafeToPrune { get; }

    /// <summary>When <see cref="Advance"/> is due.</summary>
    TimeSpan NextDeadline { get; }

    /// <summary>Where the terms of what is committed end, also before the log; null = only the log knows.</summary>
    TermHistory? Terms => null;

    /// <summary>The entries that are kept; null if the log is never pruned.</summary>
    RetainedTail? Tail => null;

    /// <summary>A message of state sync.</summary>
    SyncReception Receive(BondView sender, ReadOnlyMemory<byte> message);

    /// <summary>The committed index advanced.</summary>
    void Committed(LogCursor committed);

    /// <summary>A call of this node that begins with a command is about to be submitted. False: it is not, for lack of a leader.</summary>
    bool TryPrepare(ReadOnlyMemory<byte> command) => true;

    /// <summary>A bond was made.</summary>
    void BondUp(BondView bond);

    /// <summary>A bond ended.</summary>
    void BondDown(BondView bond);

    /// <summary>Does what is due.</summary>
    void Advance(TimeSpan now);
}
