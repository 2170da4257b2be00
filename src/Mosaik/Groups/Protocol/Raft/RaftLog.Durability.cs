using Mosaik.Groups.Protocol.Raft.Durability;

namespace Mosaik.Groups.Protocol.Raft;

// The durable index, write requests, and recovery from the disk.
internal sealed partial class RaftLog
{
    private LogIndex _stored;

    /// <summary>The last index that this node may acknowledge: the durable index if it promises durability, otherwise the last index.</summary>
    public LogIndex Stored => _settings.IsDurable ? _stored : Last.Index;

    /// <summary>The changes of the log for the next write request, or null if the member has no disk.</summary>
    public WriteRequest? Writes { get; private set; }

    /// <summary>Starts from the entries in the store, and replays those that are known to be committed.</summary>
    /// <param name="committed">The persisted commit index.</param>
    /// <param name="voterSet">In Majority, the configuration entry of the restored snapshot, and its index.</param>
    public void Restore(LogIndex committed, (LogIndex Index, ConfigEntry Entry)? voterSet)
    {
        Writes = new WriteRequest();
        var begin = _store.Available.Start;
        (Committed, _stored) = (new LogCursor(TermOf(begin.Value), begin), Last.Index);
        Configs.Reset(voterSet?.Index.Value ?? 0, voterSet?.Entry);
        for (var index = begin.Value + 1; _settings.IsMajority && index <= Last.Index.Value; index++)
        {
            if (!TryTrackConfig(index, BytesOf(index).Span))
                throw new InvalidDataException(
                    $"Entry {index} on disk is a membership change that does not match the preceding voter set.");
        }

        // Proceed as if the snapshot had just been installed, and the entries had arrived after it.
        Configs.Commit(begin.Value);
        _committed();
        ApplyUpTo(Math.Min(committed.Value, Last.Index.Value), isReplay: true);
        Configs.Commit(Committed.Index.Value);
        _committed();
    }

    /// <summary>Records that the log is durable up to an index. Returns whether the durable index has advanced.</summary>
    public bool TryRaiseStored(LogIndex upTo)
    {
        upTo = Writes?.LimitToUnchanged(upTo) ?? upTo;
        if (upTo <= _stored)
            return false;
        _stored = upTo;
        return true;
    }

    /// <summary>Terminates the group, because the disk lacks a term or entries that this member had persisted.</summary>
    public void StopAsStaleRestore(string evidence)
    {
        Terminate(evidence);
        _step.Effects.IsStaleRestore = true;
    }

    private void LowerStored(LogIndex limit)
    {
        if (_stored > limit)
            _stored = limit;
    }
}
