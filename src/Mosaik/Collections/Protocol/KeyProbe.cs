using System.IO.Hashing;
using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// The search key with which a collection's B+tree finds an item. Keys are ordered by their rank (the XXH3 hash of their encoding) and then
/// by the encoding itself, so all members have the same order.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly ref struct KeyProbe(ReadOnlySpan<byte> key) : ITreeProbe<StoredItem>
{
    private readonly ReadOnlySpan<byte> _key = key;

    public ulong Rank { get; init; } = ComputeRank(key);

    public static ulong ComputeRank(ReadOnlySpan<byte> key) => XxHash3.HashToUInt64(key);

    public int CompareTo(StoredItem item) => _key.SequenceCompareTo(item.KeyBytes);
}
