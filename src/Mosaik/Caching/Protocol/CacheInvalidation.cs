using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Mosaik.Collections.Protocol;

namespace Mosaik.Caching.Protocol;

/// <summary>How a write names the entries that it changes.</summary>
internal enum KeyMatch : byte
{
    /// <summary>By the whole key.</summary>
    Exact,

    /// <summary>By the digest of a long key.</summary>
    Digest,

    /// <summary>By the first UTF-8 bytes of string keys. The empty prefix matches the keys of every type.</summary>
    Prefix,
}

/// <summary>A write that removes the older values whose keys match a digest or a prefix.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CacheInvalidation(KeyMatch Match, byte[] Pattern, CacheVersion Version)
{
    /// <summary>Keys up to this length are never replaced by a digest.</summary>
    public const int MaxShortKeyBytes = 64;

    /// <summary>The number of invalidations in one message. It is large because each such message costs its receiver one scan of the table.</summary>
    public const int MaxPerMessage = 4096;

    private const int DigestBytes = 16;

    public static byte[] DigestOf(ReadOnlySpan<byte> key) => SHA256.HashData(key)[..DigestBytes];

    /// <summary>Returns a predicate for the entries that any of the invalidations removes.</summary>
    public static Predicate<CacheEntry> MatcherOf(List<CacheInvalidation> invalidations)
    {
        var prefixes = invalidations.FindAll(static i => i.Match == KeyMatch.Prefix);
        var digests = new Dictionary<byte[], CacheVersion>(KeyBytes.Comparer);
        foreach (var (match, pattern, version) in invalidations)
        {
            if (match == KeyMatch.Digest && version.IsAfter(digests.GetValueOrDefault(pattern)))
                digests[pattern] = version;
        }

        return entry =>
        {
            foreach (var prefix in prefixes)
            {
                if (prefix.Version.IsAfter(entry.Version) && TextOf(entry.Key).StartsWith(prefix.Pattern))
                    return true;
            }

            return digests.Count > 0 && entry.Key.Length > MaxShortKeyBytes
                && digests.TryGetValue(DigestOf(entry.Key), out var version) && version.IsAfter(entry.Version);
        };
    }

    /// <summary>Skips the varint length with which an encoded string starts.</summary>
    private static ReadOnlySpan<byte> TextOf(ReadOnlySpan<byte> key) => key[(key.IndexOfAnyInRange((byte)0, (byte)0x7F) + 1)..];
}
