namespace Mosaik.Postcard.Converters;

/// <summary>
/// TimeSpan as Duration: seconds u64, nanoseconds u32. Rust's longer ones, which stand for "no limit", are read as the
/// longest TimeSpan. A negative one is its magnitude with bit 32 of the nanoseconds set, which a reader of Duration refuses.
/// </summary>
internal readonly struct TimeSpanCodec : IValueCodec<TimeSpan>
{
    private const uint NanosecondsPerSecond = 1_000_000_000;
    private const ulong Negative = 1UL << 32;

    public static int MinimumSize => 2;

    public static void Write(ref PostcardWriter writer, TimeSpan value)
    {
        var (seconds, ticks) = Math.DivRem(value.Ticks, TimeSpan.TicksPerSecond);
        writer.WriteUInt64((ulong)Math.Abs(seconds));
        writer.WriteUInt64((ulong)(Math.Abs(ticks) * TimeSpan.NanosecondsPerTick) | (value < TimeSpan.Zero ? Negative : 0));
    }

    public static bool TryRead(ref PostcardReader reader, out TimeSpan value)
    {
        value = default;
        if (!reader.TryReadUInt64(out var seconds))
            return false;
        var start = reader.Position;
        if (!reader.TryReadUInt64(out var signed))
            return false;
        if (signed >= 2 * Negative)
            return reader.Fail(PostcardError.VarintRange, start);
        var nanoseconds = (uint)signed;

        // As in Rust, nanoseconds of more than one second carry into the seconds.
        var ticks = (((UInt128)seconds + (nanoseconds / NanosecondsPerSecond)) * (ulong)TimeSpan.TicksPerSecond)
            + ((nanoseconds % NanosecondsPerSecond) / (uint)TimeSpan.NanosecondsPerTick);
        if (signed >= Negative)
        {
            value = new TimeSpan((long)(0 - (ulong)ticks));
            return (ticks > 0 && ticks <= 1UL << 63) || reader.Fail(PostcardError.InvalidValue, start);
        }

        value = ticks < (ulong)TimeSpan.MaxValue.Ticks ? new TimeSpan((long)(ulong)ticks) : TimeSpan.MaxValue;
        return true;
    }
}

/// <summary>DateTimeOffset as an RFC 3339 string in UTC; reads the other forms of Rust too.</summary>
internal readonly struct DateTimeOffsetCodec : IValueCodec<DateTimeOffset>
{
    public static int MinimumSize => Instant.MinimumSize;

    public static void Write(ref PostcardWriter writer, DateTimeOffset value) =>
        Rfc3339.Write(ref writer, value.UtcTicks);

    public static bool TryRead(ref PostcardReader reader, out DateTimeOffset value)
    {
        var read = Instant.TryRead(ref reader, out var ticks);
        value = new DateTimeOffset(ticks, TimeSpan.Zero);
        return read;
    }
}

/// <summary>
/// DateTime as an RFC 3339 string whose suffix carries the kind: <c>Z</c> for UTC, <c>+00:00</c> for the UTC instant of a local time,
/// and <c>-00:00</c>, the standard's "offset unknown", for an unspecified one. Reads the other forms of Rust too, as UTC.
/// </summary>
internal readonly struct DateTimeCodec : IValueCodec<DateTime>
{
    public static int MinimumSize => Instant.MinimumSize;

    private static ReadOnlySpan<byte> Local => "+00:00"u8;

    private static ReadOnlySpan<byte> Unspecified => "-00:00"u8;

    public static void Write(ref PostcardWriter writer, DateTime value)
    {
        // The default value has always been written with Z.
        if (value.Kind == DateTimeKind.Local)
            Rfc3339.Write(ref writer, value.ToUniversalTime().Ticks, Local);
        else if (value.Kind == DateTimeKind.Unspecified && value.Ticks != 0)
            Rfc3339.Write(ref writer, value.Ticks, Unspecified);
        else
            Rfc3339.Write(ref writer, value.Ticks);
    }

    public static bool TryRead(ref PostcardReader reader, out DateTime value)
    {
        var start = reader.Position;
        value = default;
        if (!Instant.TryRead(ref reader, out var ticks))
            return false;
        var text = reader.Slice(start, reader.Position);
        var isText = text[0] == text.Length - 1;
        value = new DateTime(ticks, ticks == 0 || (isText && text.EndsWith(Unspecified)) ? DateTimeKind.Unspecified : DateTimeKind.Utc);
        if (isText && text.EndsWith(Local))
            value = value.ToLocalTime();
        return true;
    }
}

/// <summary>
/// The forms that moments have in Rust: chrono's <c>DateTime</c> (a text with an offset) and <c>NaiveDateTime</c> (one
/// without, taken as UTC), and the standard library's <c>SystemTime</c> (seconds u64 and nanoseconds u32 since 1970).
/// </summary>
internal static class Instant
{
    /// <summary>A <c>SystemTime</c> that can be told from a text.</summary>
    public const int MinimumSize = 3;

    private const byte MoreBytesFollow = 0x80;

    public static bool TryRead(ref PostcardReader reader, out long utcTicks)
    {
        // No such text is so long that its length takes two bytes, and since 1970-01-01 00:02:08 the seconds do.
        var isCount = !reader.IsCanonical && !reader.IsAtEnd && reader.Unread[0] >= MoreBytesFollow;
        return isCount ? TryReadCount(ref reader, out utcTicks) : Rfc3339.TryRead(ref reader, out utcTicks, needsOffset: reader.IsCanonical);
    }

    private static bool TryReadCount(ref PostcardReader reader, out long utcTicks)
    {
        var start = reader.Position;
        utcTicks = 0;
        if (!TimeSpanCodec.TryRead(ref reader, out var sinceEpoch))
            return false;
        if (sinceEpoch < TimeSpan.Zero || sinceEpoch > DateTime.MaxValue - DateTime.UnixEpoch)
            return reader.Fail(PostcardError.InvalidValue, start);
        utcTicks = DateTime.UnixEpoch.Ticks + sinceEpoch.Ticks;
        return true;
    }
}
