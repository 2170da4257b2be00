using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Backups.Protocol;

/// <summary>
/// Buffers the entries that a leader commits, and decides what to upload next (docs/protocol/continuous-backup.md#uploading).
/// </summary>
/// <remarks>
/// The buffered and uploaded entries form one range without gaps. The range is <i>linked</i> to the backup if the store can restore the
/// index at which the range starts. A range that is not linked, or that was dropped to free memory, needs a snapshot.
/// </remarks>
/// <param name="limits">The sizes of objects.</param>
/// <param name="machine">Distinguishes writes from lease renewals.</param>
/// <param name="committed">The commit index at which buffering starts.</param>
/// <param name="startedAt">The current time on the node's monotonic clock.</param>
/// <param name="startTime">The current time in Unix milliseconds.</param>
internal sealed class UploadCore(BackupLimits limits, IRaftMachine machine, ulong committed, TimeSpan startedAt, long startTime)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly List<LogBatch> _batches = [];
    private readonly long _startTime = startTime;
    private (ulong Start, ulong Uploaded)? _run = (committed, committed);
    private TimeSpan? _unlinkedSince = startedAt;
    private LogBatch? _uploading;
    private TimeSpan _nextUploadAt;
    private ulong _chainStart, _snapshotIndex, _lastCaptured = committed;
    private long _time = startTime, _logCost, _snapshotBytes;

    /// <summary>The last index that the store is known to restore, or 0.</summary>
    public ulong Restorable { get; private set; }

    public long Bytes { get; private set; }

    /// <summary>The size of all entries that were committed since the last snapshot began.</summary>
    public long BytesSinceSnapshot { get; private set; }

    public bool IsLinked => _unlinkedSince is null;

    /// <summary>Whether the store has log objects after its latest snapshot.</summary>
    public bool HasLog => _logCost > 0;

    /// <summary>Whether replaying the log costs more than loading another snapshot.</summary>
    public bool IsLogLong => _logCost >= Math.Max(limits.SnapshotAfterBytes, _snapshotBytes);

    /// <summary>When the oldest write that the store may lack was committed, or null if the store has all writes.</summary>
    public TimeSpan? BehindSince => _unlinkedSince ?? _uploading?.FirstWriteAt ?? _batches.Find(static batch => batch.FirstWriteAt is not null)?.FirstWriteAt;

    /// <summary>When the next log object is due. Lease renewals wait for a write, unless they have filled half of the reserved memory.</summary>
    public TimeSpan NextDeadline => _batches.Count > 1 ? TimeSpan.Zero
        : _batches is [var only] && (only.FirstWriteAt is not null || only.Body.Length >= limits.ReservedBytes / 2) ? _nextUploadAt
        : TimeSpan.MaxValue;

    /// <summary>Whether losing an entry would lose application data, a feature level or a seal.</summary>
    public static bool IsWrite(IRaftMachine machine, ReadOnlySpan<byte> entry) => entry is [(byte)EntryKind.Command, .. var command]
        ? !machine.IsKeepAlive(command)
        : ConfigEntry.LevelOf(entry) > 1 && ConfigEntry.TryRead(entry, 0, out var config) && config?.Change is ConfigChangeKind.Activate or ConfigChangeKind.Seal;

    /// <summary>Copies entries that are being committed.</summary>
    public void Capture(ILogStore log, ulong first, ulong last, TimeSpan now, long time)
    {
        (_time, _lastCaptured) = (Math.Max(_time, time), last);
        Copy(log, first, last, _batches, now, _time);
    }

    /// <summary>Discards the buffered entries to free memory. Buffering resumes with the next snapshot.</summary>
    public void Drop(TimeSpan now)
    {
        _unlinkedSince = BehindSince ?? now;
        _batches.ForEach(Release);
        _batches.Clear();
        _run = null;
    }

    /// <summary>Continues the backup that earlier leaders have written, if the local log still has the entries that the store lacks.</summary>
    public void Resume(SnapshotName snapshot, long snapshotBytes, LogChain chain, ILogStore log, TimeSpan now)
    {
        (_chainStart, Restorable, _logCost, _snapshotBytes) = (snapshot.Index, chain.End, chain.Cost, snapshotBytes);
        if (_run is { } run && chain.End < run.Start && log.Available.Start.Value <= chain.End)
        {
            List<LogBatch> missing = [];
            Copy(log, chain.End + 1, run.Start, missing, _unlinkedSince ?? now, _startTime);
            _batches.InsertRange(0, missing);
            _run = (chain.End, chain.End);
        }

        UpdateLink();
    }

    /// <summary>Records that a snapshot of the committed state begins, and returns the time of the snapshot.</summary>
    public long BeginSnapshot(ulong index, TimeSpan now, long time)
    {
        if (!IsLinked)
        {
            Drop(now);
            _run = (index, index);
        }

        (BytesSinceSnapshot, _logCost, _snapshotIndex) = (0, 0, index);

        // The state is only known to be current as of the last commit, because another member may have replaced an isolated leader since then.
        return index == _lastCaptured ? _time : Math.Max(_time, time);
    }

    public void CompleteSnapshot(ulong index, long bytes)
    {
        (Restorable, _snapshotBytes) = (Math.Max(Restorable, index), bytes);
        UpdateLink();
    }

    /// <summary>
    /// Returns the next log object if it is due. The caller must upload it and call <see cref="EndUpload"/> before the next call.
    /// </summary>
    /// <param name="now">The current time.</param>
    /// <param name="isFinal">Whether no more entries will be captured, so that waiting for more is pointless.</param>
    public (LogName Name, ReadOnlyMemory<byte> Body)? BeginUpload(TimeSpan now, bool isFinal)
    {
        if (isFinal ? NextDeadline == TimeSpan.MaxValue : now < NextDeadline)
            return null;
        var batch = _uploading = _batches[0];
        _batches.RemoveAt(0);
        if (_batches.Count == 0)
            _nextUploadAt = now + Interval;

        // A later leader may have left a gap before its snapshot, so a batch that starts before that snapshot is not marked as linked.
        var isLinked = IsLinked && batch.First > _chainStart;
        return (new LogName(batch.First, batch.Last, batch.FirstTime, batch.LastTime, isLinked, batch.Body.Length), batch.Body.Written);
    }

    public void EndUpload()
    {
        var batch = _uploading ?? throw new InvalidOperationException("No upload is in progress.");
        if (_run is { } run)
            _run = run with { Uploaded = batch.Last };
        if (batch.Last > _snapshotIndex)
            _logCost += batch.Body.Length + LogChain.RequestCost;
        _uploading = null;
        Release(batch);
        UpdateLink();
    }

    private void UpdateLink()
    {
        if (_run is { } run && run.Start <= Restorable)
            (Restorable, _unlinkedSince) = (Math.Max(Restorable, run.Uploaded), null);
    }

    private void Copy(ILogStore log, ulong first, ulong last, List<LogBatch> batches, TimeSpan now, long time)
    {
        for (var index = first; index <= last && log.TryGet(new LogIndex(index), out var entry); index++)
        {
            BytesSinceSnapshot += entry.Bytes.Length;
            if (_run is null)
                continue;
            if (batches is not [.., var batch] || batch.Body.Length + entry.Bytes.Length > limits.LogObjectBytes)
            {
                batches.Add(batch = new LogBatch(index, time));
                batch.Body.AddStamp(log.TermAt(new LogIndex(index - 1)).GetValueOrDefault(), time);
                Bytes += batch.Body.Capacity;
            }

            var bytes = entry.Bytes.Span;
            Bytes -= batch.Body.Capacity;
            batch.Body.AddEntry(entry.Term, bytes, time);
            Bytes += batch.Body.Capacity;
            (batch.Last, batch.LastTime) = (index, time);
            if (batch.FirstWriteAt is null && IsWrite(machine, bytes))
                batch.FirstWriteAt = now;
        }
    }

    private void Release(LogBatch batch)
    {
        Bytes -= batch.Body.Capacity;
        batch.Body.Clear();
    }

    private sealed class LogBatch(ulong first, long firstTime)
    {
        public BodyBuffer Body { get; } = new();

        public ulong First => first;

        public long FirstTime => firstTime;

        public ulong Last { get; set; }

        public long LastTime { get; set; }

        public TimeSpan? FirstWriteAt { get; set; }
    }
}
