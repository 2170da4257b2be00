using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// States of the past, from which the one at a parting is made: a few within the log that is retained anyway, and those from just before
/// members were lost, with the entries behind them, however much is written since.
/// </summary>
/// <remarks>They share with the present state what has not changed, so each costs what was replaced since.</remarks>
/// <param name="options">How much of the log is retained.</param>
internal sealed class Checkpoints(SnapshotSyncOptions options)
{
    private const int PerLog = 4;
    private const int MaxBeforeLog = 3;

    /// <summary>Longer than it takes to notice that a member is gone: the histories part within that time.</summary>
    private static readonly TimeSpan NoticeTime = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan LongestSplit = TimeSpan.FromDays(7);
    private static readonly TimeSpan MeetingTime = TimeSpan.FromMinutes(1);

    private readonly List<Checkpoint> _all = [new(CollectionState.Empty, TimeSpan.MinValue)];
    private long _bytesAtNewest;

    /// <summary>More is committed, and the log is about to be pruned.</summary>
    /// <param name="state">The state now.</param>
    /// <param name="bytes">Of all commands so far.</param>
    /// <param name="log">The log.</param>
    /// <param name="pruned">The last entry that goes.</param>
    /// <param name="now">The time.</param>
    public void Advance(CollectionState state, long bytes, ILogStore log, LogIndex pruned, TimeSpan now)
    {
        if (_all is not [.., { Saved: null } newest] || newest.Index < pruned.Value
            || state.Revision - newest.Index > (ulong)(options.RetainedWrites / PerLog) || bytes - _bytesAtNewest > options.RetainedBytes / PerLog)
        {
            _all.Add(new Checkpoint(state, now));
            _bytesAtNewest = bytes;
        }

        if (_all[0].Index < pruned.Value)
            Save(log, pruned.Value, state.Revision, now);
    }

    /// <summary>Lets go of the states from before the log that nobody needs any more, also where nothing is written.</summary>
    public void Expire(TimeSpan now)
    {
        for (var i = _all.Count - 1; i >= 0; i--)
        {
            if (_all[i].Saved is not null && _all[i].KeptUntil <= now)
                _all.RemoveAt(i);
        }
    }

    /// <summary>The replica begins with a state that an earlier process has left.</summary>
    public void OnRestored(CollectionState state) => _all.Add(new Checkpoint(state, TimeSpan.MinValue));

    /// <summary>A member is gone without a word: it may go on with others.</summary>
    public void OnLost(PeerId peer, TimeSpan now)
    {
        Keep(peer, now + LongestSplit);
        var before = _all.FindLast(c => c.Saved is null && c.TakenAt <= now - NoticeTime) ?? _all.Find(static c => c.Saved is null);
        before?.KeptFor[peer] = now + LongestSplit;

        // The log has just been replaced, and that member may still have the old one.
        if (_all.FindLast(static c => c.Saved is not null) is { } earlier && !(before?.TakenAt <= now - MeetingTime))
            earlier.KeptFor[peer] = now + LongestSplit;
    }

    /// <summary>A member is there.</summary>
    public void OnBack(PeerId peer, TimeSpan now) => Keep(peer, now + MeetingTime);

    /// <summary>The log is about to be replaced by another one.</summary>
    /// <param name="shared">Up to where that has the same entries.</param>
    /// <param name="following">Those that it has behind them, as far as they are known.</param>
    /// <param name="log">The log.</param>
    /// <param name="now">The time.</param>
    public void Rewind(ulong shared, IReadOnlyList<LogEntry> following, ILogStore log, TimeSpan now)
    {
        _all.RemoveAll(c => c.Index > shared);

        // For the parts that are still to come, whose members this one may never have met.
        _all.LastOrDefault()?.KeptFor[default] = now + MeetingTime;
        List<(Checkpoint Checkpoint, List<LogEntry> Entries)> kept = [];
        foreach (var checkpoint in _all.Where(c => c.KeptUntil > now))
        {
            // A state that can be made from the one before need not be kept itself.
            if (kept is [.., var (earlier, known)] && earlier.Index + (ulong)known.Count >= shared)
            {
                foreach (var (peer, until) in checkpoint.KeptFor.Where(k => !(earlier.KeptFor.TryGetValue(k.Key, out var own) && own > k.Value)))
                    earlier.KeptFor[peer] = until;
            }
            else
            {
                kept.Add((checkpoint, Entries(checkpoint.Index, shared, log, options.RetainedBytes)));
            }
        }

        _all.Clear();
        foreach (var (checkpoint, entries) in kept)
        {
            checkpoint.Saved = checkpoint.Index + (ulong)entries.Count == shared ? [.. entries, .. following] : entries;
            _all.Add(checkpoint);
        }

        Limit(_all.Count);
    }

