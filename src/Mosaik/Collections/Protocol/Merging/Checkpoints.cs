using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// Retains past states of a collection for merging after a network partition. A merge replays log entries from a checkpoint to reconstruct
/// the state at the fork point, where the two sides' logs diverged. A few checkpoints are kept within the retained log. When a member
/// becomes unreachable, a checkpoint from shortly before is pinned. A pinned checkpoint survives log compaction, together with a copy of
/// the entries that follow it. Checkpoints share unchanged items.
/// </summary>
internal sealed class Checkpoints(SnapshotSyncOptions options)
{
    private const int PerLog = 4;
    private const int MaxBeforeLog = 3;

    /// <summary>
    /// An upper bound on the time to detect a failure. When a connection is reported lost, the partition started at most this long ago.
    /// </summary>
    private static readonly TimeSpan DetectionTime = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan MaxPartitionDuration = TimeSpan.FromDays(7);
    private static readonly TimeSpan GracePeriod = TimeSpan.FromMinutes(1);

    private List<Checkpoint> _all = [new(CollectionState.Empty, TimeSpan.MinValue)];
    private long _bytesAtNewest;

    /// <summary>Takes a checkpoint if one is due, and saves the entries of pinned checkpoints before the log is compacted.</summary>
    public void Advance(CollectionState state, long bytes, ILogStore log, LogIndex pruned, TimeSpan now)
    {
        if (_all is not [.., { SavedEntries: null } newest] || newest.Index < pruned.Value
            || state.Revision - newest.Index > (ulong)(options.RetainedWrites / PerLog) || bytes - _bytesAtNewest > options.RetainedBytes / PerLog)
        {
            _all.Add(new Checkpoint(state, now));
            _bytesAtNewest = bytes;
        }

        for (var i = 0; i < _all.Count && _all[i].Index < pruned.Value; i++)
            _all[i].SavedEntries ??= _all[i].PinnedUntil > now ? ReadEntries(_all[i].Index, state.Revision, log) : [];
        Expire(now);
    }

    /// <summary>
    /// Releases the checkpoints that precede the retained log and are no longer pinned. If too many pinned checkpoints remain, releases
    /// those whose pins expire first.
    /// </summary>
    public void Expire(TimeSpan now)
    {
        for (var i = 0; i < _all.Count && _all[i].SavedEntries is not null; i++)
        {
            if (_all[i].PinnedUntil <= now)
                _all.RemoveAt(i--);
        }

        while (_all.Count > MaxBeforeLog && _all[MaxBeforeLog].SavedEntries is not null)
            _all.Remove(_all.Take(MaxBeforeLog + 1).MinBy(static c => c.PinnedUntil)!); // the list is not empty
    }

    public void OnRestored(CollectionState state) => _all.Add(new Checkpoint(state, TimeSpan.MinValue));

    /// <summary>Pins a checkpoint for a member that may now be on another side of a partition.</summary>
    public void OnUnreachable(PeerId peer, TimeSpan now)
    {
        Repin(peer, now + MaxPartitionDuration);
        var before = _all.FindLast(c => c.SavedEntries is null && c.TakenAt <= now - DetectionTime) ?? _all.Find(static c => c.SavedEntries is null);
        before?.Pin(peer, now + MaxPartitionDuration);

        // If a snapshot has recently replaced the log, the member may have diverged before that. Also pin a checkpoint of the old log.
        if (_all.FindLast(static c => c.SavedEntries is not null) is { } earlier && !(before?.TakenAt <= now - GracePeriod))
            earlier.Pin(peer, now + MaxPartitionDuration);
    }

    /// <summary>Lets a reconnected member's pins expire after a grace period, which leaves time for the merge.</summary>
    public void OnReconnected(PeerId peer, TimeSpan now) => Repin(peer, now + GracePeriod);

    /// <summary>
    /// Called when a snapshot replaces the log. Keeps only the pinned checkpoints up to the fork point. If the fork point is unknown, all
    /// checkpoints are dropped.
    /// </summary>
    public void Rewind(LogSuffix? remote, ILogStore log, TimeSpan now)
    {
        var (shared, following) = remote ?? new LogSuffix(0, []);
        _all.RemoveAll(c => remote is null || c.Index > shared);

        // The partition may have further sides that reconnect later. Their members are unknown, so pin under the default peer id.
        _all.LastOrDefault()?.Pin(default, now + GracePeriod);
        List<Checkpoint> kept = [];
        foreach (var checkpoint in _all.Where(c => c.PinnedUntil > now))
        {
            // A checkpoint is redundant if it can be rebuilt from the previous checkpoint's saved entries. Move its pins to the previous
            // checkpoint.
            if (kept is [.., { SavedEntries: { } saved } earlier] && earlier.Index + (ulong)saved.Count >= shared)
            {
                foreach (var (peer, until) in checkpoint.Pins.Where(k => !(earlier.Pins.TryGetValue(k.Key, out var own) && own > k.Value)))
                    earlier.Pin(peer, until);
                continue;
            }

            var entries = ReadEntries(checkpoint.Index, shared, log, options.RetainedBytes);
            checkpoint.SavedEntries = checkpoint.Index + (ulong)entries.Count == shared ? [.. entries, .. following] : entries;
            kept.Add(checkpoint);
        }

        _all = kept;
        Expire(now);
    }

