using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Backups.Protocol;

/// <summary>
/// Buffers the entries that a leader commits, and decides when to upload them to the backup store. Each batch of entries becomes one blob,
/// called a log object (docs/protocol/continuous-backup.md#uploading).
/// </summary>
/// <remarks>
/// <para>A backup consists of a snapshot and the log objects after it. A new leader starts buffering entries at its commit
/// index, but the stored backup may end earlier. The leader's entries are <i>linked</i> once no gap separates them from the backup. Only
/// then can they be restored.</para>
/// <para>For example, buffering starts after index 100 and the backup ends at 90. The entries become linked when <see cref="Resume"/> adds
/// entries 91 to 100 from the local log, or when a new snapshot has been uploaded.</para>
/// </remarks>
/// <param name="limits">The sizes of objects.</param>
/// <param name="machine">Distinguishes writes from keep-alive commands, such as lease renewals, which an idle application sends too.</param>
/// <param name="commitIndex">The commit index at which buffering starts.</param>
/// <param name="startedAt">The current time on the node's monotonic clock.</param>
/// <param name="startUnixTimeMs">The current time in Unix milliseconds.</param>
internal sealed class UploadCore(BackupLimits limits, IRaftMachine machine, ulong commitIndex, TimeSpan startedAt, long startUnixTimeMs)
{
    public static readonly TimeSpan MinInterval = TimeSpan.FromSeconds(1);

    private readonly List<LogBatch> _batches = [];
    private readonly BackupClock _clock = new(startedAt, startUnixTimeMs);
    private readonly long _startUnixTimeMs = startUnixTimeMs;

    // This leader is responsible for all entries after index Start, and has uploaded them up to index Uploaded. Null while buffering is
    // stopped (see DropBufferedEntries).
    private (ulong Start, ulong Uploaded)? _range = (commitIndex, commitIndex);
    private TimeSpan? _unlinkedSince = startedAt;
    private LogBatch? _inFlightBatch;
    private TimeSpan? _lastUploadAt;
    private ulong _resumedSnapshotIndex; // the snapshot that was already in the store
    private ulong _lastBegunSnapshotIndex, _lastWantedIndex;
    private ulong _lastBufferedIndex = commitIndex;
    private long _lastCommitUnixMs = startUnixTimeMs;
    private long _logReplayCostBytes, _snapshotBytes;

    /// <summary>The pause between two uploads of small log objects.</summary>
    public TimeSpan Interval { get; init; } = MinInterval;

    /// <summary>Whether each command starts with the time at which a leader has appended it (<see cref="AgreedClock"/>).</summary>
    public bool HasCommandTimes { get; init; }

    /// <summary>The highest log index up to which the backup is known to be complete, or 0.</summary>
    public ulong RestorableIndex { get; private set; }

    public long BufferedBytes { get; private set; }

    /// <summary>The size of all entries that were committed since the last snapshot began.</summary>
    public long BytesSinceSnapshot { get; private set; }

    public bool IsLinked => _unlinkedSince is null;

    /// <summary>Whether the store has log objects after its latest snapshot.</summary>
    public bool HasLogAfterSnapshot => _logReplayCostBytes > 0;

    /// <summary>Whether replaying the log costs more than loading another snapshot.</summary>
    public bool IsLogCostlierThanSnapshot => _logReplayCostBytes >= Math.Max(limits.SnapshotThresholdBytes, _snapshotBytes);

    /// <summary>When the oldest write that the store may lack was committed, or null if the store has all writes.</summary>
    public TimeSpan? BehindSince =>
        _unlinkedSince ?? _inFlightBatch?.FirstWriteAt ?? _batches.Find(static batch => batch.FirstWriteAt is not null)?.FirstWriteAt;

    /// <summary>The entries after the end of the backup, if there are some and none of them is a write.</summary>
    public (ulong First, ulong Last)? IdleRange => BehindSince is null && _lastBufferedIndex > RestorableIndex ? (RestorableIndex + 1, _lastBufferedIndex) : null;

    /// <summary>Whether the buffer has entries for which <see cref="UploadIdleEntries"/> has asked.</summary>
    public bool HasWantedEntries => _batches is [var batch, ..] && batch.FirstIndex <= _lastWantedIndex;

