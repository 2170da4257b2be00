namespace Mosaik.Primitives;

/// <summary>
/// A process-wide cache of recently validated Ed25519 public keys. Messages mention the same few peers repeatedly, and each validation
/// costs a point decompression.
/// </summary>
/// <remarks>The cache is direct-mapped and lock-free. An attacker who forces collisions only causes keys to be validated again.</remarks>
internal static class ValidatedKeyCache
{
    private const int SlotCount = 4096;

    private static readonly byte[]?[] Keys = new byte[SlotCount][];

    public static bool Contains(ReadOnlySpan<byte> key) =>
        Volatile.Read(ref Keys[GetSlotIndex(key)]) is { } cachedKey && key.SequenceEqual(cachedKey);

    public static void Add(ReadOnlySpan<byte> key) => Volatile.Write(ref Keys[GetSlotIndex(key)], key.ToArray());

    private static int GetSlotIndex(ReadOnlySpan<byte> key) => (key[0] | (key[1] << 8)) & (SlotCount - 1);
}
