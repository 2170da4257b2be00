using System.Runtime.InteropServices;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>An Ed25519 signature. It is serialized as 64 raw bytes without a length prefix.</summary>
[PostcardConverter(typeof(SignaturePostcardConverter))]
[StructLayout(LayoutKind.Sequential, Size = Length)]
public readonly record struct Signature : IEquatable<Signature>
{
    /// <summary>The size in bytes.</summary>
    public const int Length = 64;

    private readonly Bytes32 _r;
    private readonly Bytes32 _s;

    private Signature(ReadOnlySpan<byte> bytes)
    {
        _r = new Bytes32(bytes[..Bytes32.Length]);
        _s = new Bytes32(bytes[Bytes32.Length..]);
    }

    /// <summary>Creates a signature from its 64 raw bytes.</summary>
    /// <param name="bytes">64 bytes.</param>
    /// <returns>The signature, which has not been verified.</returns>
    /// <exception cref="ArgumentException">The length is not 64.</exception>
    public static Signature FromRaw(ReadOnlySpan<byte> bytes) => bytes.Length == Length
        ? new Signature(bytes)
        : throw new ArgumentException($"A signature must be {Length} bytes long, not {bytes.Length}.", nameof(bytes));

    /// <summary>Copies the 64 bytes.</summary>
    /// <param name="destination">At least 64 bytes.</param>
    public void CopyTo(Span<byte> destination)
    {
        _r.AsSpan().CopyTo(destination);
        _s.AsSpan().CopyTo(destination[Bytes32.Length..]);
    }

    /// <summary>Returns a copy of the signature's 64 bytes.</summary>
    /// <returns>A new array.</returns>
    public byte[] ToByteArray()
    {
        var bytes = new byte[Length];
        CopyTo(bytes);
        return bytes;
    }

    /// <inheritdoc/>
    public bool Equals(Signature other) => _r.Equals(other._r) && _s.Equals(other._s);

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(_r, _s);

    /// <summary>Returns the signature as 128 lowercase hexadecimal characters.</summary>
    /// <returns>The string.</returns>
    public override string ToString() => Convert.ToHexStringLower(ToByteArray());
}