    /// <summary>The entries behind an index, up to another one or until one is missing, from the log and from before it.</summary>
    public List<LogEntry> Entries(ulong after, ulong last, ILogStore log, long maxBytes)
    {
        var entries = new List<LogEntry>();
        for (var index = after + 1; index <= last && Find(index, log) is { } entry && (maxBytes -= Past.SizeOf(entry)) >= 0; index++)
            entries.Add(entry);
        return entries;
    }

    /// <summary>Nothing is known of the past.</summary>
    public void Clear() => _all.Clear();

    /// <summary>What is known from an index on: states, each with the entries that follow it. There may be gaps between them.</summary>
    /// <param name="index">The index.</param>
    /// <param name="log">The log.</param>
    /// <param name="state">The state now, which is the last one.</param>
    public List<Stretch> From(ulong index, ILogStore log, CollectionState state)
    {
        var stretches = new List<Stretch>();
        for (var i = 0; i < _all.Count; i++)
        {
            var (checkpoint, next) = (_all[i], i + 1 < _all.Count ? _all[i + 1].Index : state.Revision);
            var end = Math.Min(next, checkpoint.Index + (ulong?)checkpoint.Saved?.Count ?? next);
            if (next > index && end >= index)
            {
                stretches.Add(new Stretch(
                    checkpoint.State, checkpoint.Saved?.Take((int)(end - checkpoint.Index)) ?? Between(log, checkpoint.Index, end)));
            }
        }

        stretches.Add(new Stretch(state, []));
        return stretches;
    }

    private static IReadOnlyList<LogEntry> Between(ILogStore log, ulong before, ulong last) =>
        last > before && before >= log.Available.Start.Value ? log.GetRange(LogRange.Of(before + 1, last)) : [];

    private LogEntry? Find(ulong index, ILogStore log)
    {
        if (log.TryGet(new LogIndex(index), out var entry))
            return entry;
        foreach (var checkpoint in _all)
        {
            if (checkpoint.Saved is { } saved && index > checkpoint.Index && index - checkpoint.Index <= (ulong)saved.Count)
                return saved[(int)(index - checkpoint.Index - 1)];
        }

        return null;
    }

    private void Keep(PeerId peer, TimeSpan until)
    {
        foreach (var checkpoint in _all)
        {
            if (checkpoint.KeptFor.ContainsKey(peer))
                checkpoint.KeptFor[peer] = until;
        }
    }

    /// <summary>Of those before an index only the ones stay that are kept for somebody, with the entries up to another.</summary>
    private void Save(ILogStore log, ulong before, ulong last, TimeSpan now)
    {
        var saved = 0;
        for (var i = _all.Count - 1; i >= 0; i--)
        {
            var checkpoint = _all[i];
            if (checkpoint.Index >= before)
                continue;
            if (checkpoint.KeptUntil <= now)
            {
                _all.RemoveAt(i);
                continue;
            }

            checkpoint.Saved ??= Between(log, checkpoint.Index, last);
            saved++;
        }

        Limit(saved);
    }

    private void Limit(int saved)
    {
        for (; saved > MaxBeforeLog; saved--)
            _all.Remove(_all.Take(saved).MinBy(static c => c.KeptUntil)!); // there are some
    }

    private sealed class Checkpoint(CollectionState state, TimeSpan takenAt)
    {
        public CollectionState State => state;

        public ulong Index => state.Revision;

        public TimeSpan TakenAt => takenAt;

        /// <summary>The members that were lost soon after it, and until when it is kept for each.</summary>
        public Dictionary<PeerId, TimeSpan> KeptFor { get; } = [];

        public TimeSpan KeptUntil
        {
            get
            {
                var latest = TimeSpan.MinValue;
                foreach (var until in KeptFor.Values)
                    latest = until > latest ? until : latest;
                return latest;
            }
        }

        /// <summary>The entries behind it, once the log has them no more.</summary>
        public IReadOnlyList<LogEntry>? Saved { get; set; }
    }
}

/// <summary>A state of the past and the entries that follow it.</summary>
internal sealed record Stretch(CollectionState State, IEnumerable<LogEntry> Entries);
