using Cronos;
using Mosaik.Primitives;

namespace Mosaik.Jobs.Protocol.Schedules;

/// <summary>
/// Computes the occurrences of a cron expression in a time zone. Times are Unix milliseconds. The state machine must never use this class,
/// because time zone data differs between hosts.
/// </summary>
internal sealed class CronSchedule(CronExpression expression, TimeZoneInfo zone)
{
    /// <summary>A time after all occurrences: the start of the year 2400, which is within the range of Cronos.</summary>
    public const long Never = 13_569_465_600_000;

    /// <summary>The expression of a schedule that runs only when it is triggered.</summary>
    public const string Manual = "@manual";

    /// <summary>Parses an expression from the application.</summary>
    /// <exception cref="ArgumentException">The expression is too long or invalid, never occurs, or means something else in another scheduler.</exception>
    public static CronSchedule Parse(string cron, TimeZoneInfo zone)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(cron);

        // Cronos parses lists recursively, so a long list would overflow the stack.
        if (cron.Length > JobLimits.MaxTextLength)
            throw CreateException(cron, $"must have at most {JobLimits.MaxTextLength} characters, but has {cron.Length}.");
        if (CronDialects.FindConflict(SplitFields(cron)) is { } conflict)
            throw CreateException(cron, conflict);
        var schedule = new CronSchedule(
            TryParse(cron) ?? throw CreateException(
                cron,
                "must be a cron expression with five fields, such as \"0 3 * * *\", or with six fields if it starts with seconds. "
                + "Each number and step must be within its field's range, and names must have three letters. "
                + "A Quartz expression with seven fields must have * as its year, and names such as MON as its days of the week."),
            zone);
        if (!IsManual(cron) && schedule.FindNextOccurrence(afterTime: 0) == Never)
            throw CreateException(cron, $"never occurs. Check its day and month, or write \"{Manual}\" for a schedule that runs only when it is triggered.");
        return schedule;
    }

    /// <summary>Parses a stored rule, or returns null if this host does not know the time zone or the syntax.</summary>
    public static CronSchedule? FromRule(ScheduleRule rule) =>
        TimeZoneInfo.TryFindSystemTimeZoneById(rule.TimeZoneId, out var zone) && TryParse(rule.Cron) is { } parsed ? new(parsed, zone) : null;

    public static bool IsManual(string cron) => cron.AsSpan().Trim().Equals(Manual, StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns the first occurrence after a time, or <see cref="Never"/>.</summary>
    public long FindNextOccurrence(long afterTime)
    {
        var start = DateTimeOffset.FromUnixTimeMilliseconds(Math.Min(afterTime, Never));
        return expression.GetNextOccurrence(start, zone) is { } next ? Math.Min(Never, next.ToUnixTimeMilliseconds()) : Never;
    }

    public DateTimeOffset ToLocalTime(long time) => TimeZoneInfo.ConvertTime(DateTimeOffset.FromUnixTimeMilliseconds(time), zone);

    private static ArgumentException CreateException(string cron, string problem) => new($"\"{SettingText.Visible(cron)}\" {problem}", nameof(cron));

    private static string[] SplitFields(string cron) => cron.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);

    private static CronExpression? TryParse(string cron)
    {
        if (cron.Length > JobLimits.MaxTextLength)
            return null;
        if (IsManual(cron))
            return CronExpression.Parse("0 0 31 2 *"); // February 31 never occurs

        // Accept a Quartz expression by dropping its seventh field (the year), but only if its weekday is not a number. Quartz numbers
        // Sunday as 1 and cron as 0, so the job would run a day late. The digit in "MON#2" (the second Monday) is harmless.
        var fields = SplitFields(cron);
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
