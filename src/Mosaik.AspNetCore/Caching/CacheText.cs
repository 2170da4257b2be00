using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;

namespace Mosaik.AspNetCore.Caching;

/// <summary>
/// Validates and shortens keys and tags. They often contain end users' input, which may be very long or cut in the middle of a surrogate
/// pair.
/// </summary>
internal static class CacheText
{
    private const int MaxUtf8BytesPerChar = 3;

    /// <summary>Whether a string can be encoded as UTF-8 without loss.</summary>
    public static bool IsWellFormed(ReadOnlySpan<char> text)
    {
        for (int i; (i = text.IndexOfAnyInRange('\uD800', '\uDFFF')) >= 0; text = text[(i + 2)..])
        {
            if (i + 1 == text.Length || !char.IsSurrogatePair(text[i], text[i + 1]))
                return false;
        }

        return true;
    }

    /// <summary>Returns the string if it is well-formed and fits in <paramref name="maxBytes"/> of UTF-8, or else its digest.</summary>
    public static string HashIfInvalid(string text, int maxBytes) =>
        text.Length <= maxBytes && IsWellFormed(text)
        && (text.Length <= maxBytes / MaxUtf8BytesPerChar || Encoding.UTF8.GetByteCount(text) <= maxBytes)
            ? text
            : "\0sha256:" + Convert.ToHexStringLower(SHA256.HashData(MemoryMarshal.AsBytes(text.AsSpan())));

    /// <summary>Returns a 64-bit digest that is the same in every process.</summary>
    public static ulong ComputeDigest(string text)
    {
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(MemoryMarshal.AsBytes(text.AsSpan()), hash);
        return MemoryMarshal.Read<ulong>(hash);
    }
}
