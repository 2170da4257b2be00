using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Driver;

/// <summary>
/// The memory budgets for a node's groups, excluding the state of their state machines (docs/protocol/groups.md#memory). A log tail is the
/// most recent part of the log, which a group retains in memory. Thread-safe.
/// </summary>
internal sealed class GroupMemory
{
    /// <summary>
    /// A group gets a share of <see cref="TailLimit"/> only once its tail has reached this size. Otherwise many small groups would reduce a
    /// large group's share.
    /// </summary>
    private const long SmallTailBytes = 128 * 1024;

    private const long MinShareBytes = 2 * SmallTailBytes;

    private readonly Lock _lock = new();
    private readonly List<GroupLoop> _loopsSharingLimit = [];
    private long _tailLimit, _tailLimitPerGroup, _tailBytes;

    public GroupMemory() => TailLimit = HeapLimit / 16;

    /// <summary>The maximum size of the process's heap. Only tests change it.</summary>
    public long HeapLimit { get; set; } = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <summary>The maximum size of the log entries that a member buffers while it catches up.</summary>
    public long MaxCatchUpBufferBytes => HeapLimit / 16;

    /// <summary>The maximum size of the log entries that a leader retains for members that are catching up.</summary>
    public long MaxRetainedLogBytes => HeapLimit / 8;

    /// <summary>The maximum size of a collection together with the replaced items that an unused snapshot may keep alive.</summary>
    public long MaxBytesWithSnapshot => HeapLimit / 4 * 3;

    /// <summary>The maximum size of a snapshot's copy in memory. The disk, the backup and each lagging member have their own copy.</summary>
    public long MaxSnapshotCopyBytes => HeapLimit / 32;

    /// <summary>
    /// The size of the largest typed state whose JSON can now be decoded beside the state, to verify or hash it. The buffers and the copy
    /// need up to ten times that size.
    /// </summary>
    public int MaxDecodedJsonBytes =>
        (int)Math.Min(Array.MaxLength, Math.Max(HeapLimit / 64, ((HeapLimit / 4 * 3) - GC.GetTotalMemory(forceFullCollection: false)) / 10));

    /// <summary>The maximum size of the log entries that are appended while a snapshot is being saved.</summary>
    public long MaxLogBytesDuringSnapshot => HeapLimit / 12;

    /// <summary>
    /// The total size of the log tails that share <see cref="TailLimit"/>, including memory that a state machine also references. Groups with
    /// <c>Safety.Available</c> are exempt, because they need their entries to merge writes after a network partition.
    /// </summary>
    public long TailBytes => Volatile.Read(ref _tailBytes);

    /// <summary>
    /// The limit for <see cref="TailBytes"/>, divided equally among the groups. Each group applies a new limit in its next loop iteration.
    /// </summary>
    public long TailLimit
    {
        get => Volatile.Read(ref _tailLimit);
        set => UpdateShares(() => _tailLimit = value);
    }

    /// <summary>
    /// Returns whether the heap is too full to keep the current state while receiving a snapshot that will replace it.
    /// <paramref name="bytes"/> is the amount of snapshot data received so far.
    /// </summary>
    public bool IsTooFullForSnapshot(long bytes)
    {
        var isLargeSnapshot = bytes > HeapLimit / 128;
        var twoThirdsOfHeap = HeapLimit / 3 * 2;
        return isLargeSnapshot && GC.GetTotalMemory(forceFullCollection: false) > twoThirdsOfHeap;
    }

    private void UpdateShares(Action change)
    {
        GroupLoop[] loopsToWake;
        lock (_lock)
        {
            change();
            var share = Math.Max(MinShareBytes, _tailLimit / Math.Max(1, _loopsSharingLimit.Count));
            var previousShare = Interlocked.Exchange(ref _tailLimitPerGroup, share);
            var mayNeedTrimming = share < previousShare && share < TailBytes;
            loopsToWake = mayNeedTrimming ? [.. _loopsSharingLimit] : [];
        }

        foreach (var loop in loopsToWake)
            loop.Wake();
    }

    /// <summary>One group's share of <see cref="TailLimit"/>. Used only on that group's event loop.</summary>
    internal sealed class TailShare(GroupMemory memory, GroupLoop loop)
    {
        private long _bytes;
        private bool _hasShare;

        /// <summary>Trims the log tail to the group's share, and records the resulting size.</summary>
        public void Enforce(RaftCore core)
        {
            var bytes = core.LimitRetainedEntries(Volatile.Read(ref memory._tailLimitPerGroup));
            if (bytes == _bytes || (!_hasShare && bytes < SmallTailBytes))
                return;
            Interlocked.Add(ref memory._tailBytes, bytes - _bytes);
            if (!_hasShare)
                memory.UpdateShares(() => memory._loopsSharingLimit.Add(loop));
            _bytes = bytes;
            _hasShare = true;
        }

        public void Release()
        {
            Interlocked.Add(ref memory._tailBytes, -_bytes);
            memory.UpdateShares(() => memory._loopsSharingLimit.Remove(loop));
        }
    }
}
