using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Mosaik.Collections.Protocol;

namespace Mosaik.Caching.Protocol;

/// <summary>Specifies which keys a write applies to.</summary>
internal enum KeyMatch : byte
{
    /// <summary>Matches one key by its full bytes.</summary>
    Exact,

    /// <summary>Matches one long key by its hash, which takes less space.</summary>
    Digest,

    /// <summary>
    /// Matches the string keys that start with a UTF-8 prefix. An empty prefix matches all keys, even if they are not strings.
    /// </summary>
    Prefix,
}

/// <summary>A write that removes all older values whose keys match a digest (hash) or a prefix.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CacheInvalidation(KeyMatch Match, byte[] Pattern, CacheVersion Version)
{
    /// <summary>Keys up to this length are never replaced by a digest.</summary>
    public const int MaxShortKeyBytes = 64;

    /// <summary>This limit is high because the receiver scans all its entries once per message.</summary>
    public const int MaxPerMessage = 4096;

    private const int DigestBytes = 16;

    public static byte[] ComputeDigest(ReadOnlySpan<byte> key) => SHA256.HashData(key)[..DigestBytes];

    /// <summary>Returns a predicate that tests whether an entry is removed by at least one of the invalidations.</summary>
    public static Predicate<CacheEntry> CreateMatcher(List<CacheInvalidation> invalidations)
    {
        var prefixes = invalidations.FindAll(static i => i.Match == KeyMatch.Prefix);
        var digests = new Dictionary<byte[], CacheVersion>(EncodedKeyComparer.Instance);
        foreach (var (match, pattern, version) in invalidations)
        {
            if (match == KeyMatch.Digest && version.IsAfter(digests.GetValueOrDefault(pattern)))
                digests[pattern] = version;
        }

        return entry =>
        {
            foreach (var prefix in prefixes)
            {
                if (prefix.Version.IsAfter(entry.Version) && StripLengthPrefix(entry.Key).StartsWith(prefix.Pattern))
                    return true;
            }

            return digests.Count > 0 && entry.Key.Length > MaxShortKeyBytes
                && digests.TryGetValue(ComputeDigest(entry.Key), out var version) && version.IsAfter(entry.Version);
        };
    }

    /// <summary>Returns the UTF-8 bytes of an encoded string. Its length prefix is a varint, which ends at the first byte below 0x80.</summary>
    private static ReadOnlySpan<byte> StripLengthPrefix(ReadOnlySpan<byte> key) => key[(key.IndexOfAnyInRange((byte)0, (byte)0x7F) + 1)..];
}
