using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Driver;

/// <summary>The parts of the heap that a node's groups may use besides their states (docs/protocol/groups.md#memory). Any thread may use it.</summary>
internal sealed class GroupMemory
{
    /// <summary>A smaller tail is neither counted nor shortened, so that many small groups do not reduce the share of a large one.</summary>
    private const long SmallTailBytes = 128 * 1024;

    private readonly Lock _lock = new();
    private readonly List<GroupLoop> _loops = [];
    private long _tailLimit, _tailShare, _tailBytes;

    public GroupMemory() => TailLimit = HeapLimit / 16;

    /// <summary>The size that the process's heap can reach. Only tests change it.</summary>
    public long HeapLimit { get; set; } = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <summary>The limit of the entries that a member buffers during a catch-up.</summary>
    public long BufferBytes => HeapLimit / 16;

    /// <summary>The limit of the entries that a leader holds for members that catch up.</summary>
    public long HoldBytes => HeapLimit / 8;

    /// <summary>The limit of the entries that are appended while a snapshot is being saved.</summary>
    public long CheckpointBytes => HeapLimit / 12;

    /// <summary>The size of the retained log tails of the groups with a quorum, including the values that they share with their states.</summary>
    public long TailBytes => Volatile.Read(ref _tailBytes);

    /// <summary>The limit of <see cref="TailBytes"/>, which the groups divide equally. They apply a change in their next step.</summary>
    public long TailLimit
    {
        get => Volatile.Read(ref _tailLimit);
        set => Divide(() => _tailLimit = value);
    }

    /// <summary>Whether the heap is too full to keep a state beside the snapshot that replaces it, of which the given bytes have arrived.</summary>
    public bool LacksRoom(long bytes) => bytes > HeapLimit / 128 && GC.GetTotalMemory(forceFullCollection: false) > HeapLimit / 3 * 2;

    private void Divide(Action change)
    {
        GroupLoop[] affected;
        lock (_lock)
        {
            change();
            var share = Math.Max(2 * SmallTailBytes, _tailLimit / Math.Max(1, _loops.Count));
            affected = share < Math.Min(Interlocked.Exchange(ref _tailShare, share), TailBytes) ? [.. _loops] : [];
        }

        foreach (var loop in affected)
            loop.Wake();
    }

    /// <summary>One group's part of <see cref="TailLimit"/>. Only its loop uses it.</summary>
    internal sealed class TailShare(GroupMemory memory, GroupLoop loop)
    {
        private long _bytes;
        private bool _isCounted;

        /// <summary>Shortens the tail to its share, and records its size.</summary>
        public void Apply(RaftCore core)
        {
            var bytes = core.LimitTail(Volatile.Read(ref memory._tailShare));
            if (bytes == _bytes || (!_isCounted && bytes < SmallTailBytes))
                return;
            Interlocked.Add(ref memory._tailBytes, bytes - _bytes);
            if (!_isCounted)
                memory.Divide(() => memory._loops.Add(loop));
            (_bytes, _isCounted) = (bytes, true);
        }

        /// <summary>Returns the share when the group has stopped.</summary>
        public void Release()
        {
            Interlocked.Add(ref memory._tailBytes, -_bytes);
            memory.Divide(() => memory._loops.Remove(loop));
        }
    }
}
