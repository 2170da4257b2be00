using System.Numerics;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Simulation.Collections.Kinds;

namespace Mosaik.Simulation.Collections.Splits;

/// <summary>
/// Checks a group without Rust members against the <see cref="CausalModel"/>. It builds the tree of all logs from the entries that members
/// apply, and tracks which writes each member knows. It reads what a member has retained, but not its versions or fork points.
/// </summary>
internal sealed class ModelOracle(NodeWorld world, SplitsPlan plan) : ISplitsOracle
{
    /// <summary>Longer than the slowest disk needs for a flush or a snapshot.</summary>
    private static readonly TimeSpan FlushTime = TimeSpan.FromSeconds(2);

    private readonly CausalModel _model = new();
    private readonly Entry _root = new(null, LogCursor.Zero, [], []);
    private readonly List<Entry> _entries = [];
    private readonly Member?[] _members = new Member?[plan.Nodes];

    // Calls whose member crashed before it learned the outcome.
    private readonly List<Call> _orphans = [];

    // Writes that were on the disk of a member when it crashed.
    private BigInteger _durable;

    // The last index up to which some member has only a snapshot, because it joined or restarted there, or its leader did.
    private ulong _horizon;

    public IHistoryObserver OnStarting(int node, PeerId id) => _members[node] = new Member(this, node, id);

    public void OnCrashed(int node, bool willRestart)
    {
        if (willRestart && plan.HasDisks)
            _durable |= _members[node]!.Flushes.LastOrDefault(f => f.At < world.Now - FlushTime).Writes; // it was started
        if (_members[node]?.OpenCall is { } call)
        {
            _orphans.Add(call);
            _entries.Skip(call.EntriesBefore).ToList().ForEach(RecordOrphan);
        }

        _members[node] = null;
    }

    public Action<WriteOutcome> OnWriting(int node, ulong key, ulong seen, ulong value)
    {
        var member = _members[node]!; // only running members write
        var known = member.Known;
        if (plan.HasOneWriter(key))
            Check("own-writes", $"n{node}", key, seen, known);
        member.OpenCall = plan.RepeatableCommand(key, value) is { } command ? new Call(key, value, command, _entries.Count) : null;
        return outcome =>
        {
            member.OpenCall = null;
            if (outcome.Revision is not { } index || member.Head.Log.FirstOrDefault(e => e.Cursor.Index.Value == index) is not { } entry
                || entry[key] != value)
                return;

            // A call that found its value already in the state changes nothing there, but it still replaces what its caller saw.
            var write = entry.Write ?? _model.Add(key, value, BigInteger.Zero);

            // Only a merge without its base reduces what a member knows. The member then has no version to send with a waiting call.
            write.Past |= known & member.Known;
            member.Known |= write.Bit;
        };
    }

    public void CheckFinal(List<KeyValuePair<ulong, ulong>> items)
    {
        var known = _members.OfType<Member>().Aggregate(_durable, static (all, member) => all | member.Known);
        var state = new Dictionary<ulong, ulong>();
        foreach (var (key, value) in items)
        {
            if (!state.TryAdd(key, value))
                world.Fail("merged-once", $"element {key} appears twice");
        }

        foreach (var key in _model.Keys.Union(state.Keys).ToList())
            Check("merged", "the final state", key, state.GetValueOrDefault(key), known);
    }

    private void Check(string invariant, string where, ulong key, ulong value, BigInteger known)
    {
        if (_model.Allowed(key, known) is var allowed && !allowed.Contains(value))
            world.Fail(invariant, $"{where} has {key}={value}, but the model allows only {string.Join(", ", allowed)} (0 is absent)");
    }

    private Dictionary<ulong, ulong> StateOf(Tree<StoredItem> items) => plan.Decode(items).Distinct().ToDictionary();

    private void Apply(Member member, LogCursor cursor, byte[] command, MergeMarker? marker, CollectionCore core)
    {
        member.Head = member.Head.Children.Find(e => e.Cursor == cursor && e.Command.AsSpan().SequenceEqual(command))
            ?? Append(member, cursor, command, marker, core);
        member.Known |= member.Head.Writes;
        if (member.Merge is not { IsFinished: false })
            member.Flushes.Add((world.Now, member.Known));
    }

