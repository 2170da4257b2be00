using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Retains past states of a collection (<i>checkpoints</i>), oldest first. Merging the two sides of a network partition needs the state at
/// the <i>fork point</i>, the last entry that both logs share. That state is rebuilt by replaying log entries from an earlier checkpoint.
/// </summary>
/// <remarks>
/// A checkpoint is normally released when compaction removes the entries that follow it. A partition can last longer than that. So when a
/// member becomes unreachable, a checkpoint from shortly before is <i>pinned</i> for that member: until the pin expires, the checkpoint
/// survives compaction, with a saved copy of the entries that follow it. Checkpoints share unchanged items.
/// A state's <c>Revision</c> is the index of its last log entry.
/// </remarks>
internal sealed class Checkpoints(SnapshotSyncOptions options)
{
    private const int CheckpointsPerLog = 4; // spread over the entries that the log retains
    private const int MaxCheckpointsOlderThanLog = 3; // each of these holds its own copy of entries that the log no longer has

    /// <summary>
    /// An upper bound on the time to detect a failure. When a connection is reported lost, the partition started at most this long ago.
    /// </summary>
    private static readonly TimeSpan MaxFailureDetectionTime = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan MaxPartitionDuration = TimeSpan.FromDays(7);
    private static readonly TimeSpan MergeGracePeriod = TimeSpan.FromMinutes(1);

    private List<Checkpoint> _checkpoints = [new(CollectionState.Empty, TimeSpan.MinValue)];
    private long _appliedBytesAtLastCheckpoint;

    /// <summary>Takes a checkpoint if one is due, and saves the entries of pinned checkpoints before the log is compacted.</summary>
    public void OnCommitted(CollectionState state, long appliedBytes, ILogStore log, LogIndex compactionIndex, TimeSpan now)
    {
        if (IsCheckpointDue(state.Revision, appliedBytes, compactionIndex))
        {
            _checkpoints.Add(new Checkpoint(state, now));
            _appliedBytesAtLastCheckpoint = appliedBytes;
        }

        for (var i = 0; i < _checkpoints.Count && _checkpoints[i].Index < compactionIndex.Value; i++)
        {
            var checkpoint = _checkpoints[i];
            var isPinned = checkpoint.PinnedUntil > now;
            checkpoint.SavedEntries ??= isPinned ? ReadEntries(checkpoint.Index, state.Revision, log) : []; // even [] sets IsOlderThanLog
        }

        RemoveExpired(now);
    }

    /// <summary>
    /// Releases the checkpoints that precede the retained log and are no longer pinned. If too many pinned checkpoints remain, releases
    /// those whose pins expire first.
    /// </summary>
    public void RemoveExpired(TimeSpan now)
    {
        for (var i = 0; i < _checkpoints.Count && _checkpoints[i].IsOlderThanLog; i++)
        {
            if (_checkpoints[i].PinnedUntil <= now)
                _checkpoints.RemoveAt(i--);
        }

        // Checkpoints that are older than the log come first in the list, so there are too many if the one past the limit is among them.
        while (_checkpoints.Count > MaxCheckpointsOlderThanLog && _checkpoints[MaxCheckpointsOlderThanLog].IsOlderThanLog)
            _checkpoints.Remove(_checkpoints.Take(MaxCheckpointsOlderThanLog + 1).MinBy(static c => c.PinnedUntil)!); // the list is not empty
    }

    /// <summary>Adds a checkpoint for a state that was loaded from a snapshot.</summary>
    public void OnRestored(CollectionState state) => _checkpoints.Add(new Checkpoint(state, TimeSpan.MinValue));

    /// <summary>Pins a checkpoint for a member that may now be on another side of a partition.</summary>
    public void OnUnreachable(PeerId peer, TimeSpan now)
    {
        UpdatePinExpiry(peer, now + MaxPartitionDuration);
        var checkpointBeforeOutage = _checkpoints.FindLast(c => !c.IsOlderThanLog && c.TakenAt <= now - MaxFailureDetectionTime)
            ?? _checkpoints.Find(static c => !c.IsOlderThanLog);
        checkpointBeforeOutage?.Pin(peer, now + MaxPartitionDuration);

        // If a snapshot has recently replaced the log, the member may have diverged before that. Also pin a checkpoint of the old log.
        if (checkpointBeforeOutage is null || checkpointBeforeOutage.TakenAt > now - MergeGracePeriod)
            _checkpoints.FindLast(static c => c.IsOlderThanLog)?.Pin(peer, now + MaxPartitionDuration);
    }

