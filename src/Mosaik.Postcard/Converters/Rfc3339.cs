using System.Globalization;

namespace Mosaik.Postcard.Converters;

/// <summary>
/// Formats and parses RFC 3339 timestamps of the form <c>YYYY-MM-DDThh:mm:ss[.fraction]Z</c>. Formatting uses the fewest fractional digits
/// (0, 3, 6 or 9) that lose no precision. Parsing accepts any UTC offset and any number of fractional digits, and truncates to 100 ns.
/// </summary>
internal static class Rfc3339
{
    public const int DateLength = 10, MinTimeLength = 8;
    private const int TimeStart = DateLength + 1;
    private const int MillisecondsLength = 4, MicrosecondsLength = 7, NanosecondsLength = 10; // of a fraction, with its decimal point
    private const int TicksPerMillisecond = (int)TimeSpan.TicksPerMillisecond;

    public static void Write(ref PostcardWriter writer, long utcTicks) => Write(ref writer, utcTicks, "Z"u8);

    /// <summary>Writes a timestamp as a string. <paramref name="offset"/> is appended as text, and does not shift the time.</summary>
    public static void Write(ref PostcardWriter writer, long utcTicks, scoped ReadOnlySpan<byte> offset)
    {
        var (date, time) = new DateTime(utcTicks, DateTimeKind.Utc);
        var length = TimeStart + GetTimeLength(time) + offset.Length;
        writer.WriteByte((byte)length); // the string's varint length prefix, which fits into one byte
        var text = writer.Take(length);
        WriteDate(text, date);
        text[DateLength] = (byte)'T';
        WriteTime(text[TimeStart..^offset.Length], time);
        offset.CopyTo(text[^offset.Length..]);
    }

    /// <summary>Reads a timestamp. If <paramref name="requireOffset"/> is false, a missing offset means UTC.</summary>
    public static bool TryRead(ref PostcardReader reader, out long utcTicks, bool requireOffset = true)
    {
        var start = reader.Position;
        utcTicks = 0;
        if (!reader.TryReadUtf8(out var text))
            return false;
        return TryParse(text, requireOffset, out utcTicks) || reader.Fail(PostcardError.InvalidValue, start);
    }

    public static int GetTimeLength(TimeOnly time) => MinTimeLength + GetFractionLength((int)(time.Ticks % TimeSpan.TicksPerSecond));

    public static void WriteDate(Span<byte> text, DateOnly date) => date.TryFormat(text, out _, "O", CultureInfo.InvariantCulture);

    /// <summary>Fills <paramref name="text"/>, whose length must be the result of <see cref="GetTimeLength"/>.</summary>
    public static void WriteTime(Span<byte> text, TimeOnly time)
    {
        time.TryFormat(text, out _, "R", CultureInfo.InvariantCulture); // HH:mm:ss
        WriteFraction(text[MinTimeLength..], (int)(time.Ticks % TimeSpan.TicksPerSecond));
    }

    /// <summary>Parses the first <see cref="DateLength"/> bytes, which must exist.</summary>
    public static bool TryParseDate(scoped ReadOnlySpan<byte> text, out DateOnly date)
    {
        date = default;
        if (!TryParseDigits(text, 0, 4, out var year) || !TryParseDigits(text, 5, 2, out var month) || !TryParseDigits(text, 8, 2, out var day))
            return false;
        if (text[4] != '-' || text[7] != '-')
            return false;
        if (year < 1 || month is < 1 or > 12 || day < 1 || day > DateTime.DaysInMonth(year, month))
            return false;
        date = new DateOnly(year, month, day);
        return true;
    }

    /// <summary>Parses a leading time of day. .NET has no leap seconds, so second 60 becomes the last tick of second 59.</summary>
    public static bool TryParseTime(scoped ReadOnlySpan<byte> text, out long ticks, out int end)
    {
        (ticks, end) = (0, 0);
        if (text.Length < MinTimeLength || text[2] != ':' || text[5] != ':')
            return false;
        if (!TryParseDigits(text, 0, 2, out var hour) || !TryParseDigits(text, 3, 2, out var minute) || !TryParseDigits(text, 6, 2, out var second))
            return false;
        var isInRange = hour <= 23 && minute <= 59 && second <= 60;
        if (!isInRange || !TryParseFraction(text, MinTimeLength, out var fraction, out end))
            return false;
        ticks = new TimeSpan(hour, minute, second).Ticks + (second == 60 ? -1 : fraction);
        return true;
    }

    private static bool TryParse(scoped ReadOnlySpan<byte> text, bool requireOffset, out long utcTicks)
    {
        utcTicks = 0;
        if (text.Length < TimeStart || (char)text[DateLength] is not ('T' or 't' or ' '))
            return false;
        if (!TryParseDate(text, out var date) || !TryParseTime(text[TimeStart..], out var timeTicks, out var timeLength))
            return false;
        var suffix = text[(TimeStart + timeLength)..];
        long offset = 0;
        if ((requireOffset || !suffix.IsEmpty) && !TryParseOffset(suffix, out offset))
            return false;
        utcTicks = (date.DayNumber * TimeSpan.TicksPerDay) + timeTicks - offset;
        var inRange = utcTicks >= 0 && utcTicks <= DateTime.MaxValue.Ticks;
        utcTicks = inRange ? utcTicks : 0;
        return inRange;
    }

    /// <summary>Parses an optional fraction of a second, truncated to 100 ns.</summary>
    private static bool TryParseFraction(scoped ReadOnlySpan<byte> text, int start, out long ticks, out int end)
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
            return (char)text[0] is 'Z' or 'z';
        if (text is not [(byte)'+' or (byte)'-', _, _, (byte)':', _, _])
            return false;
        if (!TryParseDigits(text, 1, 2, out var hours) || !TryParseDigits(text, 4, 2, out var minutes) || hours > 23 || minutes > 59)
            return false;
        ticks = ((hours * 60L) + minutes) * TimeSpan.TicksPerMinute * (text[0] == '-' ? -1 : 1);
        return true;
    }

    private static int GetFractionLength(int ticks) => ticks switch
    {
        0 => 0,
        _ when ticks % TicksPerMillisecond == 0 => MillisecondsLength,
        _ when ticks % (int)TimeSpan.TicksPerMicrosecond == 0 => MicrosecondsLength,
        _ => NanosecondsLength,
    };

    /// <summary>Writes a fraction into a span of <see cref="GetFractionLength"/> bytes.</summary>
    private static void WriteFraction(Span<byte> text, int ticks)
    {
        if (text.IsEmpty)
            return;
        text[0] = (byte)'.';
        var value = text.Length switch
        {
            MillisecondsLength => ticks / TicksPerMillisecond,
            MicrosecondsLength => ticks / (int)TimeSpan.TicksPerMicrosecond,
            _ => ticks * (int)TimeSpan.NanosecondsPerTick,
        };
        for (var i = text.Length - 1; i > 0; i--)
        {
            text[i] = (byte)('0' + (value % 10));
            value /= 10;
        }
    }

    private static bool TryParseDigits(scoped ReadOnlySpan<byte> text, int index, int digits, out int value)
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
