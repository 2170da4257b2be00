using System.Buffers.Binary;
using System.Net;
using System.Security.Cryptography;

namespace Mosaik.Quic.Paths;

/// <summary>The token of a NEW_TOKEN frame, which validates the client's address on a later connection (RFC 9000 §8.1.3).</summary>
/// <remarks>
/// A token consists of the expiration time (8 bytes, big-endian ticks of the endpoint's monotonic clock), the byte <c>0xff</c> (to
/// distinguish it from a <see cref="RetryToken"/>), 8 random bytes and a MAC. The MAC is the first 16 bytes of an HMAC-SHA256 over the
/// preceding fields and the client's IP address. The client's port is excluded because it may change. A token can be used for one
/// connection within one day. It becomes invalid when the endpoint restarts and generates a new key.
/// </remarks>
internal static class AddressToken
{
    public const int Length = ContentLength + MacLength;

    public static readonly TimeSpan Lifetime = TimeSpan.FromDays(1);

    private const int ContentLength = 8 + 1 + 8;
    private const int MacLength = 16;
    private const int AddressLength = 16;
    private const byte Marker = 0xff;

    public static byte[] Create(ReadOnlySpan<byte> key, TimeSpan now, IPAddress client, ulong random)
    {
        var token = new byte[Length];
        BinaryPrimitives.WriteInt64BigEndian(token, (now + Lifetime).Ticks);
        token[8] = Marker;
        BinaryPrimitives.WriteUInt64BigEndian(token.AsSpan(9), random);
        ComputeMac(key, token.AsSpan(0, ContentLength), client, token.AsSpan(ContentLength));
        return token;
    }

    /// <summary>Whether this endpoint instance issued the token for this address, and the token has not expired.</summary>
    /// <param name="key">The endpoint's secret HMAC key.</param>
    /// <param name="now">The current time.</param>
    /// <param name="client">The packet's source address.</param>
    /// <param name="token">The token that the client sent.</param>
    /// <param name="tokenId">The token's unique id, for replay detection.</param>
    public static bool IsValid(ReadOnlySpan<byte> key, TimeSpan now, IPAddress client, ReadOnlySpan<byte> token, out ulong tokenId)
    {
        tokenId = 0;
        if (token.Length != Length || token[8] != Marker)
            return false;
        Span<byte> mac = stackalloc byte[MacLength];
        ComputeMac(key, token[..ContentLength], client, mac);
        tokenId = BinaryPrimitives.ReadUInt64BigEndian(token[9..]);
        return CryptographicOperations.FixedTimeEquals(mac, token[ContentLength..])
            && now.Ticks < BinaryPrimitives.ReadInt64BigEndian(token);
    }

    private static void ComputeMac(ReadOnlySpan<byte> key, ReadOnlySpan<byte> content, IPAddress client, Span<byte> mac)
    {
        Span<byte> input = stackalloc byte[ContentLength + AddressLength];
        input.Clear();
        content.CopyTo(input);
        client.TryWriteBytes(input[ContentLength..], out _);    // PathAddress has normalized IPv4-mapped addresses
        Span<byte> fullMac = stackalloc byte[HMACSHA256.HashSizeInBytes];
        HMACSHA256.HashData(key, input, fullMac);
        fullMac[..MacLength].CopyTo(mac);
    }
}
