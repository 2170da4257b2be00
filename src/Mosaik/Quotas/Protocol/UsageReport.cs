using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Quotas.Protocol;

/// <summary>
/// A node's quota usage (docs/protocol/groups.md#quotas). The node announces the report by gossip whenever it changes significantly, so that
/// other nodes can reject writes that would not fit on this node.
/// </summary>
/// <param name="Memory">The memory usage and limit. The limit already reflects any reduction due to <paramref name="UntrackedHeapBytes"/>.</param>
/// <param name="Disk">The disk usage and limit. The usage is the peak space needed during a log compaction.</param>
/// <param name="UntrackedHeapBytes">
/// The size of live heap objects that the quota does not track, if those objects have reduced the memory limit; otherwise 0.
/// </param>
/// <param name="Groups">The largest groups, in descending order of size.</param>
internal sealed record UsageReport(Usage Memory, Usage Disk, long UntrackedHeapBytes, IReadOnlyList<GroupSize> Groups)
{
    public const int MaxAnnouncedGroups = 16; // in a gossiped report
    public const int MaxGroups = 1024; // in a report for monitoring

    /// <summary>The advice for an operator when the disk quota is exhausted.</summary>
    public const string DiskFix = "Remove data, or enlarge the volume and any Mosaik:DiskQuota. "
        + "The files may be much smaller than this usage, which reserves up to five times the data for log compaction.";

    /// <summary>The advice for an operator when the memory quota is exhausted.</summary>
    public string MemoryFix => UntrackedHeapBytes == 0
        ? "Remove data, or raise the memory limit of the process or Mosaik:MemoryQuota."
        : $"The application's own allocations, including any old versions of collections that are still referenced, use {Usage.FormatBytes(UntrackedHeapBytes)} "
            + "of the heap and have reduced the quota. Release them, or raise the memory limit of the process.";

    /// <summary>Returns null if the bytes are malformed. Trailing bytes are reserved for later releases.</summary>
    public static UsageReport? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes);
        var memory = new Usage(ReadSize(ref reader), ReadSize(ref reader));
        var disk = new Usage(ReadSize(ref reader), ReadSize(ref reader));
        var untrackedHeapBytes = ReadSize(ref reader);
        var groupCount = Math.Min(ReadSize(ref reader), MaxGroups);
        List<GroupSize> groups = [];
        while (groups.Count < groupCount && reader.IsValid())
            groups.Add(new(reader.ReadUInt64(), ReadSize(ref reader), ReadSize(ref reader)));
        return reader.IsValid() ? new UsageReport(memory, disk, untrackedHeapBytes, groups) : null;
    }

    public byte[] Encode()
    {
        using var writer = new PostcardWriter(stackalloc byte[512]);
        foreach (var number in (ReadOnlySpan<long>)[Memory.UsedBytes, Memory.Limit, Disk.UsedBytes, Disk.Limit, UntrackedHeapBytes, Groups.Count])
            writer.WriteUInt64((ulong)number);
        foreach (var (key, memory, snapshotBytes) in Groups)
        {
            writer.WriteUInt64(key);
            writer.WriteUInt64((ulong)memory);
            writer.WriteUInt64((ulong)snapshotBytes);
        }

        return writer.Written.ToArray();
    }

    /// <summary>
    /// Returns the size of a group. For a group that is not listed, returns null if the list may be truncated, or a zero size if the list
    /// is complete.
    /// </summary>
    public GroupSize? FindGroup(ulong key)
    {
        foreach (var group in Groups)
        {
            if (group.Key == key)
                return group;
        }

        return Groups.Count < MaxAnnouncedGroups ? new GroupSize(key, 0, 0) : null;
    }

    /// <summary>
    /// Returns whether this report differs enough from the last announced report to be announced. If no report has been announced yet, this
    /// report is compared with zero usage.
    /// </summary>
    public bool DiffersSignificantlyFrom(UsageReport? lastAnnouncedReport)
    {
        var previous = lastAnnouncedReport ?? new(Memory with { UsedBytes = 0 }, Disk with { UsedBytes = 0 }, UntrackedHeapBytes: 0, Groups: []);
        return Memory.DiffersSignificantlyFrom(previous.Memory) || Disk.DiffersSignificantlyFrom(previous.Disk)
            || Groups.Any(group => HasResized(group, previous))
            || previous.Groups.Any(group => HasResized(group, this));
    }

    private bool HasResized(GroupSize group, UsageReport other)
    {
        // A group that is missing from a truncated list is at most as large as the last listed group.
        var otherSize = other.FindGroup(group.Key) ?? other.Groups[^1];

        // A change of 1/16 is significant, unless it is below both 16 MiB and 1/64 of the memory limit.
        var threshold = Math.Max(group.Memory / 16, Math.Min(16 << 20, Memory.Limit / 64));

        // Nodes that write subtract a group's growth since the last report from this node's free space. If that estimate reached zero, they
        // would stop writing, and nothing would trigger another report. AnnounceThreshold prevents this: it shrinks with the free space.
        threshold = Math.Min(threshold, Memory.AnnounceThreshold);

        // The same applies to the disk of a persisted group, where each byte of state needs up to DiskAmplification bytes.
        if (group.SnapshotBytes > 0)
            threshold = Math.Min(threshold, Disk.AnnounceThreshold / QuotaRules.DiskAmplification);
        return Math.Abs(group.Memory - otherSize.Memory) > threshold;
    }

    private static long ReadSize(ref PostcardReader reader) => (long)Math.Min(reader.ReadUInt64(), Usage.Unlimited);
}

/// <summary>The size of one group's state on a node.</summary>
/// <param name="Key">The first eight bytes of the group's id.</param>
/// <param name="Memory">The size of the state on the heap, in bytes.</param>
/// <param name="SnapshotBytes">An upper bound on the snapshot size, or 0 if the group is not persisted.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct GroupSize(ulong Key, long Memory, long SnapshotBytes)
{
    public static ulong GetKey(GroupId id) => BinaryPrimitives.ReadUInt64LittleEndian(id.AsSpan());
}
