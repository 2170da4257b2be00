namespace Mosaik.Postcard.Converters;

/// <summary>Encodes DateOnly as the string <c>YYYY-MM-DD</c>, like Rust's chrono::NaiveDate.</summary>
internal readonly struct DateOnlyCodec : IValueCodec<DateOnly>
{
    public static int MinimumSize => 1 + Rfc3339.DateLength;

    public static void Write(ref PostcardWriter writer, DateOnly value)
    {
        writer.WriteByte(Rfc3339.DateLength);
        Rfc3339.WriteDate(writer.Take(Rfc3339.DateLength), value);
    }

    public static bool TryRead(ref PostcardReader reader, out DateOnly value)
    {
        var start = reader.Position;
        value = default;
        if (!reader.TryReadUtf8(out var text))
            return false;
        return (text.Length == Rfc3339.DateLength && Rfc3339.TryParseDate(text, out value)) || reader.Fail(PostcardError.InvalidValue, start);
    }
}

/// <summary>
/// Encodes TimeOnly as the string <c>hh:mm:ss</c> with an optional fraction of 3, 6 or 9 digits, like Rust's chrono::NaiveTime.
/// </summary>
internal readonly struct TimeOnlyCodec : IValueCodec<TimeOnly>
{
    public static int MinimumSize => 1 + Rfc3339.MinTimeLength;

    public static void Write(ref PostcardWriter writer, TimeOnly value)
    {
        var length = Rfc3339.GetTimeLength(value);
        writer.WriteByte((byte)length);
        Rfc3339.WriteTime(writer.Take(length), value);
    }

    public static bool TryRead(ref PostcardReader reader, out TimeOnly value)
    {
        var start = reader.Position;
        value = default;
        if (!reader.TryReadUtf8(out var text))
            return false;
        if (!Rfc3339.TryParseTime(text, out var ticks, out var end) || end != text.Length)
            return reader.Fail(PostcardError.InvalidValue, start);
        value = new TimeOnly(ticks);
        return true;
    }
}