    /// <summary>
    /// When the next log object is due. A batch with only keep-alives is not worth uploading until it fills half of the group's reserved memory,
    /// or a snapshot follows it, before which the missing batch would look like a gap.
    /// </summary>
    public TimeSpan NextDeadline => _batches switch
    {
        { Count: > 1 } => TimeSpan.Zero, // the first batch is complete, so it is due now
        [var batch] when batch.Body.Length >= limits.ReservedBytesPerGroup / 2 => (_lastUploadAt + MinInterval) ?? TimeSpan.Zero,
        [var batch] when batch.FirstWriteAt is not null || batch.FirstIndex <= _lastBegunSnapshotIndex => (_lastUploadAt + Interval) ?? TimeSpan.Zero,
        _ when HasWantedEntries => (_lastUploadAt + Interval) ?? TimeSpan.Zero,
        _ => TimeSpan.MaxValue,
    };

    /// <summary>Whether an entry is an application write, activates a feature level (state machine version), or makes the group read-only.</summary>
    public static bool IsWrite(IRaftMachine machine, ReadOnlySpan<byte> entry) =>
        entry is [(byte)EntryKind.Command, .. var command] ? !machine.IsKeepAlive(command) : IsActivationOrSeal(entry);

    /// <summary>Whether the log shows that a range has no write. An idle leader does not upload other entries, so nobody can wait for them.</summary>
    public static bool HasNoWrites(ILogStore log, IRaftMachine machine, ulong firstIndex, ulong lastIndex)
    {
        for (var index = lastIndex; index >= firstIndex; index--)
        {
            if (!log.TryGet(new LogIndex(index), out var entry) || IsWrite(machine, entry.Bytes.Span))
                return false;
        }

        return true;
    }

    private static bool IsActivationOrSeal(ReadOnlySpan<byte> entry) =>
        ConfigEntry.ReadFeatureLevel(entry) > 1 // a cheap filter: both kinds of entries carry a level above 1
        && ConfigEntry.TryRead(entry, voterCount: 0, out var config)
        && config is { Change: ConfigChangeKind.Activate or ConfigChangeKind.Seal };

    /// <summary>Returns the time of a commit. The time decreases only after a clock jump, so that a wrong time does not affect later commits.</summary>
    public long GetTimestamp(TimeSpan now, long unixTimeMs)
    {
        var time = _clock.GetTimestamp(now, unixTimeMs);
        return time < _lastCommitUnixMs - BackupClock.ToleranceMs ? time : Math.Max(_lastCommitUnixMs, time);
    }

    /// <inheritdoc cref="BackupClock.GetRetentionTime"/>
    public long GetRetentionTime(TimeSpan now, long unixTimeMs) => _clock.GetRetentionTime(now, unixTimeMs);

    /// <summary>Buffers newly committed entries.</summary>
    public void BufferEntries(ILogStore log, ulong firstIndex, ulong lastIndex, TimeSpan now, long unixTimeMs)
    {
        _lastCommitUnixMs = GetTimestamp(now, unixTimeMs);
        _lastBufferedIndex = lastIndex;
        CopyEntries(log, firstIndex, lastIndex, _batches, now, _lastCommitUnixMs);
    }

    /// <summary>Discards the buffered entries to free memory. Buffering resumes with the next snapshot.</summary>
    public void DropBufferedEntries(TimeSpan now)
    {
        _unlinkedSince = BehindSince ?? now;
        _batches.ForEach(Release);
        _batches.Clear();
        _range = null;
    }

