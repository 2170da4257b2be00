namespace Mosaik.Discovery.Protocol;

/// <summary>Saturating arithmetic for untrusted timestamps, which can be any 64-bit integer.</summary>
internal static class Saturating
{
    public static long Add(long x, long y) => long.CreateSaturating((Int128)x + y);

    public static long Subtract(long x, long y) => long.CreateSaturating((Int128)x - y);

    /// <summary>Whether two instants are at most <paramref name="limit"/> apart.</summary>
    public static bool IsWithin(long x, long y, long limit) =>
        x >= Subtract(y, limit) && x <= Add(y, limit);
}
