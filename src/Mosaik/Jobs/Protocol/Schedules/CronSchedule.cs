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
        var parsedExpression = TryParse(cron) ?? throw new ArgumentException(
            $"\"{cron}\" must be a cron expression with five fields, such as \"0 3 * * *\", or with six fields if it starts with seconds. "
            + "A Quartz expression with seven fields must have * as its year, and names such as MON as its days of the week.", nameof(cron));
        var schedule = new CronSchedule(parsedExpression, zone);
        if (schedule.FindNextOccurrence(afterTime: 0) == Never)
            throw new ArgumentException($"The cron expression \"{cron}\" never occurs. Check its day and month.", nameof(cron));
        return schedule;
    }

    /// <summary>Parses a stored rule, or returns null if this host does not know the time zone or the syntax.</summary>
    public static CronSchedule? FromRule(ScheduleRule rule) =>
        TimeZoneInfo.TryFindSystemTimeZoneById(rule.TimeZoneId, out var zone) && TryParse(rule.Cron) is { } parsed ? new(parsed, zone) : null;

    /// <summary>Returns the first occurrence after a time, or <see cref="Never"/>.</summary>
    public long FindNextOccurrence(long afterTime)
    {
        var start = DateTimeOffset.FromUnixTimeMilliseconds(Math.Min(afterTime, Never));
        return expression.GetNextOccurrence(start, zone) is { } next ? Math.Min(Never, next.ToUnixTimeMilliseconds()) : Never;
    }

    public DateTimeOffset ToLocalTime(long time) => TimeZoneInfo.ConvertTime(DateTimeOffset.FromUnixTimeMilliseconds(time), zone);

    private static CronExpression? TryParse(string cron)
    {
        // Accept a Quartz expression by dropping its seventh field (the year), but only if its weekday is not a number. Quartz numbers
        // Sunday as 1 and cron as 0, so the job would run a day late. The digit in "MON#2" (the second Monday) is harmless.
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
