using System.Buffers.Binary;
using Mosaik.Quic;

namespace Mosaik.Groups;

/// <summary>
/// A random 16-byte id for one lifetime of a member's Raft state. A process that restarts without its state gets a new incarnation and is
/// treated as a different member. A voter with a data directory persists its incarnation and remains the same member after a restart.
/// </summary>
/// <remarks>Incarnations are ordered by their bytes. All zeros represents a peer that sends no incarnation.</remarks>
public readonly partial record struct Incarnation : IComparable<Incarnation>
{
    /// <summary>The length of an incarnation in bytes.</summary>
    public const int Length = 16;

    private readonly UInt128 _value;

    private Incarnation(UInt128 value) => _value = value;

    /// <summary>Gets the value that represents a peer that sends no incarnation.</summary>
    public static Incarnation None => default;

    /// <summary>Creates an incarnation from its 16 raw bytes.</summary>
    /// <param name="bytes">16 bytes.</param>
    /// <returns>The incarnation.</returns>
    /// <exception cref="ArgumentException">The length is not 16.</exception>
    public static Incarnation FromRaw(ReadOnlySpan<byte> bytes) => bytes.Length == Length
        ? new Incarnation(BinaryPrimitives.ReadUInt128BigEndian(bytes))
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
    public void CopyTo(Span<byte> destination) => BinaryPrimitives.WriteUInt128BigEndian(destination, _value);

    /// <inheritdoc/>
    public int CompareTo(Incarnation other) => _value.CompareTo(other._value);

    /// <summary>Returns the incarnation as 32 hexadecimal digits.</summary>
    /// <returns>The string representation.</returns>
    public override string ToString() => _value.ToString("x32", null);
}
