using Cronos;

namespace Mosaik.Jobs.Protocol.Schedules;

/// <summary>
/// Computes the occurrences of a cron expression in a time zone. Times are Unix milliseconds. The state machine must never use this class,
/// because time zone data differs between hosts.
/// </summary>
internal sealed class CronSchedule(CronExpression expression, TimeZoneInfo zone)
{
    /// <summary>A time after all occurrences: the start of the year 2400, which is within the range of Cronos.</summary>
    public const long Never = 13_569_465_600_000;

    /// <exception cref="ArgumentException">The expression is invalid or never occurs.</exception>
    public static CronSchedule Parse(string cron, TimeZoneInfo zone)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(cron);
        var schedule = TryParse(cron) is { } parsedExpression ? new CronSchedule(parsedExpression, zone) : throw new ArgumentException(
            $"\"{cron}\" must be a cron expression with five fields, such as \"0 3 * * *\", or with six fields if it starts with seconds. "
            + "A Quartz expression with seven fields must have * as its year, and names such as MON as its days of the week.", nameof(cron));
        return schedule.FindNextOccurrence(0) != Never ? schedule : throw new ArgumentException($"The cron expression \"{cron}\" never occurs. Check its day and month.", nameof(cron));
    }

    /// <summary>Parses a stored rule, or returns null if this host does not know the time zone or the syntax.</summary>
    public static CronSchedule? FromRule(ScheduleRule rule) =>
        TimeZoneInfo.TryFindSystemTimeZoneById(rule.TimeZoneId, out var zone) && TryParse(rule.Cron) is { } parsedExpression ? new(parsedExpression, zone) : null;

    /// <summary>Returns the first occurrence after a time, or <see cref="Never"/>.</summary>
    public long FindNextOccurrence(long afterTime) =>
        Math.Min(Never, expression.GetNextOccurrence(DateTimeOffset.FromUnixTimeMilliseconds(Math.Min(afterTime, Never)), zone)?.ToUnixTimeMilliseconds() ?? Never);

    public DateTimeOffset ToLocalTime(long time) => TimeZoneInfo.ConvertTime(DateTimeOffset.FromUnixTimeMilliseconds(time), zone);

    private static CronExpression? TryParse(string cron)
    {
        // Only Quartz has a seventh field. Quartz numbers Sunday as 1 and cron as 0, so a numeric day of the week would run a day late.
        var fields = cron.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
        if (fields is [_, _, _, _, _, var weekday, "*"] && !weekday.Split('#')[0].Any(char.IsAsciiDigit))
            fields = fields[..6];
        try
        {
            return fields is [] ? null : CronExpression.Parse(string.Join(' ', fields), fields.Length == 6 ? CronFormat.IncludeSeconds : CronFormat.Standard);
        }
        catch (Exception error) when (error is FormatException or MissingSeedException)
        {
            return null;
        }
    }
}
