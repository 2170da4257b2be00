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

    /// <summary>How many states are kept.</summary>
    public int Count => _all.Count;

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

    /// <summary>A member is gone without a word: it may go on with others.</summary>
    public void OnLost(PeerId peer, TimeSpan now)
    {
        Keep(peer, now + LongestSplit);
        var before = _all.FindLast(c => c.Saved is null && c.TakenAt <= now - NoticeTime) ?? _all.Find(static c => c.Saved is null);
        before?.KeptFor[peer] = now + LongestSplit;
    }

    /// <summary>A member is there.</summary>
    public void OnBack(PeerId peer, TimeSpan now) => Keep(peer, now + MeetingTime);

    /// <summary>The log is about to be replaced by another one, which has the same entries up to an index.</summary>
    public void Rewind(ulong shared, ILogStore log, TimeSpan now)
    {
        _all.RemoveAll(c => c.Index > shared);
        Save(log, ulong.MaxValue, shared, now);
        foreach (var checkpoint in _all)
            checkpoint.Saved = [.. checkpoint.Saved!.Take((int)Math.Min(shared - checkpoint.Index, int.MaxValue))]; // all are saved now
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
        last > before ? log.GetRange(LogRange.Of(before + 1, last)) : [];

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
