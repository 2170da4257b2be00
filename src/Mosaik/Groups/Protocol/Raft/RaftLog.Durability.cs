using Mosaik.Groups.Protocol.Raft.Durability;

namespace Mosaik.Groups.Protocol.Raft;

// What of the log is on a disk.
internal sealed partial class RaftLog
{
    private LogIndex _stored;

    /// <summary>The last entry that this node answers for: all, unless it promises to have them on its disk.</summary>
    public LogIndex Stored => _settings.IsDurable ? _stored : Last.Index;

    /// <summary>The changes of the log for the next write request, or null if the member has no disk.</summary>
    public WriteRequest? Writes { get; private set; }

    /// <summary>Starts with the entries that are in the store, and applies those that are known to be committed.</summary>
    /// <param name="committed">The last of these.</param>
    /// <param name="roster">Majority: that of the state which the machine has.</param>
    public void Restore(LogIndex committed, (LogIndex Index, ConfigEntry Entry)? roster)
    {
        Writes = new WriteRequest();
        var begin = _store.Available.Start;
        (Committed, _stored) = (new LogCursor(TermOf(begin.Value), begin), Last.Index);
        Configs.Reset(roster?.Index.Value ?? 0, roster?.Entry);
        for (var index = begin.Value + 1; _settings.IsMajority && index <= Last.Index.Value; index++)
        {
            if (!TryTrackConfig(index, BytesOf(index).Span))
                throw new InvalidDataException(
                    $"Entry {index} on disk is a membership change that does not match the preceding voter set.");
        }

        // As if the state had been installed, and the entries had come after it.
        Configs.Commit(begin.Value);
        _committed();
        ApplyUpTo(Math.Min(committed.Value, Last.Index.Value), isReplay: true);
        Configs.Commit(Committed.Index.Value);
        _committed();
    }

    /// <summary>The log is on the disk up to an index; whether that is news.</summary>
    public bool TryRaiseStored(LogIndex upTo)
    {
        upTo = Writes?.LimitToUnchanged(upTo) ?? upTo;
        if (upTo <= _stored)
            return false;
        _stored = upTo;
        return true;
    }

    /// <summary>This member has promised more than its disk has.</summary>
    public void StopAsStaleRestore(string evidence)
    {
        Terminate(evidence);
        _step.Effects.IsStaleRestore = true;
    }

    private void LowerStored(LogIndex most)
    {
        if (_stored > most)
            _stored = most;
    }
}
