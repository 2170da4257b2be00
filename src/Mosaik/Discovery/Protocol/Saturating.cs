namespace Mosaik.Discovery.Protocol;

/// <summary>Saturating arithmetic for untrusted timestamps, which can be any 64-bit integer.</summary>
internal static class Saturating
{
    public static long Add(long x, long y)
    {
        var sum = unchecked(x + y);
        // The addition overflowed if and only if the sign of the sum differs from the signs of both operands.
        return ((x ^ sum) & (y ^ sum)) < 0 ? (x < 0 ? long.MinValue : long.MaxValue) : sum;
    }

    public static long Subtract(long x, long y)
    {
        var difference = unchecked(x - y);
        return ((x ^ y) & (x ^ difference)) < 0 ? (x < 0 ? long.MinValue : long.MaxValue) : difference;
    }

    /// <summary>Whether two instants are at most <paramref name="limit"/> apart.</summary>
    public static bool IsWithin(long x, long y, long limit) =>
        x >= Subtract(y, limit) && x <= Add(y, limit);
}
