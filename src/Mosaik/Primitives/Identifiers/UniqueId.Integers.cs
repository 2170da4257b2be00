using System.Numerics;

namespace Mosaik.Primitives;

// Creates ids from integers. The integer's little-endian bytes form the end of the id, and all other bytes are zero, even for negative
// values. The wire protocol does not use these ids.
public readonly partial record struct UniqueId
{
    /// <summary>Creates an id whose last byte is the value. The value is not hashed.</summary>
    /// <param name="value">The integer.</param>
    /// <returns>The identifier.</returns>
    public static UniqueId FromByte(byte value) => FromLittleEndian(value);

    /// <summary>Creates an id whose last 2 bytes are the value in little-endian order. The value is not hashed.</summary>
    /// <param name="value">The integer.</param>
    /// <returns>The identifier.</returns>
    public static UniqueId FromUInt16(ushort value) => FromLittleEndian(value);

    /// <summary>Creates an id whose last 4 bytes are the value in little-endian order. The value is not hashed.</summary>
    /// <param name="value">The integer.</param>
    /// <returns>The identifier.</returns>
    public static UniqueId FromUInt32(uint value) => FromLittleEndian(value);

    /// <summary>Creates an id whose last 8 bytes are the value in little-endian order. The value is not hashed.</summary>
    /// <param name="value">The integer.</param>
    /// <returns>The identifier.</returns>
    public static UniqueId FromUInt64(ulong value) => FromLittleEndian(value);

    /// <summary>Creates an id whose last 16 bytes are the value in little-endian order. The value is not hashed.</summary>
    /// <param name="value">The integer.</param>
    /// <returns>The identifier.</returns>
    public static UniqueId FromUInt128(UInt128 value) => FromLittleEndian(value);

    /// <summary>Creates an id like <see cref="FromUInt64"/>, using 8 bytes on every platform.</summary>
    /// <param name="value">The integer.</param>
    /// <returns>The identifier.</returns>
    public static UniqueId FromUIntPtr(nuint value) => FromUInt64(value);

    /// <summary>Creates an id whose last byte is the value in two's complement. The value is not hashed.</summary>
    /// <param name="value">The integer.</param>
    /// <returns>The identifier.</returns>
    public static UniqueId FromSByte(sbyte value) => FromByte(unchecked((byte)value));

    /// <summary>Creates an id whose last 2 bytes are the value in little-endian order. The value is not hashed.</summary>
    /// <param name="value">The integer.</param>
    /// <returns>The identifier.</returns>
    public static UniqueId FromInt16(short value) => FromUInt16(unchecked((ushort)value));

    /// <summary>Creates an id whose last 4 bytes are the value in little-endian order. The value is not hashed.</summary>
    /// <param name="value">The integer.</param>
    /// <returns>The identifier.</returns>
    public static UniqueId FromInt32(int value) => FromUInt32(unchecked((uint)value));

    /// <summary>Creates an id whose last 8 bytes are the value in little-endian order. The value is not hashed.</summary>
    /// <param name="value">The integer.</param>
    /// <returns>The identifier.</returns>
    public static UniqueId FromInt64(long value) => FromUInt64(unchecked((ulong)value));

    /// <summary>Creates an id whose last 16 bytes are the value in little-endian order. The value is not hashed.</summary>
    /// <param name="value">The integer.</param>
    /// <returns>The identifier.</returns>
    public static UniqueId FromInt128(Int128 value) => FromUInt128(unchecked((UInt128)value));

    /// <summary>Creates an id like <see cref="FromInt64"/>, using 8 bytes on every platform.</summary>
    /// <param name="value">The integer.</param>
    /// <returns>The identifier.</returns>
    public static UniqueId FromIntPtr(nint value) => FromInt64(value);

    private static UniqueId FromLittleEndian<T>(T value)
        where T : IBinaryInteger<T>
    {
        Span<byte> raw = stackalloc byte[Length];
        raw.Clear();
        value.WriteLittleEndian(raw[^value.GetByteCount()..]);
        return new UniqueId(raw);
    }
}