    /// <summary>Lets a reconnected member's pins expire after a grace period, which leaves time for the merge.</summary>
    public void OnReconnected(PeerId peer, TimeSpan now) => UpdatePinExpiry(peer, now + MergeGracePeriod);

    /// <summary>
    /// Called when a snapshot replaces the local log, as on the losing side of a partition. Keeps only the pinned checkpoints up to the fork
    /// point. <paramref name="remoteSuffix"/> holds that point and the winning log's later entries. If it is null, all checkpoints are dropped.
    /// </summary>
    public void OnLogReplaced(LogSuffix? remoteSuffix, ILogStore log, TimeSpan now)
    {
        var (forkIndex, suffix) = remoteSuffix ?? new LogSuffix(0, []); // suffix: the winning log's entries after the fork point
        _checkpoints.RemoveAll(c => remoteSuffix is null || c.Index > forkIndex);

        // The partition may have further sides that reconnect later. Their members are unknown, so pin under the default peer id.
        _checkpoints.LastOrDefault()?.Pin(default, now + MergeGracePeriod);
        List<Checkpoint> retainedCheckpoints = [];
        foreach (var checkpoint in _checkpoints.Where(c => c.PinnedUntil > now))
        {
            // This checkpoint is redundant if the previous checkpoint's saved entries reach the fork point.
            if (retainedCheckpoints is [.., var previous] && previous.HasSavedEntriesUpTo(forkIndex))
            {
                previous.AdoptPins(checkpoint);
                continue;
            }

            // Save the shared entries. If they reach the fork point without a gap, continue them with the winning log.
            var entries = ReadEntries(checkpoint.Index, forkIndex, log, options.RetainedBytes);
            checkpoint.SavedEntries = checkpoint.Index + (ulong)entries.Count == forkIndex ? [.. entries, .. suffix] : entries;
            retainedCheckpoints.Add(checkpoint);
        }

        _checkpoints = retainedCheckpoints;
        RemoveExpired(now);
    }

    /// <summary>
    /// Stores the checkpoint that this node received when it joined. A new node does not know which members are unreachable or when they
    /// return. It therefore pins the checkpoint under its own id, for the maximum time.
    /// </summary>
    public void OnJoined(CollectionState state, LogSuffix suffix, PeerId localPeer, TimeSpan now)
    {
        _checkpoints = [new(state, TimeSpan.MinValue) { SavedEntries = suffix.Entries }];
        _checkpoints[0].Pin(localPeer, now + MaxPartitionDuration);
    }

    /// <summary>Returns the states that are pinned for any member except <paramref name="peer"/>, oldest first.</summary>
    public IEnumerable<CollectionState> GetStatesPinnedForOthers(PeerId peer, TimeSpan now) =>
        _checkpoints.Where(c => c.Pins.Any(pin => pin.Key != peer && pin.Value > now)).Select(static c => c.State);

    /// <summary>Returns the entries in an index range, or null if some are no longer retained or they are too large to send.</summary>
    public LogSuffix? GetSuffix(ulong afterIndex, ulong lastIndex, ILogStore log)
    {
        var entries = ReadEntries(afterIndex, lastIndex, log, LogSuffix.MaxBytes);
        return entries.Count > 0 && afterIndex + (ulong)entries.Count == lastIndex ? new LogSuffix(afterIndex, entries) : null;
    }

    /// <summary>
    /// Returns the checkpoints and entries that cover the log from an index on. There may be gaps between the ranges. The last range holds
    /// only the current state.
    /// </summary>
    public List<RetainedRange> GetRetainedRanges(ulong index, ILogStore log, CollectionState state)
    {
        var ranges = _checkpoints
            .Select((c, i) => (c.State, NextIndex: i + 1 < _checkpoints.Count ? _checkpoints[i + 1].Index : state.Revision))
            .Where(c => c.NextIndex > index)
            .Select(c => new RetainedRange(c.State, ReadEntries(c.State.Revision, c.NextIndex, log)));
        return [.. ranges.Where(range => range.EndIndex >= index), new RetainedRange(state, [])];
    }

