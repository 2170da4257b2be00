using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// The log of a member, and the machine that stands on its committed part: append, commit, take back
/// (docs/protocol/groups.md#rolling-back-entries). Nobody else changes the log store.
/// </summary>
internal sealed partial class RaftLog
{
    private readonly RaftSettings _settings;
    private readonly ILogStore _store;
    private readonly IRaftMachine _machine;
    private readonly PendingCalls _pending;
    private readonly BootstrapHistory _history;
    private readonly StepContext _step;
    private readonly bool _keepsHistory;
    private readonly Action _committed;

    /// <summary>A log that has not started.</summary>
    /// <param name="settings">The settings.</param>
    /// <param name="store">Where the entries are.</param>
    /// <param name="machine">In its initial state.</param>
    /// <param name="pending">Calls that wait for entries.</param>
    /// <param name="history">What entries of term 1 are.</param>
    /// <param name="step">Where effects go.</param>
    /// <param name="keepsHistory">Whether nothing is ever pruned, so that the machine can be rebuilt.</param>
    /// <param name="committed">Called whenever more is committed.</param>
    public RaftLog(
        RaftSettings settings, ILogStore store, IRaftMachine machine, PendingCalls pending, BootstrapHistory history, StepContext step,
        bool keepsHistory, Action committed)
    {
        (_settings, _store, _machine, _pending) = (settings, store, machine, pending);
        (_history, _step, _keepsHistory, _committed) = (history, step, keepsHistory, committed);
    }

    /// <summary>Whether the group can go on with this log.</summary>
    public RaftState State { get; private set; }

    /// <summary>The last entry in common with the leader, where the machine could not be rebuilt from there.</summary>
    public LogCursor? DivergedAt { get; private set; }

    /// <summary>The entries, to be read.</summary>
    public ILogStore Store => _store;

    /// <summary>The last entry.</summary>
    public LogCursor Last => _store.Last;

    /// <summary>The last committed and applied entry.</summary>
    public LogCursor Committed { get; private set; }

    /// <summary>Majority: the rosters in the log.</summary>
    public ConfigLog Configs { get; } = new();

    /// <summary>The lineage that goes with entries of this log. Said only while there is something it is true of.</summary>
    public UniqueId? LineageToSend => Last.Index.IsZero ? null : _history.Lineage;

    private int MaxLostEntries => _machine.NeedsAllLost ? int.MaxValue : 10_000;

    /// <summary>Empties the store: without term and vote old entries mean nothing.</summary>
    public void Start() => _store.ResetTo(LogCursor.Zero);

    /// <summary>Whether entries have a form that this profile allows.</summary>
    public bool IsWellFormed(EntryBlock entries)
    {
        if (!_settings.IsMajority)
            return true;
        foreach (var entry in entries)
        {
            if (!ConfigEntry.IsWellFormed(entry.Bytes.Span, _settings.Voters))
                return false;
        }

        return true;
    }

    /// <summary>Whether the own entry at the cursor's index is the sender's.</summary>
    public bool IsSame(LogCursor cursor, BondView sender, UniqueId? lineage) =>
        _store.TermAt(cursor.Index) == cursor.Term && (_history.IsUnique(cursor.Term) || _history.AgreesWith(sender, lineage));

    /// <summary>Whether the own entry at an index is this one of the sender's.</summary>
    public bool Holds(ulong index, LogEntry entry, BondView sender, UniqueId? lineage)
    {
        if (_store.TermAt(new LogIndex(index)) != entry.Term)
            return false;
        return _history.IsUnique(entry.Term) || _history.AgreesWith(sender, lineage)
            || (_store.TryGet(new LogIndex(index), out var own) && own.Bytes.Span.SequenceEqual(entry.Bytes.Span));
    }

    /// <summary>Appends an entry; false when it is about the roster and may not follow the one in force.</summary>
    public bool TryAppend(LogEntry entry)
    {
        if (_settings.IsMajority && !TryTrackConfig(Last.Index.Value + 1, entry.Bytes.Span))
            return false;
        Append(entry);
        return true;
    }

    /// <summary>Appends a command.</summary>
    public void Append(LogEntry entry)
    {
        Invariant.Holds(entry.Term >= Last.Term);
        _store.Append(entry.Term, entry.Bytes);
        Writes?.Append(entry);
    }

    /// <summary>
    /// Removes the entries from an index on, because the leader has others; rewinds the machine if some were committed.
    /// False when the group cannot go on as before: it ended, diverged, or has to fetch the state.
    /// </summary>
    public bool TryTruncate(ulong index, PeerId leader)
    {
        if (index <= Committed.Index.Value)
        {
            if (_settings.IsMajority)
            {
                Terminate($"Committed entry {index} on this node conflicts with the log of leader {leader}: "
                    + "the group was bootstrapped twice with the same key, or a majority of the voters restarted "
                    + "without their state.");
                _step.Effects.OtherHistoryOf = leader;
                return false;
            }

            if (!_keepsHistory || !TryRewind(index, leader))
                return false;
        }

        if (_store.TermAt(new LogIndex(index)) == Term.One)
            _history.ForgetComparisons();
        _pending.Truncate(index, _store, _step.Effects);
        var oldLast = Last.Index;
        _store.Truncate(new LogIndex(index));
        Writes?.Truncate(oldLast, Last.Index);
        LowerStored(Last.Index);
        Configs.Truncate(index);
        if (index == 1)
            _history.Forget();
        return true;
    }

