using Mosaik.Primitives;

namespace Mosaik.Jobs.Protocol.Schedules;

/// <summary>Recognizes expressions of other schedulers that Cronos would run at other times than their authors may have meant.</summary>
internal static class CronDialects
{
    private const string WeekdayAdvice = "Write the days of the week as names, such as MON, MON-FRI, FRIL (the last Friday) or FRI#3 (the third Friday).";

    private static readonly string[] DayNames = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];

    /// <summary>Returns the conflict and its fix as the predicate of a sentence about the expression, or null.</summary>
    public static string? FindConflict(string[] fields) => fields switch
    {
        [var first, ..] when first.StartsWith("TZ=", StringComparison.Ordinal) || first.StartsWith("CRON_TZ=", StringComparison.Ordinal) =>
            "must not contain a time zone. Pass the time zone as a separate argument.",

        // EventBridge requires ? as one of its two day fields, which are the hour and the month if the first field is read as seconds.
        [_, _, "?", _, _, _] or [_, _, _, _, "?", _] =>
            "has the format of Amazon EventBridge, which ends with the year, but an expression with six fields must start with seconds. "
            + "Write only the first five fields, without cron( ), and with * instead of ?. "
            + (HasAmbiguousNumber(fields[4]) ? $"EventBridge numbers Sunday as 1, but cron numbers Monday as 1. {WeekdayAdvice}" : "The year is not supported."),

        // Quartz requires ? as the day of the month whenever the day of the week is restricted.
        [_, _, _, "?", _, var weekdays, ..] when HasAmbiguousNumber(weekdays) =>
            $"is ambiguous, because Quartz numbers Sunday as 1, but cron numbers Monday as 1. Its days are {NameDays(weekdays, sunday: 0)} here, "
            + $"and {NameDays(weekdays, sunday: 1)} in Quartz. {WeekdayAdvice}",
        _ => null,
    };

    private static string NameDays(string weekdays, int sunday) => SettingText.Visible(string.Concat(weekdays.Select((symbol, i) =>
        symbol is >= '1' and <= '7' && (i == 0 || weekdays[i - 1] is ',' or '-') ? DayNames[(symbol - '0' - sunday) % 7] : $"{symbol}")));

    /// <summary>
    /// Whether Quartz would read other days than cron. A number after / or # is not a day, 1-7 is every day in both, and only cron has a day 0.
    /// </summary>
    private static bool HasAmbiguousNumber(string weekdays)
    {
        string[] days = [.. weekdays.Split(',').SelectMany(static item => item.Split('/', '#')[0].Split('-'))];
        return weekdays != "1-7" && !Array.Exists(days, static day => day is "0" or "0L") && Array.Exists(days, static day => day.Any(char.IsAsciiDigit));
    }
}