    /// <summary>Continues the backup that earlier leaders have written, if the local log still has the entries that the store lacks.</summary>
    public void Resume(SnapshotName snapshot, long snapshotBytes, LogChain chain, ILogStore log, TimeSpan now)
    {
        _resumedSnapshotIndex = snapshot.Index;
        _snapshotBytes = snapshotBytes;
        RestorableIndex = chain.EndIndex; // the chain consists of the log objects that follow the snapshot
        _logReplayCostBytes = chain.RestoreCost;
        if (_range is { } range && chain.EndIndex < range.Start && log.Available.Start.Value <= chain.EndIndex)
        {
            // The store ends before the range starts, and the local log has the entries in between. Upload those entries first.
            List<LogBatch> datedBatches = [], lateBatches = [];
            var lastDatedIndex = CopyDatedEntries(log, chain, range.Start, datedBatches, _unlinkedSince ?? now);
            CopyEntries(log, lastDatedIndex + 1, range.Start, lateBatches, _unlinkedSince ?? now, _startUnixTimeMs);
            lateBatches.ForEach(static batch => batch.HasLateTimestamps = batch.FirstWriteAt is not null);
            _batches.InsertRange(0, [.. datedBatches, .. lateBatches]);
            _range = (chain.EndIndex, chain.EndIndex);
        }

        UpdateLink();
    }

    /// <summary>Records that a snapshot of the committed state begins, and returns the snapshot's time in Unix milliseconds.</summary>
    public long BeginSnapshot(ulong index, TimeSpan now, long unixTimeMs)
    {
        if (!IsLinked)
        {
            DropBufferedEntries(now); // the snapshot includes these entries, so the range can start at the snapshot
            _range = (index, index);
        }

        BytesSinceSnapshot = _logReplayCostBytes = 0;
        _lastBegunSnapshotIndex = index;

        // Date the snapshot at its last commit, not at the present. This leader may be isolated, and a new leader may have committed more since.
        return index == _lastBufferedIndex ? _lastCommitUnixMs : GetTimestamp(now, unixTimeMs);
    }

    /// <summary>
    /// Whether a snapshot must wait for the log before it. Only a table's log has the jobs that have left its outbox, which the restore of
    /// their queue may need.
    /// </summary>
    public bool IsLogPending(ulong snapshotIndex) => IsLinked && RestorableIndex < snapshotIndex && BehindSince is not null;

    public void CompleteSnapshot(ulong index, long bytes)
    {
        RestorableIndex = Math.Max(RestorableIndex, index);
        _snapshotBytes = bytes;
        UpdateLink();
    }

    /// <summary>
    /// Returns the next log object if it is due. The caller must upload it and call <see cref="EndUpload"/> before the next call.
    /// <paramref name="isFinal"/> means that no more entries will be buffered, so that waiting for more is pointless.
    /// </summary>
    public (LogObjectName Name, ReadOnlyMemory<byte> Body)? BeginUpload(TimeSpan now, bool isFinal)
    {
        var isDue = isFinal ? NextDeadline != TimeSpan.MaxValue : now >= NextDeadline;
        if (!isDue)
            return null;
        var batch = _inFlightBatch = _batches[0];
        _batches.RemoveAt(0);
        if (_batches.Count == 0)
            _lastUploadAt = now;

        // The snapshot that Resume found may come from a leader that has already replaced this one. The store may have a gap before that
        // snapshot, so only the batches after the snapshot are marked as linked. Writes with the time of a failover are not marked either,
        // which keeps them from being merged: a restore to an earlier time must report that it ends before them.
        var isLinked = IsLinked && batch.FirstIndex > _resumedSnapshotIndex && !batch.HasLateTimestamps;
        var name = new LogObjectName(batch.FirstIndex, batch.LastIndex, batch.FirstCommitUnixMs, batch.LastCommitUnixMs, isLinked, batch.Body.Length);
        return (name, batch.Body.WrittenMemory);
    }

    /// <summary>Makes the buffered writes due without waiting for <see cref="Interval"/>.</summary>
    public void SkipInterval() => _lastUploadAt = null;

    /// <summary>Makes the entries that are committed so far due like writes, even if none of them is a write.</summary>
    public void UploadIdleEntries() => _lastWantedIndex = _lastBufferedIndex;

    public void EndUpload()
    {
        var batch = _inFlightBatch ?? throw new InvalidOperationException("No upload is in progress.");
        if (_range is { } range)
            _range = range with { Uploaded = batch.LastIndex };
        if (batch.LastIndex > _lastBegunSnapshotIndex)
            _logReplayCostBytes += batch.Body.Length + LogChain.RequestCostBytes;
        _inFlightBatch = null;
        Release(batch);
        UpdateLink();
    }