    /// <summary>
    /// Stores the checkpoint that this node received when it joined. The checkpoint is pinned for the maximum time, because a new node does
    /// not know which members are unreachable or when they return.
    /// </summary>
    public void Inherit(CollectionState state, LogSuffix following, PeerId self, TimeSpan now)
    {
        _all = [new(state, TimeSpan.MinValue) { SavedEntries = following.Entries }];
        _all[0].Pin(self, now + MaxPartitionDuration);
    }

    /// <summary>Returns the states that are pinned for any member except <paramref name="peer"/>, oldest first.</summary>
    public IEnumerable<CollectionState> PinnedForOthers(PeerId peer, TimeSpan now) =>
        _all.Where(c => c.Pins.Any(pin => pin.Key != peer && pin.Value > now)).Select(static c => c.State);

    /// <summary>Returns the entries in an index range, or null if some are no longer retained or they are too large to send.</summary>
    public LogSuffix? Suffix(ulong after, ulong last, ILogStore log) =>
        ReadEntries(after, last, log, LogSuffix.MaxBytes) is [_, ..] entries && after + (ulong)entries.Count == last ? new(after, entries) : null;

    /// <summary>
    /// Returns the checkpoints and entries that cover the log from an index on. There may be gaps between the ranges. The last range holds
    /// only the current state.
    /// </summary>
    public List<RetainedRange> From(ulong index, ILogStore log, CollectionState state)
    {
        var ranges = _all.Select((c, i) => (c.State, Next: i + 1 < _all.Count ? _all[i + 1].Index : state.Revision)).Where(c => c.Next > index);
        return [.. ranges.Select(c => new RetainedRange(c.State, ReadEntries(c.State.Revision, c.Next, log))).Where(r => r.End >= index), new(state, [])];
    }

    /// <summary>
    /// Returns the entries in an index range, from the log or from pinned checkpoints. The list stops at the first missing entry or at the
    /// size limit.
    /// </summary>
    private List<LogEntry> ReadEntries(ulong after, ulong last, ILogStore log, long maxBytes = long.MaxValue)
    {
        var entries = new List<LogEntry>();
        for (var index = after + 1; index <= last && Find(index, log) is { } entry && (maxBytes -= LogSuffix.SizeOf(entry)) >= 0; index++)
            entries.Add(entry);
        return entries;
    }

    private LogEntry? Find(ulong index, ILogStore log)
    {
        if (log.TryGet(new LogIndex(index), out var entry))
            return entry;
        foreach (var checkpoint in _all)
        {
            if (checkpoint.SavedEntries is { } saved && index > checkpoint.Index && index - checkpoint.Index <= (ulong)saved.Count)
                return saved[(int)(index - checkpoint.Index - 1)];
        }

        return null;
    }

    private void Repin(PeerId peer, TimeSpan until)
    {
        foreach (var checkpoint in _all.Where(c => c.Pins.ContainsKey(peer)))
            checkpoint.Pin(peer, until);
    }

    private sealed class Checkpoint(CollectionState state, TimeSpan takenAt)
    {
        public CollectionState State => state;

        public ulong Index => state.Revision;

        public TimeSpan TakenAt => takenAt;

        /// <summary>The unreachable members that pin the checkpoint, and when each pin expires.</summary>
        public Dictionary<PeerId, TimeSpan> Pins { get; } = [];

        public TimeSpan PinnedUntil { get; private set; } = TimeSpan.MinValue;

        /// <summary>A copy of the entries that follow the checkpoint, or null while the log still contains them.</summary>
        public IReadOnlyList<LogEntry>? SavedEntries { get; set; }

        public void Pin(PeerId peer, TimeSpan until)
        {
            Pins[peer] = until;
            PinnedUntil = Pins.Values.Max();
        }
    }
}

/// <summary>A past state and the entries that follow it.</summary>
internal sealed record RetainedRange(CollectionState State, IReadOnlyList<LogEntry> Entries)
{
    public ulong End => State.Revision + (ulong)Entries.Count;
}
