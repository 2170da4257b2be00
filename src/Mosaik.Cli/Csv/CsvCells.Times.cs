using System.Globalization;
using System.Text.RegularExpressions;

namespace Mosaik.Cli.Csv;

// Dates, times and durations.
internal sealed partial class CsvCells
{
    private static readonly string[] UnambiguousDates =
        ["yyyy-M-d", "yyyy/M/d", "yyyy.M.d", "yyyyMMdd", "d MMM yyyy", "d MMMM yyyy", "d-MMM-yyyy", "MMM d, yyyy", "MMMM d, yyyy", "MMM d yyyy", "MMMM d yyyy"];

    private static readonly string[] DayFirstDates = ["d/M/yyyy", "d.M.yyyy", "d-M-yyyy"], MonthFirstDates = ["M/d/yyyy", "M.d.yyyy", "M-d-yyyy"];
    private static readonly string[] Times = ["H:mm", "H:mm:ss.FFFFFFF", "h:mmtt", "h:mm:ss.FFFFFFFtt"];

    private readonly HashSet<(string Column, bool IsDayFirst)> _dateOrders = []; // the orders that the file's dates have proven

    [GeneratedRegex(@"^(?<date>.{1,20}?)((T|,? )(?<time>[0-9]{1,2}:[0-9:.,]+\s?([AP]M)?)\s?(?<zone>Z|UTC|GMT|[+-][0-9]{2}(:?[0-9]{2})?)?)?$", AnyCase, TimeoutMs)]
    private static partial Regex TimePattern { get; }

    [GeneratedRegex(@"^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}(\.[0-9]{1,9})?(Z|[+-][0-9]{2}:[0-9]{2})\z", RegexOptions.ExplicitCapture, TimeoutMs)]
    private static partial Regex ExportedInstantPattern { get; }

    [GeneratedRegex(@"^((?<days>[+-]?[0-9]{1,8}) days? ?)?((?<sign>[+-]?)(?<hours>[0-9]{1,9})(?<rest>:[0-5][0-9](:[0-5][0-9]([.,][0-9]{1,7})?)?))?\z", AnyCase, TimeoutMs)]
    private static partial Regex IntervalPattern { get; }

    [GeneratedRegex(@"\.[0-9]{6}0*[1-9][0-9]*(Z|[+-][0-9:]+)?\z", RegexOptions.ExplicitCapture, TimeoutMs)]
    private static partial Regex BelowMicrosecondPattern { get; }

    /// <summary>Notes the order of a date such as 31.01.2030, which then also applies to 01.02.2030 in the same column.</summary>
    public void LearnDateOrder(CsvColumn column, string cell)
    {
        if (cell.AsSpan().Trim().TrimStart(CsvTable.TextMarker).IndexOfAny("./-") is not (1 or 2))
            return;
        var text = TimePattern.Match(cell.Trim().TrimStart(CsvTable.TextMarker)).Groups["date"].Value;
        var isDayFirst = ParseDate(text, DayFirstDates) is not null;
        if (isDayFirst != (ParseDate(text, MonthFirstDates) is not null))
            _dateOrders.Add((column.Name, isDayFirst));
    }

    private static DateOnly? ParseDate(string text, string[] formats) =>
        DateOnly.TryParseExact(text, formats, CultureInfo.InvariantCulture, DateTimeStyles.None, out var date) ? date : null;

    private static TimeOnly ParseTimeOfDay(string text)
    {
        text = string.Concat(text.Where(static c => !char.IsWhiteSpace(c))).Replace(',', '.');
        if (text.Contains('.', StringComparison.Ordinal))
            text = text.TrimEnd('0').TrimEnd('.'); // postcard writes nanoseconds
        return TimeOnly.TryParseExact(text, Times, CultureInfo.InvariantCulture, DateTimeStyles.None, out var time)
            ? time
            : throw new FormatException("does not have a valid time of day, such as 12:00:00");
    }

    // Postcard stores the spelling, so the spelling of an export is kept.
    private static string ReadTimeOfDay(string text) => text is [_, _, ':', _, _, ':', _, _, ..] && text.All(static c => char.IsAsciiDigit(c) || c is ':' or '.')
        ? text
        : ParseTimeOfDay(text).ToString("HH:mm:ss.FFFFFFF", CultureInfo.InvariantCulture);

