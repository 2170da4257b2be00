using System.Buffers.Binary;
using System.Numerics;

namespace Mosaik.Postcard.Converters;

/// <summary>
/// Encodes BigInteger as Rust's BigInt: the sign (−1, 0 or 1 as i8), then the magnitude as u32 digits, least significant first.
/// </summary>
internal readonly struct BigIntegerCodec : IValueCodec<BigInteger>
{
    private const int DigitSize = sizeof(uint);

    public static int MinimumSize => 2;

    public static void Write(ref PostcardWriter writer, BigInteger value)
    {
        writer.WriteSByte((sbyte)value.Sign);
        var bytes = value.IsZero ? [] : BigInteger.Abs(value).ToByteArray(isUnsigned: true);
        writer.WriteCount((bytes.Length + DigitSize - 1) / DigitSize);
        Span<byte> digitBytes = stackalloc byte[DigitSize];
        for (var offset = 0; offset < bytes.Length; offset += DigitSize)
        {
            digitBytes.Clear();
            bytes.AsSpan(offset, Math.Min(DigitSize, bytes.Length - offset)).CopyTo(digitBytes);
            writer.WriteUInt32(BinaryPrimitives.ReadUInt32LittleEndian(digitBytes));
        }
    }

    public static bool TryRead(ref PostcardReader reader, out BigInteger value)
    {
        var start = reader.Position;
        value = default;
        if (!reader.TryReadSByte(out var sign) || !reader.TryReadCount(minimumElementSize: 1, out var count))
            return false;
        if (sign is < -1 or > 1 || count > Array.MaxLength / DigitSize)
            return reader.Fail(PostcardError.InvalidValue, start);
        var bytes = new byte[count * DigitSize]; // the allocation is bounded, because each digit needs at least one input byte
        for (var i = 0; i < count; i++)
        {
            if (!reader.TryReadUInt32(out var digit))
                return false;
            BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(i * DigitSize), digit);
        }

        value = new BigInteger(bytes, isUnsigned: true) * sign;
        return true;
    }
}
