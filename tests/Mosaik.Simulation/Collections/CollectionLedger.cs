using Mosaik.Collections;
using Mosaik.Simulation.Collections.Kinds;

namespace Mosaik.Simulation.Collections;

/// <summary>
/// Records all writes with their outcomes, and all states that members expose. Within a single history, each revision must have one state,
/// which must equal the previous state plus the writes in between.
/// </summary>
/// <remarks>
/// This checks linearizability: a write takes effect exactly at its revision, and revisions respect real-time order. A group without a
/// quorum requirement has a single history only while there are no faults.
/// </remarks>
internal sealed class CollectionLedger(CollectionsWorld world)
{
    private readonly List<Write> _writes = [];
    private readonly SortedDictionary<ulong, Observation> _observations = [];
    private long _clock;

    /// <summary>Writes that were acknowledged.</summary>
    public int Acknowledged { get; private set; }

    /// <summary>Writes whose effect was checked.</summary>
    public int CheckedWrites { get; private set; }

    /// <summary>Whether the members' histories cannot diverge.</summary>
    public bool HasOneHistory { get; private set; } = world.Plan.IsMajority;

    /// <summary>Starts checking, once all members have converged and no further partition will occur.</summary>
    public void BeginHistory(CollectionNode any)
    {
        if (HasOneHistory)
            return;
        HasOneHistory = true;
        _writes.Clear();
        Observe(any);
    }

    /// <summary>Records that a write is about to be submitted.</summary>
    public void Begin(Write write)
    {
        write.BeganAt = ++_clock;
        _writes.Add(write);
    }

    /// <summary>A write was acknowledged.</summary>
    public void Done(Write write, Revision revision, CollectionNode node, CollectionReader handle)
    {
        if (!node.IsRunning)
            return; // a stopping node may commit alone if it needs no quorum, so its acknowledgements are ignored
        (write.Revision, write.EndedAt) = (revision.Value, ++_clock);
        Acknowledged++;
        world.Record(node.Index, "wrote", (long)revision.Value);
        if (HasOneHistory && handle.Revision < revision)
            world.Fail("own-write", $"{node} does not show its {write}");
        Observe(node);
    }

    /// <summary>Records and checks a member's current state.</summary>
    public void Observe(CollectionNode node)
    {
        if (!HasOneHistory || !node.IsRunning || node.Handle is not { } handle || handle.State is not { Revision: > 0 } state || state == node.LastSeen)
            return;
        if (node.LastSeen is { } last && state.Revision <= last.Revision)
            world.Fail("commits-stay", $"{node} showed revision {last.Revision} before");
        node.LastSeen = state;
        if (!_observations.TryGetValue(state.Revision, out var first))
            _observations.Add(state.Revision, new Observation(node.ToString(), state, world.Plan.Subject.Capture(handle)));
        else if (!first.IsSame(state))
            world.Fail("one-state", $"{node} and {first.Member} differ: {world.Plan.Subject.Capture(handle)()} and {first.Content()}");
    }

    /// <summary>Checks that the writes explain every observed state.</summary>
    public void Check()
    {
        Write[] placed = [.. _writes.Where(static w => w.Revision is not null).OrderBy(static w => w.Revision)];
        CheckOrder(placed);
        var (revision, content) = (0UL, new Content());
        if (!world.Plan.IsMajority)
            (revision, content) = (_observations.First().Key, _observations.First().Value.Content());
        var open = _writes.Where(static w => w.Revision is null && !w.IsRefused).ToList();
        foreach ((var next, var observation) in _observations)
        {
            if (next <= revision)
                continue;
            var seen = observation.Content();
            Write[] between = [.. placed.SkipWhile(w => w.Revision <= revision).TakeWhile(w => w.Revision <= next)];
            if (!IsExplained(content, between, revision, next, seen, open))
            {
                world.Fail(
                    "state-is-log", $"{observation.Member} shows {seen} at revision {next}. It was {content} at {revision}, and "
                    + (between.Length == 0 ? "nothing" : string.Join(", ", between.AsEnumerable())) + " was written");
            }

            (revision, content) = (next, seen);
        }
    }

    /// <summary>A write that started after another had completed must have a higher revision.</summary>
    private void CheckOrder(Write[] placed)
    {
        Write? earliest = null;
        for (var i = placed.Length - 1; i >= 0; i--)
        {
            var write = placed[i];
            if (earliest?.Revision == write.Revision)
                world.Fail("linearizable", $"two writes have one revision: {write}, {earliest}");
            if (earliest is not null && earliest.EndedAt < write.BeganAt)
                world.Fail("linearizable", $"{earliest} had ended when {write} was made, and stands behind it");
            if (earliest is null || write.EndedAt < earliest.EndedAt)
                earliest = write;
        }
    }

    /// <summary>
    /// Whether the writes turn <paramref name="before"/> into <paramref name="after"/>. A log index without a known write may hold a write
    /// whose outcome is unknown. With several such indexes and several such writes, any result is accepted.
    /// </summary>
    private bool IsExplained(Content before, Write[] writes, ulong from, ulong to, Content after, List<Write> open)
    {
        if (Replay(before, writes).IsEqual(after))
        {
            CheckedWrites += writes.Length;
            return true;
        }

        ulong[] gaps = [.. Gaps(writes, from, to)];
        foreach (var gap in gaps)
        {
            // A write that began after a later revision was acknowledged cannot fill this gap, and may be needed to explain its own revision.
            var latestStart = _writes.Where(w => w.Revision > gap).Select(static w => w.EndedAt).DefaultIfEmpty(long.MaxValue).Min();
            foreach (var candidate in open.Where(w => w.BeganAt < latestStart))
            {
                candidate.Revision = gap;
                if (Replay(before, [.. writes.Append(candidate).OrderBy(static w => w.Revision)]).IsEqual(after))
                {
                    open.Remove(candidate);
                    CheckedWrites += writes.Length;
                    return true;
                }

                candidate.Revision = null;
            }
        }

        return gaps.Length > 1 && open.Count > 1;
    }

    private static IEnumerable<ulong> Gaps(Write[] writes, ulong from, ulong to)
    {
        var next = 0;
        for (var index = from + 1; index <= to; index++)
        {
            if (next < writes.Length && writes[next].Revision == index)
                next++;
            else
                yield return index;
        }
    }

    private static Content Replay(Content before, Write[] writes)
    {
        var content = new Content(before.Items);
        foreach (var write in writes)
            write.Apply(content);
        return content;
    }
}
