using System.IO.Hashing;
using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>
/// Rendezvous hashing: a key belongs to the member with the highest score. All producers must compute the same scores, so these functions are
/// part of the wire protocol (docs/protocol/streams.md#shared-subscriptions).
/// </summary>
internal static class Rendezvous
{
    public static ulong HashKey(ReadOnlySpan<byte> encodedKey) => XxHash64.HashToUInt64(encodedKey);

    public static ulong HashMember(PeerId member) => XxHash64.HashToUInt64(member.AsSpan());

    /// <summary>Mixes the two hashes with the finalizer of SplitMix64.</summary>
    public static ulong GetScore(ulong keyHash, ulong memberHash)
    {
        var value = keyHash ^ memberHash;
        value = (value ^ (value >> 30)) * 0xbf58476d1ce4e5b9;
        value = (value ^ (value >> 27)) * 0x94d049bb133111eb;
        return value ^ (value >> 31);
    }
}
