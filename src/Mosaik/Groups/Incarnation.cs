using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Mosaik.Quic;

namespace Mosaik.Groups;

/// <summary>
/// A random 16-byte id for one lifetime of a member's Raft state. A process that restarts without its state gets a new incarnation and is
/// treated as a different member. A voter with a data directory persists its incarnation and remains the same member after a restart.
/// </summary>
/// <remarks>Incarnations are ordered by their bytes. All zeros represents a peer that sends no incarnation.</remarks>
[StructLayout(LayoutKind.Sequential)]
public readonly partial record struct Incarnation : IComparable<Incarnation>
{
    /// <summary>The length of an incarnation in bytes.</summary>
    public const int Length = 16;

    // The calling convention of UInt128 is not fixed, so ReadyToRun would skip every method that passes a type with such a field.
    private readonly ulong _high, _low;

    private Incarnation(ulong high, ulong low) => (_high, _low) = (high, low);

    /// <summary>Gets the value that represents a peer that sends no incarnation.</summary>
    public static Incarnation None => default;

    /// <summary>Creates an incarnation from its 16 raw bytes.</summary>
    /// <param name="bytes">16 bytes.</param>
    /// <returns>The incarnation.</returns>
    /// <exception cref="ArgumentException">The length is not 16.</exception>
    public static Incarnation FromRaw(ReadOnlySpan<byte> bytes) => bytes.Length == Length
        ? new Incarnation(BinaryPrimitives.ReadUInt64BigEndian(bytes), BinaryPrimitives.ReadUInt64BigEndian(bytes[sizeof(ulong)..]))
        : throw new ArgumentException("An incarnation must be 16 bytes long.", nameof(bytes));

    /// <summary>Creates a random incarnation.</summary>
    /// <param name="source">The source of random bytes.</param>
    /// <returns>The incarnation.</returns>
    public static Incarnation Random(RandomSource source)
    {
        ArgumentNullException.ThrowIfNull(source);
        Span<byte> bytes = stackalloc byte[Length];
        source.Fill(bytes);
        return FromRaw(bytes);
    }

    /// <summary>Copies the 16 bytes to a buffer.</summary>
    /// <param name="destination">A buffer of at least 16 bytes.</param>
    public void CopyTo(Span<byte> destination)
    {
        BinaryPrimitives.WriteUInt64BigEndian(destination[sizeof(ulong)..], _low);
        BinaryPrimitives.WriteUInt64BigEndian(destination, _high);
    }

    /// <inheritdoc/>
    public int CompareTo(Incarnation other) => _high != other._high ? _high.CompareTo(other._high) : _low.CompareTo(other._low);

    /// <summary>Returns the incarnation as 32 hexadecimal digits.</summary>
    /// <returns>The string representation.</returns>
    public override string ToString() => $"{_high:x16}{_low:x16}";
}
