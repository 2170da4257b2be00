using System.Buffers.Binary;
using Mosaik.Primitives;

namespace Mosaik.Tickets;

/// <summary>Hashes times into validator signatures as whole seconds (8 bytes, little-endian), with 0 for null.</summary>
internal static class Derivations
{
    public static UniqueId DeriveSeconds(this UniqueId id, TimeSpan? time) => id.DeriveNumber(time?.Ticks / TimeSpan.TicksPerSecond);

    public static UniqueId DeriveTime(this UniqueId id, DateTimeOffset? time) => id.DeriveNumber(time?.ToUnixTimeSeconds());

    private static UniqueId DeriveNumber(this UniqueId id, long? number)
    {
        Span<byte> bytes = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, number ?? 0);
        return id.Derive(bytes);
    }
}
