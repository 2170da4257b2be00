using Mosaik.Groups.Protocol.Raft.Durability;

namespace Mosaik.Groups.Protocol.Raft;

// Keeps the in-memory log in step with the disk. At startup, Restore reads the log back. Afterwards, changes collect in PendingWrite, and
// each completed write advances the durable index. Configs tracks the entries that change the voter set (Majority mode only).
internal sealed partial class RaftLog
{
    private LogIndex _durableIndex;

    /// <summary>
    /// The last index that this node may acknowledge. If acknowledgements must wait for an fsync, it is the last durable index; otherwise
    /// it is the end of the log.
    /// </summary>
    public LogIndex DurableIndex => _settings.IsDurable ? _durableIndex : Last.Index;

    /// <summary>Collects the log changes for the next write request. Null if the member has no disk.</summary>
    public WriteRequest? PendingWrite { get; private set; }

    /// <summary>
    /// Reads the log from the disk, and replays the entries that are known to be committed. It applies and compacts them in slices, so that the
    /// whole log is never in memory.
    /// </summary>
    /// <param name="source">The log on the disk, which is released afterwards.</param>
    /// <param name="commitIndex">The persisted commit index.</param>
    /// <param name="snapshotConfig">In Majority mode, the configuration entry of the restored snapshot, and its index.</param>
    /// <param name="applied">
    /// The last entry that the state machine has already applied, or null. If it is set, nothing is replayed, and the later entries are
    /// applied when they are committed again, so that the application sees each of them once.
    /// </param>
    public void Restore(ILogStore source, LogIndex commitIndex, (LogIndex Index, ConfigEntry Entry)? snapshotConfig, LogCursor? applied = null)
    {
        PendingWrite = new WriteRequest();
        var start = source.Available.Start; // the last compacted index, or 0
        var end = source.Last;
        Committed = new LogCursor(source.TermAt(start).GetValueOrDefault(), start);
        if (!start.IsZero && applied is null)
            _machine.OnSnapshotLoaded(Committed);
        _durableIndex = end.Index;
        _store.ResetTo(Committed);
        Configs.Reset(snapshotConfig?.Index.Value ?? 0, snapshotConfig?.Entry);

        // Commit the snapshot's membership configuration first, as if the snapshot had just been installed and the entries arrived later.
        Configs.Commit(start.Value);
        _onCommitted();
        while (Last.Index < end.Index)
        {
            AppendNextSlice(source);
            if (applied is { } position)
                Committed = position.Index < Last.Index ? position : Last;
            else
                ApplyUpTo(Math.Min(commitIndex.Value, Last.Index.Value), isReplay: true, logEnd: end);
            Configs.Commit(Committed.Index.Value);
            _onCommitted();
        }

        source.ResetTo(end); // releases the source's entries
    }

    /// <summary>Commits and applies the whole log without raising events, because the entries come from a backup.</summary>
    public void ApplyRestoredEntries()
    {
        ApplyUpTo(Last.Index.Value, isReplay: true);
        Configs.Commit(Last.Index.Value);
        _onCommitted();
    }

    /// <summary>Records that the log is durable up to an index. Returns whether the durable index has advanced.</summary>
    public bool TryAdvanceDurableIndex(LogIndex upTo)
    {
        upTo = PendingWrite?.CapDurableIndex(upTo) ?? upTo;
        if (upTo <= _durableIndex)
            return false;
        _durableIndex = upTo;
        return true;
    }

    /// <summary>Terminates the group, because the disk holds a stale copy that lacks a term or entries that this member had persisted.</summary>
    public void StopAsStaleRestore(string evidence)
    {
        Terminate(evidence);
        _step.Effects.IsStaleRestore = true;
    }

    private void AppendNextSlice(ILogStore source)
    {
        // A replicated collection is a copy-on-write tree that copies its changed nodes once per slice, so larger slices replay faster.
        const int MinSliceBytes = 1 << 20, MaxSliceBytes = 32 << 20;
        var sliceBytes = Math.Clamp(_settings.Heap.MaxBufferBytes / 32, MinSliceBytes, MaxSliceBytes);
        var bytes = 0;
        for (var count = 0; count < _settings.ReplayBatchSize && bytes < sliceBytes; count++)
        {
            if (!source.TryGet(Last.Index.Next, out var entry))
                return;
            var index = _store.Append(entry.Term, entry.Bytes);
            if (_settings.IsMajorityMode && !TryTrackConfig(index.Value, entry.Bytes.Span))
                throw new InvalidDataException($"Entry {index} on disk is a membership change that does not match the preceding voter set.");
            bytes += entry.Bytes.Length;
        }
    }

    private void LowerDurableIndex(LogIndex limit)
    {
        if (_durableIndex > limit)
            _durableIndex = limit;
    }
}
