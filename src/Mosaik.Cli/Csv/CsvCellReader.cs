using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Mosaik.Codecs.Json;

namespace Mosaik.Cli.Csv;

/// <summary>
/// Converts the cells of one CSV file to the JSON of a JSON Lines import, which then validates the types. A spelling with two possible meanings
/// is refused unless an option decides.
/// </summary>
internal sealed partial class CsvCellReader(CsvOptions options, char delimiter)
{
    private const int TimeoutMs = 10_000;
    private const string ChooseDecimal = "pass --decimal point or --decimal comma";

    private static readonly string[] UnambiguousDates =
        ["yyyy-M-d", "yyyy/M/d", "yyyy.M.d", "yyyyMMdd", "d MMM yyyy", "d MMMM yyyy", "d-MMM-yyyy", "MMM d, yyyy", "MMMM d, yyyy", "MMM d yyyy", "MMMM d yyyy"];

    private static readonly string[] DayFirstDates = ["d/M/yyyy", "d.M.yyyy", "d-M-yyyy"], MonthFirstDates = ["M/d/yyyy", "M.d.yyyy", "M-d-yyyy"];
    private static readonly string[] Times = ["H:mm", "H:mm:ss.FFFFFFF", "h:mmtt", "h:mm:ss.FFFFFFFtt"];

    private string? _assumedPoint, _decimalComma; // examples that must not occur in one file

    [GeneratedRegex(@"^(?<sign>[+-]?)(?<digits>[.,]?[0-9][0-9.,'\u2019 \u00a0\u202f]*)(?<exponent>[eE][+-]?[0-9]+)?$", RegexOptions.ExplicitCapture, TimeoutMs)]
    private static partial Regex NumberPattern { get; }

    [GeneratedRegex("^[1-9][0-9]{0,2}[.,][0-9]{3}$", RegexOptions.None, TimeoutMs)]
    private static partial Regex AmbiguousNumberPattern { get; }

    [GeneratedRegex(@"^([0-9]*|[1-9][0-9]{0,2}(?<group>[^0-9])[0-9]{3}(\k<group>[0-9]{3})*)$", RegexOptions.ExplicitCapture, TimeoutMs)]
    private static partial Regex WholePartPattern { get; }

    [GeneratedRegex(
        @"^(?<date>.{1,20}?)((T|,? )(?<time>[0-9]{1,2}:[0-9:.]+)\s?(?<half>[AP]M)?\s?(?<zone>Z|UTC|GMT|[+-][0-9]{2}(:?[0-9]{2})?)?)?$",
        RegexOptions.ExplicitCapture | RegexOptions.IgnoreCase | RegexOptions.CultureInvariant, TimeoutMs)]
    private static partial Regex TimePattern { get; }

    public static bool IsJson(string text)
    {
        try
        {
            JsonText.Parse(text).Dispose();
            return true;
        }
        catch (FormatException)
        {
            return false; // the caller treats the cell as text
        }
    }

    /// <exception cref="FormatException">The cell is invalid or ambiguous.</exception>
    public JsonNode? Read(CellKind kind, string cell) => kind switch
    {
        CellKind.Text => cell,
        CellKind.Any when !IsJson(cell) => cell,
        CellKind.Json when !IsJson(cell) => throw new FormatException("is not JSON; in PostgreSQL, select the column with to_json"),
        CellKind.Any or CellKind.Json => JsonNode.Parse(cell, documentOptions: new JsonDocumentOptions { MaxDepth = JsonText.MaxDepth }),
        CellKind.Integer or CellKind.Decimal or CellKind.Float => ReadNumber(cell.Trim().Replace('\u2212', '-'), kind == CellKind.Integer),
        CellKind.Boolean => cell.Trim().ToUpperInvariant() switch
        {
            "TRUE" or "T" or "YES" or "Y" or "1" => true,
            "FALSE" or "F" or "NO" or "N" or "0" => false,
            _ => throw new FormatException("is not true or false; in a spreadsheet of another language, replace such words with 1 and 0"),
        },
        CellKind.Bytes when cell.StartsWith(@"\x", StringComparison.Ordinal) => Convert.ToBase64String(Convert.FromHexString(cell.AsSpan(2))),
        CellKind.Date or CellKind.Time or CellKind.Instant => ReadTime(cell.Trim(), kind),
        _ => cell.Trim(),
    };

    private static DateOnly? ParseDate(string text, string[] formats) =>
        DateOnly.TryParseExact(text, formats, CultureInfo.InvariantCulture, DateTimeStyles.None, out var date) ? date : null;

