using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text;

namespace Mosaik.Postcard.Converters;

/// <summary>bool: one byte, 0 or 1.</summary>
internal readonly struct BoolCodec : IValueCodec<bool>
{
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Write(ref PostcardWriter writer, bool value) => writer.WriteBool(value);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryRead(ref PostcardReader reader, out bool value) => reader.TryReadBool(out value);
}

/// <summary>byte: one raw byte.</summary>
internal readonly struct ByteCodec : IValueCodec<byte>
{
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Write(ref PostcardWriter writer, byte value) => writer.WriteByte(value);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryRead(ref PostcardReader reader, out byte value) => reader.TryReadByte(out value);
}

/// <summary>sbyte: one byte, two's complement.</summary>
internal readonly struct SByteCodec : IValueCodec<sbyte>
{
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Write(ref PostcardWriter writer, sbyte value) => writer.WriteSByte(value);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryRead(ref PostcardReader reader, out sbyte value) => reader.TryReadSByte(out value);
}

/// <summary>ushort as varint.</summary>
internal readonly struct UInt16Codec : IValueCodec<ushort>
{
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Write(ref PostcardWriter writer, ushort value) => writer.WriteUInt16(value);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryRead(ref PostcardReader reader, out ushort value) => reader.TryReadUInt16(out value);
}

/// <summary>uint as varint.</summary>
internal readonly struct UInt32Codec : IValueCodec<uint>
{
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Write(ref PostcardWriter writer, uint value) => writer.WriteUInt32(value);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryRead(ref PostcardReader reader, out uint value) => reader.TryReadUInt32(out value);
}

/// <summary>ulong as varint.</summary>
internal readonly struct UInt64Codec : IValueCodec<ulong>
{
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Write(ref PostcardWriter writer, ulong value) => writer.WriteUInt64(value);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryRead(ref PostcardReader reader, out ulong value) => reader.TryReadUInt64(out value);
}

/// <summary>UInt128 as varint.</summary>
internal readonly struct UInt128Codec : IValueCodec<UInt128>
{
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Write(ref PostcardWriter writer, UInt128 value) => writer.WriteUInt128(value);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryRead(ref PostcardReader reader, out UInt128 value) => reader.TryReadUInt128(out value);
}

/// <summary>short as zigzag varint.</summary>
internal readonly struct Int16Codec : IValueCodec<short>
{
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Write(ref PostcardWriter writer, short value) => writer.WriteInt16(value);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryRead(ref PostcardReader reader, out short value) => reader.TryReadInt16(out value);
}

/// <summary>int as zigzag varint.</summary>
internal readonly struct Int32Codec : IValueCodec<int>
{
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Write(ref PostcardWriter writer, int value) => writer.WriteInt32(value);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryRead(ref PostcardReader reader, out int value) => reader.TryReadInt32(out value);
}

/// <summary>long as zigzag varint.</summary>
internal readonly struct Int64Codec : IValueCodec<long>
{
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Write(ref PostcardWriter writer, long value) => writer.WriteInt64(value);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryRead(ref PostcardReader reader, out long value) => reader.TryReadInt64(out value);
}

/// <summary>Int128 as zigzag varint.</summary>
internal readonly struct Int128Codec : IValueCodec<Int128>
{
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Write(ref PostcardWriter writer, Int128 value) => writer.WriteInt128(value);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryRead(ref PostcardReader reader, out Int128 value) => reader.TryReadInt128(out value);
}

/// <summary>float: 4 bytes, little-endian.</summary>
internal readonly struct SingleCodec : IValueCodec<float>
{
    public static int MinimumSize => 4;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Write(ref PostcardWriter writer, float value) => writer.WriteSingle(value);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryRead(ref PostcardReader reader, out float value) => reader.TryReadSingle(out value);
}

/// <summary>double: 8 bytes, little-endian.</summary>
internal readonly struct DoubleCodec : IValueCodec<double>
{
    public static int MinimumSize => 8;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Write(ref PostcardWriter writer, double value) => writer.WriteDouble(value);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryRead(ref PostcardReader reader, out double value) => reader.TryReadDouble(out value);
}

/// <summary>nuint as Rust's usize: always a 64-bit varint.</summary>
internal readonly struct UIntPtrCodec : IValueCodec<nuint>
{
    public static void Write(ref PostcardWriter writer, nuint value) => writer.WriteUInt64(value);

    public static bool TryRead(ref PostcardReader reader, out nuint value)
    {
        var start = reader.Position;
        var success = reader.TryReadUInt64(out var value64);
        value = (nuint)value64;
        return success && (value == value64 || reader.Fail(PostcardError.InvalidValue, start));
    }
}

/// <summary>nint as Rust's isize: always a 64-bit zigzag varint.</summary>
internal readonly struct IntPtrCodec : IValueCodec<nint>
{
    public static void Write(ref PostcardWriter writer, nint value) => writer.WriteInt64(value);

    public static bool TryRead(ref PostcardReader reader, out nint value)
    {
        var start = reader.Position;
        var success = reader.TryReadInt64(out var value64);
        value = (nint)value64;
        return success && (value == value64 || reader.Fail(PostcardError.InvalidValue, start));
    }
}

/// <summary>Rune as Rust's char.</summary>
internal readonly struct RuneCodec : IValueCodec<Rune>
{
    // A length prefix and at least one byte of UTF-8.
    public static int MinimumSize => 2;

    public static void Write(ref PostcardWriter writer, Rune value) => writer.WriteRune(value);

    public static bool TryRead(ref PostcardReader reader, out Rune value) => reader.TryReadRune(out value);
}

/// <summary>string: length-prefixed UTF-8. Null is rejected; nullable members are encoded as options.</summary>
internal readonly struct StringCodec : IValueCodec<string>
{
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Write(ref PostcardWriter writer, string value)
    {
        if (value is null)
            NullValue.Throw<string>();
        writer.WriteString(value);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out string value) =>
        reader.TryReadString(out value);
}
