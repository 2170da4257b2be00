using System.Globalization;
using System.Net;

namespace Mosaik.Primitives;

/// <summary>
/// Formats an IPv6 address according to RFC 5952, using only hexadecimal groups as URL serializers do. <see cref="IPAddress.ToString()"/>
/// is unsuitable, because it uses embedded IPv4 notation for some ranges.
/// </summary>
internal static class Rfc5952
{
    public static string Format(IPAddress address)
    {
        Span<byte> octets = stackalloc byte[16];
        address.TryWriteBytes(octets, out _);
        var groups = new int[8];
        for (var i = 0; i < groups.Length; i++)
            groups[i] = (octets[2 * i] << 8) | octets[(2 * i) + 1];
        (var start, var length) = FindLongestZeroRun(groups);
        var hex = Array.ConvertAll(groups, static group => group.ToString("x", CultureInfo.InvariantCulture));
        return start < 0 ? string.Join(':', hex) : $"{string.Join(':', hex[..start])}::{string.Join(':', hex[(start + length)..])}";
    }

    /// <summary>Finds the longest run of two or more zero groups, preferring the first. Start is −1 if there is none.</summary>
    private static (int Start, int Length) FindLongestZeroRun(ReadOnlySpan<int> groups)
    {
        (var bestStart, var bestLength) = (-1, 1);
        for (var i = 0; i < groups.Length; i++)
        {
            var runLength = groups[i..].IndexOfAnyExcept(0);
            runLength = runLength < 0 ? groups.Length - i : runLength;
            if (runLength > bestLength)
                (bestStart, bestLength) = (i, runLength);
            i += runLength;
        }
        return (bestStart, bestLength);
    }
}