    private string ReadNumber(string text, bool isInteger)
    {
        if (!isInteger && text is "NaN" or "Infinity" or "-Infinity")
            return text;
        var match = NumberPattern.Match(text);
        if (!match.Success)
            throw new FormatException("is not a number; remove units and other formatting, or pass --null for a text that stands for null");
        var (digits, exponent) = (match.Groups["digits"].Value, match.Groups["exponent"].Value);
        if (isInteger && exponent is not "")
            throw new FormatException("has an exponent, so a spreadsheet may have dropped digits; format the column as text or as a number without decimals");
        var separator = options.DecimalSeparator ?? FindSeparator(digits, isInteger, hasExponent: exponent is not "");
        var parts = digits.Split(separator, 2);
        var fraction = parts is [_, var rest] ? rest : "";
        if (!WholePartPattern.IsMatch(parts[0]) || !fraction.All(char.IsAsciiDigit))
            throw new FormatException($"is not a number with the decimal separator '{separator}'");
        if (isInteger && fraction.AsSpan().ContainsAnyExcept('0'))
            throw new FormatException("is not an integer");
        var whole = string.Concat(parts[0].Where(char.IsAsciiDigit)).TrimStart('0').PadLeft(1, '0'); // equal keys must have one spelling
        return $"{match.Groups["sign"].Value.TrimStart('+')}{whole}{(isInteger || fraction is "" ? "" : "." + fraction)}{exponent}";
    }

    private char FindSeparator(string digits, bool isInteger, bool hasExponent)
    {
        if (digits.AsSpan().LastIndexOfAny('.', ',') is not (>= 0 and var position))
            return '.';
        var separator = digits[position];
        if (digits.AsSpan().Count(separator) > 1)
            separator = separator == '.' ? ',' : '.'; // only the separator of thousands can repeat
        var isAmbiguous = !hasExponent && AmbiguousNumberPattern.IsMatch(digits);

        // Standard CSV, as PostgreSQL and the export write it, has commas between cells and points in numbers.
        if (isAmbiguous && (isInteger || separator != '.' || delimiter != ','))
            throw new FormatException($"is ambiguous, because '{separator}' may separate decimals or thousands; {ChooseDecimal}");
        _assumedPoint ??= isAmbiguous ? digits : null;
        _decimalComma ??= separator == ',' ? digits : null;
        return _assumedPoint is null || _decimalComma is null
            ? separator
            : throw new FormatException($"is ambiguous, because the file has both {_assumedPoint} and {_decimalComma}; {ChooseDecimal}");
    }

    private string ReadTime(string text, CellKind kind)
    {
        var match = TimePattern.Match(text);
        var (dateText, timeText, zone) = (match.Groups["date"].Value, match.Groups["time"].Value, match.Groups["zone"].Value);
        if (timeText.Contains('.', StringComparison.Ordinal))
            timeText = timeText.TrimEnd('0').TrimEnd('.'); // postcard writes nanoseconds
        timeText += match.Groups["half"].Value;
        var date = ParseDate(dateText, UnambiguousDates) ?? ReadNumericDate(dateText)
            ?? throw new FormatException("is not a date with a year of four digits, such as 2030-01-31 or 2030-01-31 12:00:00Z");
        var time = TimeOnly.MinValue;
        if (timeText is not "" && !TimeOnly.TryParseExact(timeText, Times, CultureInfo.InvariantCulture, DateTimeStyles.None, out time))
            throw new FormatException("does not have a valid time of day, such as 12:00:00");
        if (kind == CellKind.Date)
            return time == TimeOnly.MinValue ? date.ToString("O", CultureInfo.InvariantCulture) : throw new FormatException("has a time of day, but the member is a date");

        // PostgreSQL writes UTC as +00. A DateTime with the offset +00:00 would be read as a local time.
        var local = date.ToDateTime(time);
        return local.ToString("yyyy-MM-dd'T'HH:mm:ss.FFFFFFF", CultureInfo.InvariantCulture) + zone switch
        {
            "" => kind == CellKind.Instant ? FindOffset(local) : "",
            "+00" or [not ('+' or '-'), ..] => "Z",
            { Length: 3 } => zone + ":00",
            _ => zone, // the import inserts a missing colon
        };
    }

    private DateOnly? ReadNumericDate(string text)
    {
        var (dayFirst, monthFirst) = (ParseDate(text, DayFirstDates), ParseDate(text, MonthFirstDates));
        if (options.IsDayFirst is { } isDayFirst && (dayFirst ?? monthFirst) is not null)
            return (isDayFirst ? dayFirst : monthFirst) ?? throw new FormatException("is not a date in the order of --date-order");
        return dayFirst is null || monthFirst is null || dayFirst == monthFirst
            ? dayFirst ?? monthFirst
            : throw new FormatException("is ambiguous, because the date may start with the day or the month; pass --date-order dmy or --date-order mdy");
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
