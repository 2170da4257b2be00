using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Quotas.Protocol;

/// <summary>A node's quota usage, as published in its peer entry and status report (docs/protocol/groups.md#quotas).</summary>
/// <param name="Memory">The memory usage and limit. The limit already reflects any reduction due to <paramref name="OtherHeap"/>.</param>
/// <param name="Disk">The disk usage and limit. The usage is the peak space needed during a log compaction.</param>
/// <param name="OtherHeap">
/// The size of live heap objects that the quota does not track, if those objects have reduced the memory limit; otherwise 0.
/// </param>
/// <param name="Groups">The largest groups, in descending order of size.</param>
internal sealed record UsageReport(Usage Memory, Usage Disk, long OtherHeap, IReadOnlyList<GroupSize> Groups)
{
    public const int AnnouncedGroups = 16, MaxGroups = 1024;

    public const string DiskFix = "Remove data, or enlarge the volume and any Mosaik:DiskQuota.";

    public string MemoryFix => OtherHeap == 0
        ? "Remove data, or raise the memory limit of the process or Mosaik:MemoryQuota."
        : $"The application's own allocations, including any old versions of collections that are still referenced, use {Usage.TextOf(OtherHeap)} "
            + "of the heap and have reduced the quota. Release them, or raise the memory limit of the process.";

    /// <summary>Returns null if the bytes are malformed. Trailing bytes are reserved for later releases.</summary>
    public static UsageReport? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes);
        Span<long> head = stackalloc long[6];
        foreach (ref var number in head)
        {
            if (!TryRead(ref reader, out number))
                return null;
        }

        List<GroupSize> groups = [];
        while (groups.Count < Math.Min(head[5], MaxGroups))
        {
            if (!reader.TryReadUInt64(out var key) || !TryRead(ref reader, out var memory) || !TryRead(ref reader, out var stored))
                return null;
            groups.Add(new(key, memory, stored));
        }

        return new(new(head[0], head[1]), new(head[2], head[3]), head[4], groups);
    }

    public byte[] Encode()
    {
        using var writer = new PostcardWriter(stackalloc byte[512]);
        foreach (var number in (ReadOnlySpan<long>)[Memory.Used, Memory.Limit, Disk.Used, Disk.Limit, OtherHeap, Groups.Count])
            writer.WriteUInt64((ulong)number);
        foreach (var (key, memory, stored) in Groups)
        {
            writer.WriteUInt64(key);
            writer.WriteUInt64((ulong)memory);
            writer.WriteUInt64((ulong)stored);
        }

        return writer.Written.ToArray();
    }

    /// <summary>
    /// Returns the size of a group. For a group that is not listed, returns null if the list may be truncated, or a zero size if the list
    /// is complete.
    /// </summary>
    public GroupSize? Find(ulong key)
    {
        foreach (var group in Groups)
        {
            if (group.Key == key)
                return group;
        }

        return Groups.Count < AnnouncedGroups ? new GroupSize(key, 0, 0) : null;
    }

    /// <summary>
    /// Returns whether this report differs enough from the last announced report to be announced. If no report has been announced yet, this
    /// report is compared with zero usage.
    /// </summary>
    public bool DiffersFrom(UsageReport? announced)
    {
        announced ??= new(Memory with { Used = 0 }, Disk with { Used = 0 }, 0, []);
        var step = Math.Min(16 << 20, Memory.Limit / 64);
        return Memory.DiffersFrom(announced.Memory) || Disk.DiffersFrom(announced.Disk) || HasResized(this, announced) || HasResized(announced, this);

        bool HasResized(UsageReport one, UsageReport other) => one.Groups.Any(group =>
            Math.Abs(group.Memory - (other.Find(group.Key) ?? other.Groups[^1]).Memory) > Math.Min(Math.Max(step, group.Memory / 16), MaxStepOf(group)));

        // Writers subtract a group's growth since the last report from this node's remaining capacity. Announce the growth before that
        // estimate reaches zero. Otherwise the writers would stop, and nothing would trigger another report.
        long MaxStepOf(GroupSize group) => Math.Min(Memory.Step, group.Stored > 0 ? Disk.Step / QuotaRules.DiskCopies : long.MaxValue);
    }

    private static bool TryRead(ref PostcardReader reader, out long bytes)
    {
        var isRead = reader.TryReadUInt64(out var number);
        bytes = (long)Math.Min(number, Usage.Unlimited);
        return isRead;
    }
}

/// <summary>The size of one group's state on a node.</summary>
/// <param name="Key">The first eight bytes of the group's id.</param>
/// <param name="Memory">The size of the state on the heap, in bytes.</param>
/// <param name="Stored">An upper bound on the snapshot size, or 0 if the group is not persisted.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct GroupSize(ulong Key, long Memory, long Stored)
{
    public static ulong KeyOf(GroupId id) => BinaryPrimitives.ReadUInt64LittleEndian(id.AsSpan());
}
