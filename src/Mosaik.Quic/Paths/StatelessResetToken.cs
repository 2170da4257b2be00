using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Paths;

/// <summary>The 16-byte token at the end of a stateless reset, specific to one connection id (RFC 9000 §10.3).</summary>
/// <remarks>
/// Local tokens are the first 16 bytes of HMAC-SHA256(reset key, connection id), so an endpoint can recompute them after losing its state.
/// Tokens are always compared in constant time.
/// </remarks>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct StatelessResetToken
{
    public const int Length = 16;

    /// <summary>The minimum size of a stateless reset: five bytes followed by the token.</summary>
    public const int MinDatagramLength = 5 + Length;

    private readonly Guid _value; // any 16 bytes; a UInt128 would prevent ReadyToRun code for the methods that pass a token

    public StatelessResetToken(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length != Length)
            throw new ArgumentException("A stateless reset token must be 16 bytes long.", nameof(bytes));
        _value = MemoryMarshal.Read<Guid>(bytes);
    }

    /// <summary>Computes the token for a local connection id, without allocating.</summary>
    public static StatelessResetToken Create(ReadOnlySpan<byte> resetKey, in ConnectionId id)
    {
        Span<byte> idBytes = stackalloc byte[ConnectionId.MaxLength];
        Span<byte> mac = stackalloc byte[HMACSHA256.HashSizeInBytes];
        HMACSHA256.HashData(resetKey, idBytes[..id.CopyTo(idBytes)], mac);
        return new StatelessResetToken(mac[..Length]);
    }

    [UnscopedRef]
    public ReadOnlySpan<byte> Bytes => MemoryMarshal.AsBytes(new ReadOnlySpan<Guid>(in _value));

    public void CopyTo(Span<byte> destination) => Bytes.CopyTo(destination);

    public bool FixedTimeEquals(ReadOnlySpan<byte> bytes) =>
        CryptographicOperations.FixedTimeEquals(Bytes, bytes);

    public bool Equals(StatelessResetToken other) => FixedTimeEquals(other.Bytes);

    public override int GetHashCode() => MemoryMarshal.Read<UInt128>(Bytes).GetHashCode(); // unlike that of a Guid, this hash is seeded

    /// <summary>Returns a placeholder, because a token must stay secret until it is used.</summary>
    public override string ToString() => "stateless reset token";
}
