namespace Mosaik.Postcard.Converters;

/// <summary>
/// Formats and parses RFC 3339 timestamps of the form <c>YYYY-MM-DDThh:mm:ss[.fraction]Z</c>. Formatting uses the fewest fractional digits
/// (0, 3, 6 or 9) that lose no precision. Parsing accepts any UTC offset and any number of fractional digits, and truncates to 100 ns.
/// </summary>
internal static class Rfc3339
{
    /// <summary>The length of <c>YYYY-MM-DDThh:mm:ss</c>.</summary>
    private const int LengthWithoutFraction = 19;

    private const int TicksPerMillisecond = (int)TimeSpan.TicksPerMillisecond;

    public static void Write(ref PostcardWriter writer, long utcTicks) => Write(ref writer, utcTicks, "Z"u8);

    public static void Write(ref PostcardWriter writer, long utcTicks, scoped ReadOnlySpan<byte> offset)
    {
        var time = new DateTime(utcTicks, DateTimeKind.Utc);
        var fraction = (int)(utcTicks % TimeSpan.TicksPerSecond);
        var length = LengthWithoutFraction + GetFractionLength(fraction) + offset.Length;
        writer.WriteByte((byte)length);
        var text = writer.Take(length);
        WriteDigits(text, 0, 4, time.Year);
        text[4] = (byte)'-';
        WriteDigits(text, 5, 2, time.Month);
        text[7] = (byte)'-';
        WriteDigits(text, 8, 2, time.Day);
        text[10] = (byte)'T';
        WriteDigits(text, 11, 2, time.Hour);
        text[13] = (byte)':';
        WriteDigits(text, 14, 2, time.Minute);
        text[16] = (byte)':';
        WriteDigits(text, 17, 2, time.Second);
        WriteFraction(text[LengthWithoutFraction..^offset.Length], fraction);
        offset.CopyTo(text[^offset.Length..]);
    }

    /// <summary>Reads a timestamp. If <paramref name="needsOffset"/> is false, a missing offset means UTC.</summary>
    public static bool TryRead(ref PostcardReader reader, out long utcTicks, bool needsOffset = true)
    {
        var start = reader.Position;
        utcTicks = 0;
        if (!reader.TryReadUtf8(out var text))
            return false;
        return TryParse(text, needsOffset, out utcTicks) || reader.Fail(PostcardError.InvalidValue, start);
    }

    private static bool TryParse(scoped ReadOnlySpan<byte> text, bool needsOffset, out long utcTicks)
    {
        utcTicks = 0;
        if (text.Length < LengthWithoutFraction
            || !TryParseDigits(text, 0, 4, out var year) || text[4] != '-'
            || !TryParseDigits(text, 5, 2, out var month) || text[7] != '-'
            || !TryParseDigits(text, 8, 2, out var day) || (text[10] | 0x20) is not ('t' or ' ')
            || !TryParseDigits(text, 11, 2, out var hour) || text[13] != ':'
            || !TryParseDigits(text, 14, 2, out var minute) || text[16] != ':'
            || !TryParseDigits(text, 17, 2, out var second))
            return false;

        // DateTime cannot represent a leap second, so it maps to the last tick of second 59.
        var isLeapSecond = second == 60;
        if (year < 1 || month is < 1 or > 12 || day < 1 || day > DateTime.DaysInMonth(year, month)
            || hour > 23 || minute > 59 || second > 60)
            return false;
        long offset = 0;
        if (!TryParseFraction(text, LengthWithoutFraction, out var fraction, out var index)
            || !((index == text.Length && !needsOffset) || TryParseOffset(text[index..], out offset)))
            return false;
        var localTicks = new DateTime(year, month, day, hour, minute, isLeapSecond ? 59 : second, DateTimeKind.Utc).Ticks
            + (isLeapSecond ? TimeSpan.TicksPerSecond - 1 : fraction);
        utcTicks = localTicks - offset;
        var inRange = utcTicks >= 0 && utcTicks <= DateTime.MaxValue.Ticks;
        utcTicks = inRange ? utcTicks : 0;
        return inRange;
    }

    /// <summary>Parses an optional fraction of a second, truncated to 100 ns.</summary>
    public static bool TryParseFraction(scoped ReadOnlySpan<byte> text, int start, out long ticks, out int end)
    {
        ticks = 0;
        end = start;
        if (start == text.Length || text[start] != '.')
            return true;
        var scale = TimeSpan.TicksPerSecond;
        for (end = start + 1; end < text.Length && char.IsAsciiDigit((char)text[end]); end++)
        {
            scale /= 10;
            ticks += (text[end] - '0') * scale;
        }

        return end > start + 1;
    }

    private static bool TryParseOffset(scoped ReadOnlySpan<byte> text, out long ticks)
    {
        ticks = 0;
        if (text.Length == 1)
            return (text[0] | 0x20) == 'z';
        if (text.Length != 6 || text[3] != ':' || text[0] is not ((byte)'+' or (byte)'-')
            || !TryParseDigits(text, 1, 2, out var hours) || !TryParseDigits(text, 4, 2, out var minutes) || hours > 23 || minutes > 59)
            return false;
        ticks = ((hours * 60L) + minutes) * TimeSpan.TicksPerMinute * (text[0] == '-' ? -1 : 1);
        return true;
    }

    /// <summary>Returns the number of characters needed for the fractional seconds: none, or a decimal point plus 3, 6 or 9 digits.</summary>
    public static int GetFractionLength(int ticks) =>
        ticks == 0 ? 0 : ticks % TicksPerMillisecond == 0 ? 4 : ticks % 10 == 0 ? 7 : 10;

    /// <summary>Writes a fraction into a span of <see cref="GetFractionLength"/> bytes.</summary>
    public static void WriteFraction(Span<byte> text, int ticks)
    {
        if (text.IsEmpty)
            return;
        text[0] = (byte)'.';
        WriteDigits(text, 1, text.Length - 1, text.Length == 4 ? ticks / TicksPerMillisecond : text.Length == 7 ? ticks / 10 : ticks * 100);
    }

    /// <summary>Writes a number with leading zeros.</summary>
    public static void WriteDigits(Span<byte> text, int index, int digits, int value)
    {
        for (var i = index + digits - 1; i >= index; i--)
        {
            text[i] = (byte)('0' + (value % 10));
            value /= 10;
        }
    }

    /// <summary>Parses a number with a fixed count of digits.</summary>
    public static bool TryParseDigits(scoped ReadOnlySpan<byte> text, int index, int digits, out int value)
    {
        value = 0;
        for (var i = index; i < index + digits; i++)
        {
            if (!char.IsAsciiDigit((char)text[i]))
                return false;
            value = (value * 10) + (text[i] - '0');
        }

        return true;
    }
}