    private Entry Append(Member member, LogCursor cursor, byte[] command, MergeMarker? marker, CollectionCore core)
    {
        var parent = member.Head;
        var entry = new Entry(parent, cursor, command, StateOf(core.FreezeItems()))
        {
            Writes = parent.Writes,
            IsOfMerge = marker is not null || MergeMarker.HasMergeTag(core, command),
        };
        foreach (var key in parent.State.Keys.Union(entry.State.Keys).Where(key => parent[key] != entry[key]))
        {
            entry.Write = entry.IsOfMerge ? null : _model.Add(key, entry[key], parent.Writes);
            entry.Writes |= entry.Write?.Bit ?? _model.OriginOf(key, entry[key]);
            world.Log($"n{member.Node} commits {cursor}: {(entry.IsOfMerge ? "merge" : "write")} {key}={entry[key]}");
        }

        if (marker is not null)
        {
            var sender = Array.Find(_members, m => m?.Id == marker.Sender);
            if (marker.Kind == MergeMarkerKind.Done && sender is { Merge.Report.HasAllChanges: true } && entry.Log.Contains(sender.Head))
                entry.Writes |= sender.RolledBack;
            world.Log($"n{member.Node} commits {cursor}: {marker.Kind} of n{sender?.Node}");
        }

        parent.Children.Add(entry);
        _entries.Add(entry);
        RecordOrphan(entry);
        return entry;
    }

    /// <summary>
    /// Records a committed call of a crashed member that found its value already in the state. Neither a change nor an acknowledgement shows
    /// that write. Later writes in the same log supersede it.
    /// </summary>
    private void RecordOrphan(Entry entry)
    {
        if (_orphans.Find(c => c.Command.AsSpan().SequenceEqual(entry.Command)) is not { } call)
            return;
        _orphans.Remove(call);
        if (entry.Write is not null)
            return;
        world.Log($"{entry.Cursor} repeats {call.Key}={call.Value} for a crashed member");
        var write = _model.AddChoice(call.Key, call.Value);
        foreach (var later in _entries.Where(e => e.Log.Contains(entry)))
        {
            later.Writes |= write;
            later.Write?.Past |= write;
        }
    }

    private void Install(Member member, LogCursor anchor, Tree<StoredItem> items, Merge? merge)
    {
        var state = StateOf(items);
        var remote = _entries.FindLast(e => e.Cursor == anchor && e.State.Count == state.Count && !e.State.Except(state).Any())
            ?? throw new InvalidOperationException($"n{member.Node} installs a state that no member had at {anchor}.");
        world.Log($"n{member.Node} installs {anchor} over {member.Head.Cursor}");
        if (member.Head == _root)
            _horizon = Math.Max(_horizon, anchor.Index.Value);
        if (merge is not null)
        {
            CheckMerge(member, remote, merge);
            member.Merge = merge;
            member.RolledBack = member.Known;
        }

        // A new snapshot cancels the saving of an earlier one.
        member.Flushes.RemoveAll(f => f.At >= world.Now - FlushTime);
        member.Head = remote;
        member.Known |= remote.Writes;
    }

    private void CheckMerge(Member member, Entry remote, Merge merge)
    {
        var fork = member.Head.Log.Intersect(remote.Log).First();
        var losing = member.Head.Log.TakeWhile(e => e != fork).ToList();
        var isFirst = member.Merge is not { IsFinished: false }
            && !losing.Concat(remote.Log.TakeWhile(e => e != fork)).Any(static e => e.IsOfMerge);
        var known = member.Known | remote.Writes;
        var (report, replay) = (merge.Report, merge.Replay);
        world.Log($"n{member.Node} merges from {fork.Cursor}: first {isFirst}, base {report.HasAllChanges}, ordered {report.IsWriteOrderKnown}");

        // A limit applies only if the member reports it, and a join, a restart or a short log explains it. Even a short log retains the
        // state at the fork point, which suffices for a first merge.
        var isBeforeHorizon = fork.Cursor.Index.Value < _horizon;
        var isExplained = isBeforeHorizon || (plan.OutgrowsTheLog && !isFirst);
        var isMissingState = !report.HasAllChanges && isExplained;
        var isMissingLog = !report.IsWriteOrderKnown && !replay.HasBothLogs && !isFirst && isExplained;
        if (isBeforeHorizon && !replay.HasBothLogs)
            _horizon = Math.Max(_horizon, remote.Cursor.Index.Value);
        CountOnce(FaultKind.MergeWithoutBase, isMissingState);
        CountOnce(FaultKind.MergeWithoutLog, isMissingLog);

        var start = isMissingState ? member.Head.Log.First(e => e.Cursor.Index.Value <= replay.BaseIndex) : fork;
        var local = member.Merge is KeyedMerge { IsFinished: false } unfinished ? StateOf(unfinished.GetPreview(0).Items) : member.Head.State;
        var result = merge is KeyedMerge keyed ? StateOf(keyed.GetPreview(0).Items) : local;
        var conflicts = 0;
        foreach (var key in _model.Keys)
        {
            var (mine, value) = (local.GetValueOrDefault(key), result.GetValueOrDefault(key));
            List<ulong> history = [mine, .. losing.TakeWhile(e => e != start).Append(start).Select(e => e[key])];
            var isOnBothSides = HasChanged(key, member.Head, member.Known) && HasChanged(key, remote, remote.Writes);

            // The member cannot merge what precedes its first state, or record a lost conflict. The other members of its side still must.
            if (isMissingState && (HasChanged(key, start, start.Writes) || value != mine))
                Forget(member, member.Known & _model.MaskOf(key) & ~remote.Writes);
            if (merge is not KeyedMerge)
                continue;
            if (isMissingLog && isOnBothSides && IsChoiceByValue(history, remote[key], value, replay))
            {
                CountOnce(FaultKind.MergeOutOfOrder, !isMissingState && !_model.Allowed(key, known).Contains(value));
                member.Known |= _model.AddChoice(key, value);
            }

            _model.OnResolved(key, known, value);
            var expected = CausalModel.ThreeWay(start[key], history, remote[key]);
            var isInGap = replay.ContiguousAfterIndex > start.Cursor.Index.Value && value == CausalModel.ThreeWay(start[key], [mine], remote[key]);
            if (isFirst && report.IsWriteOrderKnown && value != expected && !isInGap)
                world.Fail("three-way", $"n{member.Node} merges {key} to {value} instead of {expected}");
            conflicts += mine != start[key] && mine != value ? 1 : 0;
        }

        if (isFirst && report.Conflicts.Count != conflicts)
            world.Fail("told", $"n{member.Node} reports {report.Conflicts.Count} conflicts instead of {conflicts}");

        bool HasChanged(ulong key, Entry head, BigInteger writes) =>
            !(writes & ~fork.Writes & _model.MaskOf(key)).IsZero || head.Log.TakeWhile(e => e != fork).Any(e => e[key] != fork[key]);
    }

