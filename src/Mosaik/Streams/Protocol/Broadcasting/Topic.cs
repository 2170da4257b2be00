using System.Runtime.InteropServices;

namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>
/// A broadcast topic: a name hashed to one of 2^22 slots (docs/protocol/streams.md#topics). Routing tables store only slots, so their size
/// is bounded regardless of the number and length of names. A hash collision only causes a message to be sent to a node that does not need
/// it.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Topic(int Slot)
{
    /// <summary>The index of the 64-bit word that holds the slot in a bitmap.</summary>
    public ushort WordIndex => (ushort)(Slot >> 6);

    /// <summary>The slot's bit in that word.</summary>
    public ulong BitMask => 1UL << (Slot & 63);

    /// <summary>Hashes a name with FNV-1a over its UTF-16 code units, and mixes the bits with a final multiplication.</summary>
    /// <param name="kind">Separates namespaces, such as groups and users.</param>
    /// <param name="name">Any text.</param>
    public static Topic FromName(byte kind, ReadOnlySpan<char> name)
    {
        const ulong prime = 0x100000001b3;
        unchecked
        {
            var hash = (0xcbf29ce484222325 ^ kind) * prime;
            foreach (var unit in name)
                hash = (hash ^ unit) * prime;
            return new Topic((int)(((hash ^ (hash >> 32)) * 0x9e3779b97f4a7c15) >> 42));
        }
    }
}