    /// <summary>Forgets committed entries that nobody needs, but never the last one.</summary>
    /// <param name="upTo">Up to where nobody needs them; 0 = all are needed.</param>
    public void Prune(LogIndex upTo)
    {
        var most = Committed.Index.Previous;
        if (!upTo.IsZero)
            _store.PrunePrefix(upTo < most ? upTo : most);
    }

    /// <summary>The machine has a state of the leader's: the log begins behind it. See <see cref="ISyncHost.Install"/>.</summary>
    public void Install(
        PeerId leader, LogCursor anchor, UniqueId? lineage, (LogIndex Index, ConfigEntry Entry)? roster, LogCursor? shared)
    {
        if (KeptBefore(anchor, lineage, shared) is { } kept)
        {
            var from = Committed;
            var lost = _store.GetRange(new LogRange(kept.Index.Next, from.Index));
            _step.Effects.Divergences.Add(new RaftDivergence(from, kept, leader, [.. lost.TakeLast(MaxLostEntries)], IsRebuilt: true, _history.Lineage));
        }

        _pending.Install(anchor.Index, _step.Effects);
        var before = Committed.Index;
        Committed = anchor;
        if (_settings.IsMajority && _store.TermAt(anchor.Index) == anchor.Term)
        {
            // What follows may have been acknowledged, and the leader counts on it.
            _store.PrunePrefix(anchor.Index);
        }
        else
        {
            LowerStored(before);
            _store.ResetTo(anchor);
            Writes?.Replace();
            Configs.Reset(roster?.Index.Value ?? 0, roster?.Entry);
        }

        Configs.Commit(anchor.Index.Value);
    }

    private bool TryTrackConfig(ulong index, ReadOnlySpan<byte> entry) => !ConfigEntry.IsConfigEntry(entry)
        || (ConfigEntry.TryRead(entry, _settings.Voters, out var roster) && roster is not null && Configs.TryAppend(index, roster));

    /// <summary>The last committed entry that a state from elsewhere keeps; null when none is lost, as far as is known.</summary>
    public LogCursor? KeptBefore(LogCursor anchor, UniqueId? lineage, LogCursor? shared)
    {
        var from = Committed;

        // Nothing of what was founded apart is in the leader's log, however far that goes.
        if (_history.IsOther(lineage) && !from.Index.IsZero)
            return LogCursor.Zero;

        // A log that does not go back so far cannot say better than the leader, but that none of it stays.
        if (shared is { } theirs)
        {
            var before = _store.Available.Start.Previous;
            var last = LogDivergence.LastShared(_store, theirs) ?? new LogCursor(theirs.Term, theirs.Index < before ? theirs.Index : before);
            if (last.Index < from.Index)
                return last;
        }

        return anchor.Index < from.Index || (anchor.Index == from.Index && anchor.Term != from.Term) ? anchor : null;
    }

    private bool TryRewind(ulong index, PeerId leader)
    {
        var from = Committed;
        var lost = from.Index.Value - index + 1;
        var firstKept = from.Index.Value - Math.Min(lost, (ulong)MaxLostEntries) + 1;
        var entries = _store.GetRange(new LogRange(new LogIndex(firstKept), from.Index));
        var to = new LogCursor(index == 1 ? Term.Zero : TermOf(index - 1), new LogIndex(index - 1));
        var isRebuilt = _machine.TryReset();
        _step.Effects.Divergences.Add(new RaftDivergence(from, to, leader, entries, isRebuilt, _history.Lineage));
        if (isRebuilt)
        {
            Committed = LogCursor.Zero;
            ApplyUpTo(index - 1, isReplay: true);
            return true;
        }

        State = RaftState.Diverged;
        DivergedAt = to;
        _pending.FailAll(_step.Effects);
        return false;
    }

    // Nothing of what an invariant protects may be used any more, least of all to answer others.
    private void Terminate(string reason)
    {
        State = RaftState.Terminated;
        _step.Effects.Termination = reason;
    }

    private Term TermOf(ulong index) => _store.TermAt(new LogIndex(index))
        ?? throw new InvalidOperationException($"The log store has no term for index {index}.");

    private ReadOnlyMemory<byte> BytesOf(ulong index) => _store.TryGet(new LogIndex(index), out var entry)
        ? entry.Bytes
        : throw new InvalidOperationException($"The log store has no entry {index}.");
}