    /// <summary>Converts PostgreSQL's 36:00:00 and "1 day 12:00:00" to .NET's 1.12:00:00, which needs no conversion.</summary>
    private static string ReadDuration(string text)
    {
        if (IntervalPattern.Match(text) is not { Success: true, Length: > 0, Groups: var parts })
        {
            return text.Any(char.IsLetter)
                ? throw new FormatException("is not a duration such as 36:00:00 or 1 day 12:00:00; months and years have no fixed length")
                : text.Replace(',', '.');
        }

        var time = (Parse(parts["hours"]) * TimeSpan.TicksPerHour) + (parts["rest"].Success ? ParseTimeOfDay("0" + parts["rest"].Value).Ticks : 0);
        var ticks = (Parse(parts["days"]) * TimeSpan.TicksPerDay) + (parts["sign"].Value is "-" ? -time : time);
        return ticks >= long.MinValue && ticks <= long.MaxValue ? new TimeSpan((long)ticks).ToString("c") : throw new FormatException("is too long for a TimeSpan");

        static Int128 Parse(Group number) => number.Success ? int.Parse(number.ValueSpan, CultureInfo.InvariantCulture) : 0;
    }

    private WrittenCell WriteTime(CsvColumn column, string text, bool isVerbatim)
    {
        if (isVerbatim && BelowMicrosecondPattern.IsMatch(text))
            Warn(column, "has fractions of a microsecond, which PostgreSQL rounds unless its column is text");

        // PostgreSQL reads 1.02:00:00 as 1.02 days.
        if (isVerbatim && column.Kind == CellKind.Duration && TimeSpan.TryParseExact(text, "c", CultureInfo.InvariantCulture, out var span) && span.Days != 0
            && text.Split(':', 2) is [_, var rest])
            text = string.Create(CultureInfo.InvariantCulture, $"{span.Ticks / TimeSpan.TicksPerHour}:{rest}");
        if (column.Kind is CellKind.TimeOfDay or CellKind.Duration || text is not [>= '0' and <= '9', ..])
            return WriteText(text);

        // A spreadsheet converts a time without a zone, and keeps only its milliseconds.
        return new(text, IsText: true, NeedsMarker: text.Split('.') is [_, var fraction] && fraction.All(char.IsAsciiDigit));
    }

    private string ReadTime(CsvColumn column, string text)
    {
        if (column.Kind != CellKind.Date && ExportedInstantPattern.IsMatch(text))
            return text;
        var match = TimePattern.Match(text);
        var (dateText, timeText, zone) = (match.Groups["date"].Value, match.Groups["time"].Value, match.Groups["zone"].Value);
        var date = ParseDate(dateText, UnambiguousDates) ?? ReadNumericDate(column, dateText)
            ?? throw new FormatException("is not a date with a year of four digits, such as 2030-01-31 or 2030-01-31 12:00:00Z");
        var time = timeText is "" ? TimeOnly.MinValue : ParseTimeOfDay(timeText);
        if (column.Kind == CellKind.Date)
            return time == TimeOnly.MinValue ? date.ToString("O", CultureInfo.InvariantCulture) : throw new FormatException("has a time of day, but the member is a date");
        if (column.Kind == CellKind.Time && zone is "" && options.TimeZone is not null)
            Warn(column, "is a DateTime, to which --time-zone does not apply, so its times are stored without a zone; to store UTC times, append Z to them");

        // PostgreSQL writes UTC as +00. A DateTime with the offset +00:00 would be read as a local time.
        var local = date.ToDateTime(time);
        return local.ToString("yyyy-MM-dd'T'HH:mm:ss.FFFFFFF", CultureInfo.InvariantCulture) + zone switch
        {
            "" => column.Kind == CellKind.Instant ? FindOffset(local) : "",
            "+00" or [not ('+' or '-'), ..] => "Z",
            { Length: 3 } => zone + ":00",
            _ => zone, // the import inserts a missing colon
        };
    }

    private DateOnly? ReadNumericDate(CsvColumn column, string text)
    {
        var (dayFirst, monthFirst) = (ParseDate(text, DayFirstDates), ParseDate(text, MonthFirstDates));
        if (options.IsDayFirst is { } isDayFirst && (dayFirst ?? monthFirst) is not null)
            return (isDayFirst ? dayFirst : monthFirst) ?? throw new FormatException("is not a date in the order of --date-order");
        if (dayFirst is null || monthFirst is null || dayFirst == monthFirst)
            return dayFirst ?? monthFirst;
        return (_dateOrders.Contains((column.Name, true)), _dateOrders.Contains((column.Name, false))) switch
        {
            (true, false) => dayFirst,
            (false, true) => monthFirst,
            _ => throw new FormatException("is ambiguous, because the date may start with the day or the month; pass --date-order dmy or --date-order mdy"),
        };
    }

    private string FindOffset(DateTime local)
    {
        var zone = options.TimeZone ?? throw new FormatException("has no offset from UTC; pass the file's time zone with --time-zone, such as --time-zone UTC");
        if (zone.IsAmbiguousTime(local) || zone.IsInvalidTime(local))
            throw new FormatException($"is repeated or skipped by a clock change in {zone.Id}; add its offset");
        var offset = zone.GetUtcOffset(local);
        return offset == TimeSpan.Zero ? "Z" : (offset < TimeSpan.Zero ? "-" : "+") + offset.ToString(@"hh\:mm", CultureInfo.InvariantCulture);
    }
}
