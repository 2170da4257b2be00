using System.Buffers.Binary;
using Mosaik.Primitives;

namespace Mosaik.Tickets;

/// <summary>
/// Mixes durations and timestamps into the hash that identifies a ticket validator's configuration. Each value is hashed as whole seconds
/// (8 bytes, little-endian), and null is hashed as 0.
/// </summary>
internal static class UniqueIdTimeExtensions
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