    /// <summary>Records that one log object has replaced several, so that a restore needs fewer requests.</summary>
    public void OnMerged(LogObjectName merged, int sourceCount)
    {
        if (HasLogAfterSnapshot && merged.FirstIndex > Math.Max(_resumedSnapshotIndex, _lastBegunSnapshotIndex))
            _logReplayCostBytes = Math.Max(LogChain.RequestCostBytes, _logReplayCostBytes - ((sourceCount - 1L) * LogChain.RequestCostBytes));
    }

    private void UpdateLink()
    {
        if (_range is { } range && range.Start <= RestorableIndex)
        {
            RestorableIndex = Math.Max(RestorableIndex, range.Uploaded);
            _unlinkedSince = null;
        }
    }

    /// <summary>
    /// Copies the entries after the stored log with the times in their commands, and returns the last copied index. Any other entry gets the
    /// time of the next command. The copy stops at a time that contradicts the stored log or the election, because a clock was wrong then.
    /// </summary>
    private ulong CopyDatedEntries(ILogStore log, LogChain chain, ulong lastIndex, List<LogBatch> batches, TimeSpan now)
    {
        var (copiedIndex, time) = (chain.EndIndex, chain.EndTime);
        for (var index = copiedIndex + 1; HasCommandTimes && index <= lastIndex && log.TryGet(new LogIndex(index), out var entry); index++)
        {
            if (entry.Bytes.Span is not [(byte)EntryKind.Command, .. var command])
                continue;

            // A timestamp that sets the clock back has a high bit, and so counts as too late.
            if (!AgreedClock.TryRead(ref command, out var ownTime) || ownTime < time - BackupClock.ToleranceMs || ownTime > _startUnixTimeMs + BackupClock.ToleranceMs)
                break;
            time = Math.Min(Math.Max(time, ownTime), _startUnixTimeMs);
            CopyEntries(log, copiedIndex + 1, index, batches, now, time);
            copiedIndex = index;
        }

        return copiedIndex;
    }

    private void CopyEntries(ILogStore log, ulong firstIndex, ulong lastIndex, List<LogBatch> batches, TimeSpan now, long unixTimeMs)
    {
        for (var index = firstIndex; index <= lastIndex && log.TryGet(new LogIndex(index), out var entry); index++)
        {
            BytesSinceSnapshot += entry.Bytes.Length;
            if (_range is null)
                continue;
            if (batches is not [.., var batch] || batch.Body.Length + entry.Bytes.Length > limits.MaxLogObjectBytes
                || unixTimeMs < batch.LastCommitUnixMs) // readers find a backward jump only between two objects
            {
                // A new batch starts with the term of the entry that precedes the batch.
                batch = new LogBatch(index, unixTimeMs);
                batches.Add(batch);
                batch.Body.AddTermAndTime(log.TermAt(new LogIndex(index - 1)).GetValueOrDefault(), unixTimeMs);
                BufferedBytes += batch.Body.Capacity;
            }

            var bytes = entry.Bytes.Span;
            BufferedBytes -= batch.Body.Capacity; // AddEntry may grow the buffer
            batch.Body.AddEntry(entry.Term, bytes, unixTimeMs);
            BufferedBytes += batch.Body.Capacity;
            batch.LastIndex = index;
            batch.LastCommitUnixMs = unixTimeMs;
            if (batch.FirstWriteAt is null && IsWrite(machine, bytes))
                batch.FirstWriteAt = now;
        }
    }

    private void Release(LogBatch batch)
    {
        BufferedBytes -= batch.Body.Capacity;
        batch.Body.Clear();
    }

    private sealed class LogBatch(ulong firstIndex, long firstCommitUnixMs)
    {
        public ObjectBodyBuffer Body { get; } = new();

        public ulong FirstIndex => firstIndex;

        public long FirstCommitUnixMs => firstCommitUnixMs;

        public ulong LastIndex { get; set; }

        public long LastCommitUnixMs { get; set; }

        public TimeSpan? FirstWriteAt { get; set; }

        public bool HasLateTimestamps { get; set; }
    }
}
