using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// Decides which committed entries log compaction must keep (docs/protocol/groups.md#retention-during-a-catch-up). Every member keeps a
/// fixed-size tail for peers that were briefly disconnected. The leader also keeps a <i>hold</i> for each member that is catching up: older
/// entries that the member still lacks are retained, as long as their size stays within the member's allowance. During a snapshot transfer,
/// the member asks every possible successor of the leader for a hold too.
/// </summary>
/// <param name="host">The group.</param>
/// <param name="maxEntries">The maximum number of entries in the fixed tail.</param>
/// <param name="maxBytes">The maximum size of the fixed tail in bytes.</param>
/// <param name="catchUpBytes">
/// The base allowance, in bytes, for entries held for one member. The allowance grows as the member receives a snapshot.
/// </param>
internal sealed class RetainedTail(ISyncHost host, int maxEntries, long maxBytes, long catchUpBytes)
{
    private const int EntryOverhead = 32;

    /// <summary>
    /// The extra allowance per snapshot byte received. It suffices if the snapshot is transferred at least half as fast as the log grows.
    /// </summary>
    private const int BytesPerSnapshotByte = 2;

    /// <summary>Caps the snapshot size that a member can report, and therefore its allowance.</summary>
    private const ulong MaxSnapshotBytes = 4UL << 30;

    private static readonly TimeSpan HoldTimeout = TimeSpan.FromSeconds(60);

    // At most one hold per member. A hold expires unless a response renews it within HoldTimeout.
    private readonly Dictionary<PeerId, Hold> _holds = [];

    // The indices in [_firstHeld, _tailStart) are held for catch-ups. The indices in [_tailStart, _tailEnd] are the fixed tail.
    private ulong _firstHeld = 1;
    private ulong _tailStart = 1;
    private ulong _tailEnd;
    private long _heldBytes;

    public long FixedTailBytes { get; private set; }

    /// <summary>The size of all entries that have ever joined the tail. It never decreases.</summary>
    public long CommittedBytes { get; private set; }

    /// <summary>An additional byte limit for the fixed tail, derived from the node's memory limit.</summary>
    public long MemoryLimitBytes { get; set; } = long.MaxValue;

    /// <summary>The highest index that may be compacted.</summary>
    public LogIndex MaxPrunableIndex => new(_firstHeld - 1);

    /// <summary>Accounts for newly committed entries, and releases the old entries that are no longer needed.</summary>
    public void Advance(LogIndex commitIndex)
    {
        var lastPrunedIndex = host.Log.Available.Start.Value; // the start of this range is exclusive
        if (_firstHeld <= lastPrunedIndex || commitIndex.Value < _tailEnd)
        {
            // A snapshot was installed, and the log now starts after it.
            _firstHeld = _tailStart = lastPrunedIndex + 1;
            _tailEnd = lastPrunedIndex;
            _heldBytes = FixedTailBytes = 0;
        }

        // Extend the tail to the commit index, and move what no longer fits into the held range.
        var earlierBytes = FixedTailBytes;
        while (_tailEnd < commitIndex.Value)
            FixedTailBytes += GetEntrySize(++_tailEnd);
        CommittedBytes += FixedTailBytes - earlierBytes;
        while (_tailStart <= _tailEnd && (_tailEnd - _tailStart >= (ulong)maxEntries || FixedTailBytes > Math.Min(maxBytes, MemoryLimitBytes)))
        {
            var size = GetEntrySize(_tailStart++);
            FixedTailBytes -= size;
            _heldBytes += size;
        }

        ExpireHolds();
        if (_holds.Count == 0)
            (_firstHeld, _heldBytes) = (_tailStart, 0);
        while (CanRelease())
            _heldBytes -= GetEntrySize(_firstHeld++);
    }

    /// <summary>
    /// Records a member's response on the leader, and returns whether held entries can be released now. <paramref name="snapshotBytes"/> is
    /// how much of a snapshot the member has received, or null if it is not catching up.
    /// </summary>
    public bool OnResponse(PeerId member, LogIndex lastIndex, ulong? snapshotBytes)
    {
        if (!_holds.TryGetValue(member, out var hold))
        {
            if (snapshotBytes is null)
                return false;
            _holds.Add(member, hold = new Hold());
        }

        // Cap the index, because a member from the other side of a partition may report an index beyond the end of the local log.
        // Do so only when the report changes. Otherwise the capped index would advance with the log, although the member has not.
        if (lastIndex != hold.ReportedIndex)
        {
            hold.ReportedIndex = lastIndex;
            hold.RetainAfterIndex = Math.Min(lastIndex.Value, _tailEnd);
        }

        hold.SnapshotBytes = Math.Max(hold.SnapshotBytes, (long)Math.Min(snapshotBytes ?? 0, MaxSnapshotBytes));

        // Keep the hold for a while after the catch-up, because the member may fall behind again while it saves the snapshot.
        if (snapshotBytes is not null || hold.RetainAfterIndex + 1 < _tailStart)
            hold.ExpiresAt = host.Now + HoldTimeout;
        return CanRelease();
    }

    /// <summary>Keeps a hold whether or not this node leads. The index zero withdraws the request.</summary>
    public void OnRetainRequest(PeerId member, LogIndex index, ulong snapshotBytes)
    {
        if (!index.IsZero)
            OnResponse(member, index, snapshotBytes);
        _holds.GetValueOrDefault(member)?.IsRequested = !index.IsZero;
    }

    private void ExpireHolds()
    {
        foreach (var (member, hold) in _holds)
        {
            if (!(host.IsLeader || hold.IsRequested) || hold.ExpiresAt <= host.Now)
                _holds.Remove(member);
        }
    }

    // Whether the oldest held entry can be released, because memory is short or no member within its allowance needs the entry.
    private bool CanRelease()
    {
        if (_firstHeld == _tailStart)
            return false;
        if (_heldBytes > host.Settings.Heap.MaxRetainedBytes)
            return true;
        foreach (var hold in _holds.Values)
        {
            // The member's allowance is catchUpBytes plus the extra for the snapshot bytes that it has received.
            var needsOldestEntry = hold.RetainAfterIndex < _firstHeld;
            if (needsOldestEntry && _heldBytes - (BytesPerSnapshotByte * hold.SnapshotBytes) <= catchUpBytes)
                return false;
        }

        return true;
    }

    private long GetEntrySize(ulong index) =>
        host.Log.TryGet(new LogIndex(index), out var entry) ? entry.Bytes.Length + EntryOverhead : 0;

    /// <summary>Prevents compaction of the entries that one member still needs.</summary>
    private sealed class Hold
    {
        public LogIndex ReportedIndex { get; set; }

        public ulong RetainAfterIndex { get; set; }

        public long SnapshotBytes { get; set; }

        public TimeSpan ExpiresAt { get; set; }

        public bool IsRequested { get; set; }
    }
}
