namespace Mosaik.Postcard.Converters;

/// <summary>Encodes DateOnly as the string <c>YYYY-MM-DD</c>, like Rust's chrono::NaiveDate.</summary>
internal readonly struct DateOnlyCodec : IValueCodec<DateOnly>
{
    private const int Length = 10;

    public static int MinimumSize => 1 + Length;

    public static void Write(ref PostcardWriter writer, DateOnly value)
    {
        writer.WriteByte(Length);
        var text = writer.Take(Length);
        Rfc3339.WriteDigits(text, 0, 4, value.Year);
        text[4] = (byte)'-';
        Rfc3339.WriteDigits(text, 5, 2, value.Month);
        text[7] = (byte)'-';
        Rfc3339.WriteDigits(text, 8, 2, value.Day);
    }

    public static bool TryRead(ref PostcardReader reader, out DateOnly value)
    {
        var start = reader.Position;
        value = default;
        if (!reader.TryReadUtf8(out var text))
            return false;
        if (text.Length != Length || !Rfc3339.TryParseDigits(text, 0, 4, out var year) || text[4] != '-'
            || !Rfc3339.TryParseDigits(text, 5, 2, out var month) || text[7] != '-' || !Rfc3339.TryParseDigits(text, 8, 2, out var day)
            || year < 1 || month is < 1 or > 12 || day < 1 || day > DateTime.DaysInMonth(year, month))
            return reader.Fail(PostcardError.InvalidValue, start);
        value = new DateOnly(year, month, day);
        return true;
    }
}

/// <summary>
/// Encodes TimeOnly as the string <c>hh:mm:ss</c> with an optional fraction of 3, 6 or 9 digits, like Rust's chrono::NaiveTime.
/// </summary>
internal readonly struct TimeOnlyCodec : IValueCodec<TimeOnly>
{
    private const int LengthWithoutFraction = 8;

    public static int MinimumSize => 1 + LengthWithoutFraction;

    public static void Write(ref PostcardWriter writer, TimeOnly value)
    {
        var fraction = (int)(value.Ticks % TimeSpan.TicksPerSecond);
        var length = LengthWithoutFraction + Rfc3339.GetFractionLength(fraction);
        writer.WriteByte((byte)length);
        var text = writer.Take(length);
        Rfc3339.WriteDigits(text, 0, 2, value.Hour);
        text[2] = (byte)':';
        Rfc3339.WriteDigits(text, 3, 2, value.Minute);
        text[5] = (byte)':';
        Rfc3339.WriteDigits(text, 6, 2, value.Second);
        Rfc3339.WriteFraction(text[LengthWithoutFraction..], fraction);
    }

    public static bool TryRead(ref PostcardReader reader, out TimeOnly value)
    {
        var start = reader.Position;
        value = default;
        if (!reader.TryReadUtf8(out var text))
            return false;
        if (text.Length < LengthWithoutFraction || !Rfc3339.TryParseDigits(text, 0, 2, out var hour) || text[2] != ':'
            || !Rfc3339.TryParseDigits(text, 3, 2, out var minute) || text[5] != ':' || !Rfc3339.TryParseDigits(text, 6, 2, out var second)
            || hour > 23 || minute > 59 || second > 60
            || !Rfc3339.TryParseFraction(text, LengthWithoutFraction, out var fraction, out var end) || end != text.Length)
            return reader.Fail(PostcardError.InvalidValue, start);

        // TimeOnly cannot represent a leap second, so use the last tick of second 59.
        value = second == 60
            ? new TimeOnly(new TimeOnly(hour, minute, 59).Ticks + TimeSpan.TicksPerSecond - 1)
            : new TimeOnly(new TimeOnly(hour, minute, second).Ticks + fraction);
        return true;
    }
}
