namespace Mosaik.Postcard.Converters;

/// <summary>
/// Encodes TimeSpan as Rust's Duration: u64 seconds and u32 nanoseconds. A Duration that is too large for TimeSpan is treated as unlimited
/// and read as TimeSpan.MaxValue. A negative TimeSpan is written as its absolute value, with bit 32 of the nanoseconds field set. Rust
/// cannot read negative values.
/// </summary>
internal readonly struct TimeSpanCodec : IValueCodec<TimeSpan>
{
    private const uint NanosecondsPerSecond = 1_000_000_000;
    private const ulong NegativeFlag = 1UL << 32;

    public static int MinimumSize => 2;

    public static void Write(ref PostcardWriter writer, TimeSpan value)
    {
        var (seconds, ticks) = Math.DivRem(value.Ticks, TimeSpan.TicksPerSecond);
        writer.WriteUInt64((ulong)Math.Abs(seconds));
        writer.WriteUInt64((ulong)(Math.Abs(ticks) * TimeSpan.NanosecondsPerTick) | (value < TimeSpan.Zero ? NegativeFlag : 0));
    }

    public static bool TryRead(ref PostcardReader reader, out TimeSpan value)
    {
        value = default;
        if (!reader.TryReadUInt64(out var seconds))
            return false;
        var start = reader.Position;
        if (!reader.TryReadUInt64(out var nanosecondsAndSign))
            return false;
        if (nanosecondsAndSign >= 2 * NegativeFlag) // a bit above the flag is set
            return reader.Fail(PostcardError.VarintRange, start);
        var nanoseconds = (uint)nanosecondsAndSign;

        // As in Rust, whole seconds in the nanoseconds field are added to the seconds.
        var ticks = (((UInt128)seconds + (nanoseconds / NanosecondsPerSecond)) * (ulong)TimeSpan.TicksPerSecond)
            + ((nanoseconds % NanosecondsPerSecond) / (uint)TimeSpan.NanosecondsPerTick);
        if (nanosecondsAndSign >= NegativeFlag)
        {
            const ulong MaxMagnitude = 1UL << 63; // that of long.MinValue
            value = new TimeSpan((long)(0 - (ulong)ticks));
            return (ticks > 0 && ticks <= MaxMagnitude) || reader.Fail(PostcardError.InvalidValue, start);
        }

        value = ticks < (ulong)TimeSpan.MaxValue.Ticks ? new TimeSpan((long)(ulong)ticks) : TimeSpan.MaxValue;
        return true;
    }
}

/// <summary>Encodes DateTimeOffset as an RFC 3339 string in UTC. It reads all formats of <see cref="RustTimestamp"/>.</summary>
internal readonly struct DateTimeOffsetCodec : IValueCodec<DateTimeOffset>
{
    public static int MinimumSize => RustTimestamp.MinimumSize;

    public static void Write(ref PostcardWriter writer, DateTimeOffset value) =>
        Rfc3339.Write(ref writer, value.UtcTicks);

    public static bool TryRead(ref PostcardReader reader, out DateTimeOffset value)
    {
        var success = RustTimestamp.TryRead(ref reader, out var ticks);
        value = new DateTimeOffset(ticks, TimeSpan.Zero);
        return success;
    }
}

/// <summary>
/// Encodes DateTime as an RFC 3339 string. The suffix records the DateTimeKind: <c>Z</c> for Utc, <c>+00:00</c> for Local (after conversion
/// to UTC), and <c>-00:00</c> (the RFC's "unknown offset") for Unspecified. All other formats that <see cref="RustTimestamp"/> accepts are
/// read as UTC.
/// </summary>
internal readonly struct DateTimeCodec : IValueCodec<DateTime>
{
    public static int MinimumSize => RustTimestamp.MinimumSize;

    private static ReadOnlySpan<byte> LocalSuffix => "+00:00"u8;

    private static ReadOnlySpan<byte> UnspecifiedSuffix => "-00:00"u8;

    public static void Write(ref PostcardWriter writer, DateTime value)
    {
        // default(DateTime) is written with Z, for compatibility with existing data.
        if (value.Kind == DateTimeKind.Local)
            Rfc3339.Write(ref writer, value.ToUniversalTime().Ticks, LocalSuffix);
        else if (value.Kind == DateTimeKind.Unspecified && value.Ticks != 0)
            Rfc3339.Write(ref writer, value.Ticks, UnspecifiedSuffix);
        else
            Rfc3339.Write(ref writer, value.Ticks);
    }

    public static bool TryRead(ref PostcardReader reader, out DateTime value)
    {
        var start = reader.Position;
        value = default;
        if (!RustTimestamp.TryRead(ref reader, out var ticks))
            return false;
        var text = reader.Slice(start, reader.Position);
        var isText = text[0] == text.Length - 1; // a string starts with its one-byte length; a SystemTime does not
        var isUnspecified = ticks == 0 || (isText && text.EndsWith(UnspecifiedSuffix)); // zero ticks is default(DateTime)
        value = new DateTime(ticks, isUnspecified ? DateTimeKind.Unspecified : DateTimeKind.Utc);
        if (isText && text.EndsWith(LocalSuffix))
            value = value.ToLocalTime();
        return true;
    }
}

/// <summary>
/// Reads Rust's timestamp formats: chrono's <c>DateTime</c> (a string with an offset) and <c>NaiveDateTime</c> (a string without one, read
/// as UTC), and the standard library's <c>SystemTime</c> (u64 seconds and u32 nanoseconds since 1970).
/// </summary>
internal static class RustTimestamp
{
    /// <summary>The minimum encoded size in bytes: a <c>SystemTime</c> with two bytes of seconds and one byte of nanoseconds.</summary>
    public const int MinimumSize = 3;

    private const byte ContinuationBit = 0x80;

    public static bool TryRead(ref PostcardReader reader, out long utcTicks)
    {
        // The first varint identifies the format. A timestamp string starts with a one-byte length. A SystemTime starts with its seconds,
        // which need at least two bytes for any time from 1970-01-01 00:02:08 onward. A canonical (strict) reader accepts only strings.
        var isSystemTime = !reader.IsCanonical && !reader.IsAtEnd && reader.Unread[0] >= ContinuationBit;
        return isSystemTime ? TryReadSystemTime(ref reader, out utcTicks) : Rfc3339.TryRead(ref reader, out utcTicks, requireOffset: reader.IsCanonical);
    }

    private static bool TryReadSystemTime(ref PostcardReader reader, out long utcTicks)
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
