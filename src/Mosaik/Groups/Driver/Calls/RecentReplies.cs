namespace Mosaik.Groups.Driver.Calls;

/// <summary>
/// The replies to the commands at the last <see cref="Capacity"/> log indexes of a collection. After a change of the leader, a node can
/// apply its own write before it finds that write in the log, and then looks up here whether the write took effect.
/// </summary>
/// <remarks>It is valid only in groups whose commits are final, where an index never gets another command.</remarks>
internal sealed class RecentReplies
{
    public const int Capacity = 16_384;

    // Each slot has the reply in its lowest bit, and above that the round of the ring in which it was written, counted from 1.
    private readonly uint[] _slots = new uint[Capacity];

    /// <summary>Records the replies to consecutive commands.</summary>
    public void Add(ulong firstIndex, ReadOnlySpan<bool> replies)
    {
        foreach (var reply in replies)
        {
            _slots[firstIndex % Capacity] = RoundOf(firstIndex) | (reply ? 1u : 0u);
            firstIndex++;
        }
    }

    /// <summary>Returns the reply at an index, or null if this node has not applied that command recently.</summary>
    public bool? Find(ulong index) => _slots[index % Capacity] is var slot && (slot & ~1u) == RoundOf(index) ? (slot & 1) == 1 : null;

    private static uint RoundOf(ulong index) => unchecked((uint)((index / Capacity) + 1) << 1);
}
