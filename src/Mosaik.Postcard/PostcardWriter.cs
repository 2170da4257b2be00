using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics.X86;

namespace Mosaik.Postcard;

/// <summary>Writes values in postcard, a compact binary format from Rust, and always uses their shortest encoding.</summary>
/// <remarks>
/// The writer starts in the caller's buffer and switches to a pooled buffer when that is full, so it grows as needed
/// and does not allocate in steady state. <see cref="Dispose"/> returns the pooled buffer, which invalidates
/// <see cref="Written"/>. A value that cannot be encoded throws <see cref="PostcardEncodeException"/>.
/// </remarks>
public ref partial struct PostcardWriter
{
    private Span<byte> _buffer;
    private int _position;
    private int _depth;
    private byte[]? _rentedBuffer;

    /// <summary>Creates a writer at the start of a buffer.</summary>
    /// <param name="initial">The initial buffer, which may be empty.</param>
    public PostcardWriter(Span<byte> initial) => _buffer = initial;

    /// <summary>The bytes written so far.</summary>
    public readonly ReadOnlySpan<byte> Written => _buffer[.._position];

    /// <summary>The number of bytes written so far.</summary>
    public readonly int Position => _position;

    /// <summary>Whether errors record the member path. Enabled only when a failed write is repeated for diagnostics.</summary>
    internal bool TracksErrorPath { get; init; }

    /// <summary>
    /// The eventual destination of the bytes. If it is an <see cref="ILimitedOutput"/>, its limit is checked whenever the buffer grows.
    /// </summary>
    internal object? Output { get; init; }

    /// <summary>A limit like that of an <see cref="ILimitedOutput"/>, for a writer without an <see cref="Output"/>.</summary>
    internal int? MaxBytes { get; init; }

    internal readonly bool UsesPooledBuffer => _rentedBuffer is not null;

    internal readonly Span<byte> WrittenMutable => _buffer[.._position];

    /// <summary>Returns the pooled buffer to the pool, if one was rented.</summary>
    public void Dispose()
    {
        if (_rentedBuffer is { } rentedBuffer)
        {
            _rentedBuffer = null;
            _buffer = default;
            _position = 0;
            EncodingBuffers.Pool.Return(rentedBuffer);
        }
    }

    /// <summary>
    /// Returns a copy of the output and disposes the writer. Callers need no finally block: after an exception, the pooled buffer is simply
    /// garbage-collected.
    /// </summary>
    internal byte[] ToArrayAndDispose()
    {
        var bytes = Written.ToArray();
        Dispose();
        return bytes;
    }

    /// <summary>Discards the written bytes, so that the buffer can be reused.</summary>
    public void Reset()
    {
        _position = 0;
        _depth = 0;
    }

    /// <summary>Enters a nested value. Pair each call with <see cref="Leave"/>.</summary>
    /// <exception cref="PostcardEncodeException">The nesting exceeds <see cref="PostcardReader.MaxDepth"/>.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Enter()
    {
        if (++_depth > PostcardReader.MaxDepth)
            ThrowEncodeError("Values are nested more than 64 levels deep.");
    }

    /// <summary>Leaves a nested value that was entered with <see cref="Enter"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Leave() => _depth--;

    /// <summary>Writes one raw byte.</summary>
    /// <param name="value">The byte.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void WriteByte(byte value)
    {
        var position = _position;
        if ((uint)position >= (uint)_buffer.Length)
            Grow(1);
        _buffer[position] = value;
        _position = position + 1;
    }

    /// <summary>Writes a signed byte as one raw byte.</summary>
    /// <param name="value">The value.</param>
    public void WriteSByte(sbyte value) => WriteByte((byte)value);

    /// <summary>Writes a bool as 0 or 1.</summary>
    /// <param name="value">The value.</param>
    public void WriteBool(bool value) => WriteByte(value ? (byte)1 : (byte)0);

    /// <summary>Writes the tag of an option. If there is a value, write it next.</summary>
    /// <param name="isSome">Whether a value follows.</param>
    public void WriteOption(bool isSome) => WriteBool(isSome);

    /// <summary>Writes the variant index of an enum. Write the variant's fields next.</summary>
    /// <param name="variant">The zero-based index.</param>
    public void WriteVariant(uint variant) => WriteUInt32(variant);

    /// <summary>Writes the element count of a collection. Write the elements next.</summary>
    /// <param name="count">The number of elements or entries.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void WriteCount(int count) => WriteUInt64((uint)count);

    /// <summary>Writes an unsigned 16-bit integer as a varint.</summary>
    /// <param name="value">The value.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void WriteUInt16(ushort value) => WriteUInt64(value);

    /// <summary>Writes an unsigned 32-bit integer as a varint.</summary>
    /// <param name="value">The value.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void WriteUInt32(uint value) => WriteUInt64(value);

    /// <summary>Writes an unsigned 64-bit integer as a varint.</summary>
    /// <param name="value">The value.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void WriteUInt64(ulong value)
    {
        var position = _position;
        if (value < 0x80 && (uint)position < (uint)_buffer.Length)
        {
            _buffer[position] = (byte)value;
            _position = position + 1;
            return;
        }

        WriteVarint(value);
    }

    /// <summary>Writes an unsigned 128-bit integer as a varint.</summary>
    /// <param name="value">The value.</param>
    public void WriteUInt128(UInt128 value)
    {
        while (value >= 0x80)
        {
            WriteByte((byte)((uint)value | 0x80));
            value >>= 7;
        }

        WriteByte((byte)value);
    }

    /// <summary>Writes a signed 16-bit integer as a zigzag varint.</summary>
    /// <param name="value">The value.</param>
    public void WriteInt16(short value) => WriteUInt64((ushort)((value << 1) ^ (value >> 15)));

    /// <summary>Writes a signed 32-bit integer as a zigzag varint.</summary>
    /// <param name="value">The value.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void WriteInt32(int value) => WriteUInt64((uint)((value << 1) ^ (value >> 31)));

    /// <summary>Writes a signed 64-bit integer as a zigzag varint.</summary>
    /// <param name="value">The value.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void WriteInt64(long value) => WriteUInt64((ulong)((value << 1) ^ (value >> 63)));

    /// <summary>Writes a signed 128-bit integer as a zigzag varint.</summary>
    /// <param name="value">The value.</param>
    public void WriteInt128(Int128 value) => WriteUInt128((UInt128)((value << 1) ^ (value >> 127)));

    /// <summary>Writes a 4-byte little-endian IEEE 754 number.</summary>
    /// <param name="value">The value. Its bit pattern is preserved.</param>
    public void WriteSingle(float value) =>
        BinaryPrimitives.WriteSingleLittleEndian(Take(sizeof(float)), value);

    /// <summary>Writes an 8-byte little-endian IEEE 754 number.</summary>
    /// <param name="value">The value. Its bit pattern is preserved.</param>
    public void WriteDouble(double value) =>
        BinaryPrimitives.WriteDoubleLittleEndian(Take(sizeof(double)), value);

    /// <summary>Writes bytes without a length prefix, such as a fixed-size array or an already encoded value.</summary>
    /// <param name="bytes">The bytes.</param>
    public void WriteRaw(scoped ReadOnlySpan<byte> bytes) => bytes.CopyTo(Take(bytes.Length));

    /// <summary>Writes a length-prefixed byte sequence.</summary>
    /// <param name="bytes">The bytes.</param>
    public void WriteBytes(scoped ReadOnlySpan<byte> bytes)
    {
        WriteCount(bytes.Length);
        WriteRaw(bytes);
    }

    /// <summary>Advances the writer and returns a span of raw bytes, which the caller must fill completely.</summary>
    /// <param name="length">The number of bytes.</param>
    /// <returns>The span to fill. It is valid until the next write.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public Span<byte> Take(int length)
    {
        var position = _position;
        if (_buffer.Length - position < length)
            Grow(length, isExact: true);
        _position = position + length;
        return _buffer.Slice(position, length);
    }

    /// <summary>
    /// Ensures that at least <paramref name="length"/> more bytes can be written without reallocating the buffer.
    /// </summary>
    /// <param name="length">The number of bytes.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Reserve(int length)
    {
        if (_buffer.Length - _position < length)
            Grow(length);
    }

    /// <summary>The unwritten part of the buffer. Call <see cref="Advance"/> after writing to it.</summary>
    internal readonly Span<byte> FreeSpan => _buffer[_position..];

    internal void Advance(int length) => _position += length;

    /// <summary>Inserts an element count before the elements that have been written since <paramref name="position"/>.</summary>
    internal void InsertCount(int position, int count)
    {
        var end = _position;
        WriteCount(count);
        Span<byte> prefix = stackalloc byte[_position - end];
        _buffer[end.._position].CopyTo(prefix);
        _buffer[position..end].CopyTo(_buffer[(position + prefix.Length)..]);
        prefix.CopyTo(_buffer[position..]);
    }

    [DoesNotReturn]
    internal static void ThrowEncodeError(string message) => throw new PostcardEncodeException(message);

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void WriteVarint(ulong value)
    {
        if (_buffer.Length - _position < MaxVarintBytes)
            Grow(MaxVarintBytes);
        _position += PutVarint(ref Unsafe.Add(ref MemoryMarshal.GetReference(_buffer), _position), value);
    }

    internal const int MaxVarintBytes = 10;

    /// <summary>Writes a varint and returns its length. The destination must have at least <see cref="MaxVarintBytes"/> bytes.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal static int PutVarint(ref byte destination, ulong value)
    {
        // Each byte holds 7 bits, and all bytes but the last have the continuation bit (0x80). The first 8 bytes are written with one store.
        const ulong ContinuationBits = 0x8080_8080_8080_8080;
        var length = ((BitOperations.Log2(value | 1) * 9) + 73) >> 6; // the bit count divided by 7 and rounded up, without a division
        var word = SpreadSevenBitGroups(value & ((1UL << 56) - 1));
        if (length <= 8)
        {
            word |= ContinuationBits & ((1UL << ((length - 1) * 8)) - 1);
            Store(ref destination, word);
            return length;
        }

        Store(ref destination, word | ContinuationBits);
        var high = (uint)(value >> 56);
        Unsafe.Add(ref destination, 8) = (byte)(length == 9 ? high : high | 0x80);
        if (length == 10)
            Unsafe.Add(ref destination, 9) = (byte)(high >> 7);
        return length;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void Store(ref byte destination, ulong word) =>
        Unsafe.WriteUnaligned(ref destination,
            BitConverter.IsLittleEndian ? word : BinaryPrimitives.ReverseEndianness(word));

    /// <summary>Splits 56 bits into eight groups of 7 bits, and puts each group into its own byte.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ulong SpreadSevenBitGroups(ulong value)
    {
        if (Bmi2.X64.IsSupported)
            return Bmi2.X64.ParallelBitDeposit(value, 0x7F7F_7F7F_7F7F_7F7F);

        // Halve the groups three times: 2 x 28 bits, 4 x 14 bits, 8 x 7 bits.
        value = (value & 0x0000_0000_0FFF_FFFF) | ((value & 0x00FF_FFFF_F000_0000) << 4);
        value = (value & 0x0000_3FFF_0000_3FFF) | ((value & 0x0FFF_C000_0FFF_C000) << 2);
        return (value & 0x007F_007F_007F_007F) | ((value & 0x3F80_3F80_3F80_3F80) << 1);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void Grow(int length, bool isExact = false)
    {
        // Count the requested length toward the size limit only if it is exact. Reserve may request more space than the caller writes.
        var minimumLength = (long)_position + (isExact ? length : 0);
        if (minimumLength > (MaxBytes ?? (Output as ILimitedOutput)?.MaxValueBytes))
            throw new OutputLimitException(minimumLength);
        if (length > Array.MaxLength - _position)
            ThrowEncodeError("The encoded value does not fit into memory.");
        var size = Math.Max(Math.Max(_position + length, 256), (int)Math.Min(2L * _buffer.Length, Array.MaxLength));
        var newBuffer = EncodingBuffers.Pool.Rent(size);
        _buffer[.._position].CopyTo(newBuffer);
        if (_rentedBuffer is { } rentedBuffer)
            EncodingBuffers.Pool.Return(rentedBuffer);
        _rentedBuffer = newBuffer;
        _buffer = newBuffer;
    }
}