    /// <summary>
    /// Whether the values alone justify a result. The local value replaces only a removal or an earlier local value. It must replace an
    /// earlier local value that only one write can have produced, unless the local log has a gap.
    /// </summary>
    private bool IsChoiceByValue(List<ulong> local, ulong remote, ulong result, MergeReplay replay)
    {
        if (result != remote)
            return result == local[0] && (remote == CausalModel.Absent || local.Contains(remote));
        var isUnique = remote != CausalModel.Absent && plan.Subject is not SetSubject;
        return result == local[0] || !isUnique || !local.Contains(remote) || replay.ContiguousAfterIndex > replay.BaseIndex;
    }

    private void Forget(Member member, BigInteger writes)
    {
        _durable &= ~writes;
        member.Known &= ~writes;
    }

    // The totals of a sweep are thus numbers of seeds.
    private void CountOnce(FaultKind kind, bool hasOccurred)
    {
        if (hasOccurred && world.Faults[kind] == 0)
            world.Faults.Count(kind);
    }

    private sealed record Call(ulong Key, ulong Value, byte[] Command, int EntriesBefore);

    /// <summary>A committed entry, with the state after it.</summary>
    private sealed class Entry(Entry? parent, LogCursor cursor, byte[] command, Dictionary<ulong, ulong> state)
    {
        public LogCursor Cursor => cursor;

        public byte[] Command => command;

        public Dictionary<ulong, ulong> State => state;

        public List<Entry> Children { get; } = [];

        public bool IsOfMerge { get; init; }

        public CausalWrite? Write { get; set; }

        /// <summary>The writes that the log up to here contains, or has received in a merge.</summary>
        public BigInteger Writes { get; set; }

        /// <summary>This entry and its predecessors, the latest first.</summary>
        public IEnumerable<Entry> Log
        {
            get
            {
                for (var entry = this; entry is not null; entry = entry.Parent)
                    yield return entry;
            }
        }

        private Entry? Parent => parent;

        public ulong this[ulong key] => state.GetValueOrDefault(key);
    }

    /// <summary>One process of a node.</summary>
    private sealed class Member(ModelOracle oracle, int node, PeerId id) : IHistoryObserver
    {
        public int Node => node;

        public PeerId Id => id;

        public Entry Head { get; set; } = oracle._root;

        /// <summary>The writes that the process has applied, including those that were rolled back.</summary>
        public BigInteger Known { get; set; }

        public Merge? Merge { get; set; }

        public Call? OpenCall { get; set; }

        /// <summary>The writes that the process knew when its last merge started.</summary>
        public BigInteger RolledBack { get; set; }

        /// <summary>What the process has handed to its disk, and when. During a merge, the disk keeps the old log instead.</summary>
        public List<(TimeSpan At, BigInteger Writes)> Flushes { get; } = [];

        public void OnApplied(LogCursor entry, byte[] command, MergeMarker? marker, CollectionCore core) =>
            oracle.Apply(this, entry, command, marker, core);

        public void OnInstalled(LogCursor lastIncluded, Tree<StoredItem> items, Merge? merge) => oracle.Install(this, lastIncluded, items, merge);
    }
}
