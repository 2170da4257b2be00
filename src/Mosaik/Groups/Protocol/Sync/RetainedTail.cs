using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// Decides how much of the committed log is kept: a tail of fixed size for members that were away briefly and, on the leader, the
/// entries before that tail which a member needs to finish its catch-up (docs/protocol/groups.md#retention-during-a-catch-up).
/// </summary>
/// <param name="host">The group.</param>
/// <param name="maxEntries">The maximum number of entries in the fixed tail.</param>
/// <param name="maxBytes">The maximum size of the fixed tail in bytes.</param>
/// <param name="catchUpBytes">The bytes kept before the tail for a member that has not received any part of a snapshot.</param>
internal sealed class RetainedTail(ISyncHost host, int maxEntries, long maxBytes, long catchUpBytes)
{
    private const int EntryOverhead = 32;

    /// <summary>A member that receives a snapshot at half the rate of the writes, or faster, never exceeds its allowance.</summary>
    private const int BytesPerSnapshotByte = 2;

    /// <summary>Bounds the allowance whatever a member reports.</summary>
    private const ulong MaxSnapshotBytes = 4UL << 30;

    private static readonly TimeSpan HoldTime = TimeSpan.FromSeconds(60);

    // At most one for each member that has answered within HoldTime.
    private readonly Dictionary<PeerId, Hold> _holds = [];

    // The entries from _firstHeld up to before _first are held; those from _first to _last are the fixed tail.
    private ulong _firstHeld = 1;
    private ulong _first = 1;
    private ulong _last;
    private long _heldBytes;
    private long _bytes;

    /// <summary>The size of the fixed tail.</summary>
    public long Bytes => _bytes;

    /// <summary>The size that the node's memory allows for the fixed tail.</summary>
    public long Limit { get; set; } = long.MaxValue;

    /// <summary>The last entry that is not kept.</summary>
    public LogIndex SafeToPrune => new(_firstHeld - 1);

    /// <summary>Adds the committed entries, and releases those that are no longer needed.</summary>
    public void Advance(LogIndex committed)
    {
        var pruned = host.Log.Available.Start.Value;
        if (_firstHeld <= pruned || committed.Value < _last)
        {
            // A snapshot was installed, and the log now starts after it.
            (_firstHeld, _first, _last, _heldBytes, _bytes) = (pruned + 1, pruned + 1, pruned, 0, 0);
        }

        while (_last < committed.Value)
            _bytes += SizeOf(++_last);
        while (_first <= _last && (_last - _first >= (ulong)maxEntries || _bytes > Math.Min(maxBytes, Limit)))
        {
            var size = SizeOf(_first++);
            (_bytes, _heldBytes) = (_bytes - size, _heldBytes + size);
        }

        ExpireHolds();
        if (_holds.Count == 0)
            (_firstHeld, _heldBytes) = (_first, 0);
        while (CanRelease())
            _heldBytes -= SizeOf(_firstHeld++);
    }

    /// <summary>Records a member's response on the leader. Returns whether held entries can be released now.</summary>
    /// <param name="member">The member.</param>
    /// <param name="last">The last entry that it has.</param>
    /// <param name="snapshotBytes">The bytes of a snapshot that it has received; null if it is not catching up.</param>
    public bool OnResponse(PeerId member, LogIndex last, ulong? snapshotBytes)
    {
        if (!_holds.TryGetValue(member, out var hold))
        {
            if (snapshotBytes is null)
                return false;
            _holds.Add(member, hold = new Hold());
        }

        // A member from the other side of a partition may report an index that this log reaches only later.
        if (last != hold.Reported)
            (hold.Reported, hold.After) = (last, Math.Min(last.Value, _last));
        hold.SnapshotBytes = Math.Max(hold.SnapshotBytes, (long)Math.Min(snapshotBytes ?? 0, MaxSnapshotBytes));

        // The hold outlasts the catch-up, because the member may fall behind again while it saves the snapshot.
        if (snapshotBytes is not null || hold.After + 1 < _first)
            hold.Until = host.Now + HoldTime;
        return CanRelease();
    }

    private void ExpireHolds()
    {
        foreach (var (member, hold) in _holds)
        {
            if (!host.IsLeader || hold.Until <= host.Now)
                _holds.Remove(member);
        }
    }

    private bool CanRelease()
    {
        if (_firstHeld == _first)
            return false;
        if (_heldBytes > host.Settings.HeapHoldBytes)
            return true;
        foreach (var hold in _holds.Values)
        {
            if (hold.After < _firstHeld && _heldBytes - (BytesPerSnapshotByte * hold.SnapshotBytes) <= catchUpBytes)
                return false;
        }

        return true;
    }

    private long SizeOf(ulong index) =>
        host.Log.TryGet(new LogIndex(index), out var entry) ? entry.Bytes.Length + EntryOverhead : 0;

    /// <summary>The claim of one member on the entries after an index.</summary>
    private sealed class Hold
    {
        public LogIndex Reported { get; set; }

        public ulong After { get; set; }

        public long SnapshotBytes { get; set; }

        public TimeSpan Until { get; set; }
    }
}
