using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Paths;

/// <summary>The result of validating a Retry token.</summary>
internal enum RetryTokenStatus
{
    /// <summary>The token validates the client's address.</summary>
    Valid,

    /// <summary>
    /// The token was issued for another address. This is expected with iroh (Rust) clients, which send a copy of a packet from each of
    /// their addresses.
    /// </summary>
    AddressMismatch,

    /// <summary>The token is missing or not in our format.</summary>
    Unknown,

    /// <summary>The token is in our format but has expired or is from another endpoint instance.</summary>
    Stale,
}

/// <summary>The token of a Retry packet, which validates the client's address (RFC 9000 §8.1.2–8.1.4).</summary>
/// <remarks>
/// <para>A token consists of the expiration time (8 bytes, big-endian ticks of the endpoint's monotonic clock), the length-prefixed
/// original destination id, and two MACs. Each MAC is the first 16 bytes of an HMAC-SHA256 over those two fields and the length-prefixed
/// Retry source id. The second MAC also covers the client's address and port.</para> <para>The server stores nothing per token. A token is
/// bound to the client's address and to both connection ids. It expires after 15 s or when the endpoint restarts. After a Retry, the client
/// uses the Retry source id as its destination id, so pass the Initial packet's destination id to <see cref="Validate"/>.</para>
/// </remarks>
internal static class RetryToken
{
    public static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(15);

    public const int MaxLength = HeaderLength + ConnectionId.MaxLength + (2 * MacLength);

    private const int IdLengthOffset = sizeof(long); // after the expiration time
    private const int HeaderLength = IdLengthOffset + 1;
    private const int MacLength = 16;
    private const int AddressLength = 16 + 2;

    /// <summary>Writes a token and returns its length.</summary>
    public static int Write(
        ReadOnlySpan<byte> key,
        TimeSpan now,
        IPEndPoint client,
        in ConnectionId originalDestination,
        in ConnectionId retrySource,
        Span<byte> destination)
    {
        BinaryPrimitives.WriteInt64BigEndian(destination, (now + Lifetime).Ticks);
        destination[IdLengthOffset] = (byte)originalDestination.Length;
        var length = HeaderLength + originalDestination.CopyTo(destination[HeaderLength..]);
        ReadOnlySpan<byte> content = destination[..length];
        // Two MACs let Validate distinguish a token that is not ours from our token sent from another address.
        ComputeMac(key, content, client: null, retrySource, destination.Slice(length, MacLength));
        ComputeMac(key, content, client, retrySource, destination.Slice(length + MacLength, MacLength));
        return length + (2 * MacLength);
    }

    /// <summary>Validates a token against the packet's destination id and source address.</summary>
    public static RetryTokenStatus Validate(
        ReadOnlySpan<byte> key,
        TimeSpan now,
        IPEndPoint client,
        in ConnectionId retrySource,
        ReadOnlySpan<byte> token,
        out ConnectionId originalDestination)
    {
        originalDestination = ConnectionId.Empty;
        if (retrySource.Length != ConnectionId.LocalLength || token.Length < HeaderLength)
            return RetryTokenStatus.Unknown;
        var idLength = token[IdLengthOffset];
        if (idLength > ConnectionId.MaxLength || token.Length != HeaderLength + idLength + (2 * MacLength))
            return RetryTokenStatus.Unknown;
        var content = token[..^(2 * MacLength)];
        Span<byte> mac = stackalloc byte[MacLength];
        ComputeMac(key, content, client: null, retrySource, mac);
        if (!CryptographicOperations.FixedTimeEquals(mac, token.Slice(content.Length, MacLength))
            || now.Ticks >= BinaryPrimitives.ReadInt64BigEndian(content))
        {
            return RetryTokenStatus.Stale;
        }
        ComputeMac(key, content, client, retrySource, mac);
        if (!CryptographicOperations.FixedTimeEquals(mac, token[^MacLength..]))
            return RetryTokenStatus.AddressMismatch;
        originalDestination = new ConnectionId(content[HeaderLength..]);
        return RetryTokenStatus.Valid;
    }

    private static void ComputeMac(
        ReadOnlySpan<byte> key, ReadOnlySpan<byte> content, IPEndPoint? client, in ConnectionId retrySource, Span<byte> mac)
    {
        Span<byte> input = stackalloc byte[HeaderLength + ConnectionId.MaxLength + 1 + ConnectionId.MaxLength + AddressLength];
        input.Clear();
        content.CopyTo(input);
        var position = content.Length;
        input[position++] = (byte)retrySource.Length;
        position += retrySource.CopyTo(input[position..]);
        if (client is not null)
        {
            WriteAddress(client, input.Slice(position, AddressLength));
            position += AddressLength;
        }
        Span<byte> fullMac = stackalloc byte[HMACSHA256.HashSizeInBytes];
        HMACSHA256.HashData(key, input[..position], fullMac);
        fullMac[..MacLength].CopyTo(mac);
    }

    /// <summary>Writes IPv4 addresses as IPv4-mapped IPv6, so that both forms produce the same token.</summary>
    private static void WriteAddress(IPEndPoint client, Span<byte> destination)
    {
        if (client.AddressFamily == AddressFamily.InterNetwork)
        {
            destination[10] = 0xff;
            destination[11] = 0xff;
            client.Address.TryWriteBytes(destination[12..], out _);
        }
        else
        {
            client.Address.TryWriteBytes(destination, out _);
        }
        BinaryPrimitives.WriteUInt16BigEndian(destination[16..], (ushort)client.Port);
    }
}
