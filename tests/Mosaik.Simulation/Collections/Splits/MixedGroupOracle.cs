using Mosaik.Simulation.Collections.Kinds;

namespace Mosaik.Simulation.Collections.Splits;

/// <summary>
/// Checks the best-effort merge of a group with Rust members, in which each key has one writer (docs/reference/with-rust.md#network-partitions).
/// </summary>
/// <remarks>
/// The guarantee is that a key ends with a value that it had shortly before the partition or later. To detect regressions, the oracle also
/// demands the last value in the schedules where the estimates are good enough for that.
/// </remarks>
internal sealed class MixedGroupOracle(NodeWorld world, SplitsPlan plan) : ISplitsOracle
{
    private readonly SortedDictionary<ulong, KeyRecord> _keys = [];
    private bool _hasFetchedFromRust;
    private bool _hasRustFetched;
    private bool _hasRustFetchedFirst;

    /// <summary>Whether a Rust member was the leader when the partition started.</summary>
    public bool WasLedByRust { get; set; }

    /// <summary>A member that reconnects late and has no versions can restore a key that was removed in between.</summary>
    private bool MayRestoreRemoved => (WasLedByRust || (plan.Newcomer >= 0 && plan.OutgrowsTheLog)) && plan.Splits is [{ Late: >= 0 }];

    /// <summary>A Rust leader does not report which member is merging, so members of two losing sides may both append.</summary>
    private bool MayAppendTwice => _hasFetchedFromRust && plan.Splits[0].Sides.Distinct().Count() > 2;

    /// <summary>Records that a member has fetched a snapshot after the partition started.</summary>
    public void OnFetched(int node, bool isLedByRust)
    {
        if (plan.Rust.Contains(node))
        {
            _hasRustFetched |= !isLedByRust;
        }
        else if (isLedByRust)
        {
            _hasRustFetchedFirst |= _hasRustFetched && !_hasFetchedFromRust;
            _hasFetchedFromRust = true;
        }
    }

    public Action<WriteOutcome> OnWriting(int node, ulong key, ulong seen, ulong value)
    {
        var startedAt = world.Now;
        _keys.TryAdd(key, new KeyRecord(node));
        return outcome =>
        {
            var wasInFlight = startedAt <= SplitsPlan.FirstSplit && world.Now >= SplitsPlan.FirstSplit - (2 * plan.MaxLatency);
            if (outcome.Revision is null || (plan.Subject is not VecSubject && (outcome.MayBeResent || wasInFlight)))
                _keys[key].OnOtherSide.Add(value);
            if (outcome.Revision is not null)
                _keys[key].Acknowledged.Add((value, world.Now));
        };
    }

    public void CheckFinal(List<KeyValuePair<ulong, ulong>> items)
    {
        var state = new Dictionary<ulong, ulong>();
        foreach (var (key, value) in items)
        {
            if (!state.TryAdd(key, value) && !MayAppendTwice)
                world.Fail("merged-once", $"element {key} appears twice in a mixed group");
            if (!_keys.ContainsKey(key))
                world.Fail("merged", $"no member has written {key}");
        }

        foreach (var (key, record) in _keys)
        {
            if (state.GetValueOrDefault(key) is var value && !Allowed(record).Contains(value))
                world.Fail("merged", $"a mixed group has {key}={value}, but its only writer wrote {record.Acknowledged[^1].Value} (0 is absent)");
        }
    }

    private IEnumerable<ulong> Allowed(KeyRecord record)
    {
        var writes = record.Acknowledged;
        var isRemoved = writes[^1].Value == CausalModel.Absent;
        var keptUntil = !plan.Rust.Contains(record.Writer) && IsEstimateSufficient(isRemoved) ? world.Now
            : record.Writer == plan.Newcomer || plan.Rust.Contains(plan.Newcomer) ? TimeSpan.Zero
            : SplitsPlan.FirstSplit - TimeSpan.FromSeconds(1);
        var healedAt = SplitsPlan.FirstSplit + plan.Splits[0].Duration + SplitsPlan.BusyTime;
        var restored = writes.Where(w => isRemoved && MayRestoreRemoved && w.At > SplitsPlan.FirstSplit && w.At < healedAt);
        return writes.Skip(writes.FindLastIndex(w => w.At <= keptUntil)).Concat(restored).Select(static w => w.Value).Concat(record.OnOtherSide);
    }

    /// <summary>
    /// Under a Rust leader, .NET members know the fork point exactly if their side had no Rust member and served none. They know it roughly if
    /// they lost all peers at once, which is not enough for a key that is changed back. Values alone cannot order the changes of a set element.
    /// </summary>
    private bool IsEstimateSufficient(bool isRemoved) =>
        _hasFetchedFromRust
            ? (plan.HasRustSide && !_hasRustFetchedFirst) || (plan is { Splits: [{ Late: < 0 }], Newcomer: < 0, Subject: not SetSubject } && !isRemoved)
            : !(WasLedByRust && plan is { Splits: [{ Late: >= 0 }], Subject: SetSubject });

    private sealed record KeyRecord(int Writer)
    {
        public List<(ulong Value, TimeSpan At)> Acknowledged { get; } = [(CausalModel.Absent, TimeSpan.Zero)];

        /// <summary>Values that another side may have committed, where they conflict with the writer's later values.</summary>
        public List<ulong> OnOtherSide { get; } = [];
    }
}