    /// <summary>Returns the indexes at which the state can be rebuilt. The empty state at index 0 needs no checkpoint.</summary>
    public List<LogRange> GetMergeRanges(LogIndex committed)
    {
        List<LogRange> ranges = [default];
        foreach (var checkpoint in _checkpoints)
        {
            var end = checkpoint.SavedEntries is { } entries ? checkpoint.Index + (ulong)entries.Count : committed.Value;
            ranges.Add(LogRange.FromBounds(checkpoint.Index, end));
            if (!checkpoint.IsOlderThanLog)
                break; // the log continues to the commit
        }

        return ranges.Count > PartitionSide.MaxMergeRanges ? ranges[^PartitionSide.MaxMergeRanges..] : ranges;
    }

    private bool IsCheckpointDue(ulong revision, long appliedBytes, LogIndex compactionIndex)
    {
        if (_checkpoints is not [.., { IsOlderThanLog: false } newest] || newest.Index < compactionIndex.Value)
            return true; // the log would be left without a checkpoint
        return revision - newest.Index > (ulong)(options.RetainedWrites / CheckpointsPerLog)
            || appliedBytes - _appliedBytesAtLastCheckpoint > options.RetainedBytes / CheckpointsPerLog;
    }

    /// <summary>
    /// Returns the entries in an index range, from the log or from pinned checkpoints. The list stops at the first missing entry or at the
    /// size limit.
    /// </summary>
    private List<LogEntry> ReadEntries(ulong afterIndex, ulong lastIndex, ILogStore log, long maxBytes = long.MaxValue)
    {
        var entries = new List<LogEntry>();
        for (var index = afterIndex + 1; index <= lastIndex && FindEntry(index, log) is { } entry; index++)
        {
            maxBytes -= LogSuffix.GetSize(entry);
            if (maxBytes < 0)
                break;
            entries.Add(entry);
        }

        return entries;
    }

    private LogEntry? FindEntry(ulong index, ILogStore log)
    {
        if (log.TryGet(new LogIndex(index), out var entry))
            return entry;
        foreach (var checkpoint in _checkpoints)
        {
            if (checkpoint.SavedEntries is { } savedEntries && index > checkpoint.Index && index - checkpoint.Index <= (ulong)savedEntries.Count)
                return savedEntries[(int)(index - checkpoint.Index - 1)];
        }

        return null;
    }

    private void UpdatePinExpiry(PeerId peer, TimeSpan expiresAt)
    {
        foreach (var checkpoint in _checkpoints.Where(c => c.Pins.ContainsKey(peer)))
            checkpoint.Pin(peer, expiresAt);
    }

    private sealed class Checkpoint(CollectionState state, TimeSpan takenAt)
    {
        public CollectionState State => state;

        public ulong Index => state.Revision;

        /// <summary>When the checkpoint was taken, or MinValue for a state that this node started with.</summary>
        public TimeSpan TakenAt => takenAt;

        /// <summary>The unreachable members that pin the checkpoint, and when each pin expires.</summary>
        public Dictionary<PeerId, TimeSpan> Pins { get; } = [];

        public TimeSpan PinnedUntil { get; private set; } = TimeSpan.MinValue;

        /// <summary>A copy of the entries that follow the checkpoint, or null while the log still contains them.</summary>
        public IReadOnlyList<LogEntry>? SavedEntries { get; set; }

        public bool IsOlderThanLog => SavedEntries is not null;

        public bool HasSavedEntriesUpTo(ulong index) => SavedEntries is { } entries && Index + (ulong)entries.Count >= index;

        public void AdoptPins(Checkpoint other)
        {
            foreach (var (peer, expiresAt) in other.Pins)
            {
                if (!Pins.TryGetValue(peer, out var existingExpiry) || existingExpiry <= expiresAt)
                    Pin(peer, expiresAt);
            }
        }

        public void Pin(PeerId peer, TimeSpan expiresAt)
        {
            Pins[peer] = expiresAt;
            PinnedUntil = Pins.Values.Max();
        }
    }
}

/// <summary>A past state and the entries that follow it.</summary>
internal sealed record RetainedRange(CollectionState State, IReadOnlyList<LogEntry> Entries)
{
    public ulong EndIndex => State.Revision + (ulong)Entries.Count;
}
