namespace Mosaik.Groups.Driver.Calls;

/// <summary>
/// A ring buffer with the replies to a collection's last <see cref="Capacity"/> log entries. A reply is one bit: whether the write took
/// effect. After a leader change, a node may apply a log entry before it recognizes the entry as its own pending write. The node then looks
/// up the reply here.
/// </summary>
/// <remarks>Valid only for groups that never roll back committed entries, so that a log index always refers to the same command.</remarks>
internal sealed class RecentReplies
{
    public const int Capacity = 16_384;

    // The lowest bit of a slot is the reply. The upper bits are a generation number (index / Capacity + 1), which distinguishes the indexes
    // that map to the same slot.
    private readonly uint[] _slots = new uint[Capacity];

    public void Add(ulong firstIndex, ReadOnlySpan<bool> replies)
    {
        foreach (var reply in replies)
        {
            _slots[firstIndex % Capacity] = GetGenerationBits(firstIndex) | (reply ? 1u : 0u);
            firstIndex++;
        }
    }

    /// <summary>Returns the reply at an index, or null if this node has not applied that command recently.</summary>
    public bool? Find(ulong index) => _slots[index % Capacity] is var slot && (slot & ~1u) == GetGenerationBits(index) ? (slot & 1) == 1 : null;

    private static uint GetGenerationBits(ulong index) => unchecked((uint)((index / Capacity) + 1) << 1);
}
