using System.Buffers.Binary;
using Mosaik.Postcard;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Extracts an indexed member from a row's sort key (docs/protocol/index-keys.md#members-of-the-key). A path is a list of steps, of which the last
/// reads the member. The class accepts any bytes, and never throws.
/// </summary>
internal static class KeyFieldPath
{
    /// <summary>The steps, whose numbers are stored. A step from <see cref="SkipOptional"/> on also counts the steps of the optional value.</summary>
    public const byte Number = 0, Bytes = 1, DayNumber = 2, SignedEnum = 3, EnterOptional = 4, SkipOptional = 5;

    private const byte Zero = 0x80, Escape = 0xfe;

    /// <summary>Appends the member's index key.</summary>
    public static IndexKeyKind WriteKey(IndexMember member, scoped ReadOnlySpan<byte> sortKey, ref PostcardWriter writer)
    {
        var steps = member.KeySteps;
        for (var i = 0; i < steps.Length; i++)
        {
            var length = Measure(sortKey, steps[i]);
            if (length <= 0 || length > sortKey.Length)
                break;
            var field = sortKey[..length];
            sortKey = sortKey[length..];
            if (i == steps.Length - 1 && TryWrite(member, steps[i], field, ref writer))
                return IndexKeyKind.Value;
            if (steps[i] == EnterOptional && field is [Zero])
            {
                writer.WriteByte(IndexKeyWriter.Null);
                return IndexKeyKind.Null;
            }

            if (steps[i] >= SkipOptional && field is [Zero])
                i += steps[i] - SkipOptional;
        }

        writer.WriteByte(IndexKeyWriter.Invalid);
        return IndexKeyKind.Invalid;
    }

    // Returns the length of the first field, or 0. Inside a byte string, a zero is followed by a one.
    private static int Measure(ReadOnlySpan<byte> sortKey, byte step) => step == Bytes
        ? sortKey.IndexOf("\0\0"u8) is >= 0 and var end ? end + 2 : 0
        : sortKey is [>= Zero - 17 and <= Zero + 16 and var first, ..] ? 1 + (first >= Zero ? first - Zero : Zero - 1 - first) : 0;

    private static bool TryWrite(IndexMember member, byte step, scoped ReadOnlySpan<byte> field, ref PostcardWriter writer)
    {
        if (step == Bytes)
            return TryWriteBytes(member, field[..^2], ref writer);
        Span<byte> bits = stackalloc byte[16];
        bits.Fill(field[0] < Zero ? byte.MaxValue : byte.MinValue);
        field[1..].CopyTo(bits[^(field.Length - 1)..]);
        var number = BinaryPrimitives.ReadUInt128BigEndian(bits);
        return step switch
        {
            Number when member.Type == IndexType.Boolean => IndexKeyWriter.WriteBoolean(ref writer, number != 0),
            Number => TableKeyEncoder.WriteNumber(ref writer, number, isNegative: field[0] < Zero),
            DayNumber => TableKeyEncoder.WriteNumber(ref writer, unchecked((Int128)(int)number) * TimeSpan.TicksPerDay),
            SignedEnum => TableKeyEncoder.WriteNumber(ref writer, unchecked((long)number)),
            _ => false,
        };
    }

    private static bool TryWriteBytes(IndexMember member, scoped ReadOnlySpan<byte> escaped, ref PostcardWriter writer)
    {
        var bytes = escaped.Length <= IndexKeyWriter.MaxOrderedBytes ? stackalloc byte[escaped.Length] : new byte[escaped.Length];
        var length = 0;
        for (var i = 0; i < escaped.Length; i += escaped[i] is 0 or Escape ? 2 : 1)
            bytes[length++] = escaped[i] == Escape && i + 1 < escaped.Length ? escaped[i + 1] : escaped[i];
        return member.Type == IndexType.Guid
            ? length == 16 && IndexKeyWriter.WriteGuid(ref writer, new Guid(bytes[..length], bigEndian: true))
            : IndexKeyWriter.WriteString(ref writer, bytes[..length], member.IgnoresCase);
    }
}
