using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text;
using Mosaik.Cli.Collections;

namespace Mosaik.Cli.Csv;

/// <summary>The dialect of a CSV file (docs/reference/csv.md). A null property means that the command line has not specified it.</summary>
internal sealed record CsvOptions
{
    private static readonly Option<bool> CsvOption = new("--csv") { Description = "Uses CSV with a header row instead of JSON Lines." };

    private static readonly Option<string> DelimiterOption = CreateChoice(
        "--delimiter", "The separator of CSV cells. Default: a comma for an export, and the separator of the header row for an import.", ",", ";", "|", "tab");

    private static readonly Option<string> DecimalOption = CreateChoice(
        "--decimal", "The decimal separator of CSV numbers. Default: a point for an export. An import refuses an ambiguous number.", "point", "comma");

    private static readonly Option<bool> VerbatimOption = new("--verbatim")
    {
        Description = "Writes CSV for a program such as PostgreSQL: with its spelling of bytes and durations, and without the marks that protect cells in a spreadsheet.",
    };

    private static readonly Option<bool> ProtectNumbersOption = new("--protect-numbers")
    {
        Description = "Writes CSV numbers as text if a spreadsheet may round or misread them, such as 123456789012 or 1.234. A sum skips them. Default: the export warns about them.",
    };

    private static readonly Option<bool> ArraysOption = new("--arrays") { Description = "Writes lists in CSV as PostgreSQL arrays, such as {1,2}. Default: lists are JSON." };

    private static readonly Option<string> EncodingOption = new("--encoding")
    {
        HelpName = "NAME",
        Description = "The character encoding of a CSV file without a byte order mark, such as windows-1252. Default: UTF-8.",
    };

    private static readonly Option<string> DateOrderOption = CreateChoice(
        "--date-order", "The order of day and month in CSV dates such as 01/02/2030. Default: the order that the column's other dates prove.", "dmy", "mdy");

    private static readonly Option<string> TimeZoneOption = new("--time-zone")
    {
        HelpName = "ZONE",
        Description = "The time zone of CSV times without an offset, such as UTC or Europe/Berlin. Default: such a time is refused where an offset is needed.",
    };

    private static readonly Option<string> NullOption = new("--null")
    {
        HelpName = "TEXT",
        Description = "The CSV cell that stands for null, with or without quotation marks. Default: an empty cell without quotation marks. An unquoted NULL or \\N is refused.",
    };

    private static readonly Option<string[]> ColumnOption = new("--column")
    {
        HelpName = "NAME=MEMBER",
        Description = "Maps a CSV column to a member of another name, such as id=key, or skips the column if MEMBER is empty. Can be repeated.",
    };

    private static readonly Option<string[]> TextOption = new("--text")
    {
        HelpName = "MEMBER",
        Description = "Reads the CSV cells of a member with its own converter as text, even if they look like numbers or other JSON. Can be repeated.",
    };

    public static Option[] ExportOptions => [CsvOption, DelimiterOption, DecimalOption, VerbatimOption, ProtectNumbersOption, ArraysOption];

    public static Option[] TableExportOptions => [.. ExportOptions, ColumnOption];

    public static Option[] ImportOptions => [CsvOption, DelimiterOption, DecimalOption, DateOrderOption, TimeZoneOption, NullOption, ColumnOption, TextOption, EncodingOption];

    public char? Delimiter { get; init; }

    public char? DecimalSeparator { get; init; }

    public bool IsVerbatim { get; init; }

    public bool ProtectsNumbers { get; init; }

    public bool WritesArrays { get; init; }

    public Encoding? Encoding { get; init; }

    public bool? IsDayFirst { get; init; }

    public TimeZoneInfo? TimeZone { get; init; }

    public string? Null { get; init; }

    public string[] TextMembers { get; init; } = [];

    public (string Name, string Member)[] Mappings { get; init; } = [];

    public static void AddTo(Command command, Option[] options)
    {
        foreach (var option in options)
            command.Options.Add(option);
        command.Validators.Add(result =>
        {
            if (!IsGiven(result, CsvOption) && Array.Find(options, option => IsGiven(result, option)) is { } dependent)
                result.AddError($"{dependent.Name} needs --csv");
            if (IsGiven(result, VerbatimOption) && IsGiven(result, ProtectNumbersOption))
                result.AddError("--protect-numbers cannot be combined with --verbatim, which writes no marks");
            if (result.GetResult(ColumnOption)?.Tokens.FirstOrDefault(static token => token.Value.LastIndexOf('=') < 1) is { } mapping)
                result.AddError($"--column must have the form NAME=MEMBER, or NAME= to skip a column, but is '{mapping.Value}'");
            if (result.GetResult(TimeZoneOption)?.Tokens is [var zone] && !TimeZoneInfo.TryFindSystemTimeZoneById(zone.Value, out _))
                result.AddError($"--time-zone must name a time zone such as UTC or Europe/Berlin, but is '{zone.Value}'");
            if (result.GetResult(EncodingOption)?.Tokens is [var encoding] && FindEncoding(encoding.Value) is null)
                result.AddError($"--encoding must name an encoding such as windows-1252 or utf-8, but is '{encoding.Value}'");
        });
    }

    /// <summary>Returns null unless the command line asks for CSV.</summary>
    public static CsvOptions? Read(ParseResult parseResult) => !parseResult.GetValue(CsvOption) ? null : new()
    {
        Delimiter = parseResult.GetValue(DelimiterOption) switch { null => null, "tab" => '\t', var text => text[0] },
        DecimalSeparator = parseResult.GetValue(DecimalOption) switch { null => null, "comma" => ',', _ => '.' },
        IsVerbatim = parseResult.GetValue(VerbatimOption),
        ProtectsNumbers = parseResult.GetValue(ProtectNumbersOption),
        WritesArrays = parseResult.GetValue(ArraysOption),
        Encoding = parseResult.GetValue(EncodingOption) is { } encoding ? FindEncoding(encoding) : null,
        IsDayFirst = parseResult.GetValue(DateOrderOption) is { } order ? order == "dmy" : null,
        TimeZone = parseResult.GetValue(TimeZoneOption) is { } zone ? TimeZoneInfo.FindSystemTimeZoneById(zone) : null,
        Null = parseResult.GetValue(NullOption),
        TextMembers = parseResult.GetValue(TextOption) ?? [],
        Mappings = Array.ConvertAll(parseResult.GetValue(ColumnOption) ?? [], static text => (text[..text.LastIndexOf('=')], text[(text.LastIndexOf('=') + 1)..])),
    };

    private static Encoding? FindEncoding(string name)
    {
        try
        {
            return CodePagesEncodingProvider.Instance.GetEncoding(name, EncoderFallback.ExceptionFallback, ImportFile.InvalidBytes)
                ?? Encoding.GetEncoding(name, EncoderFallback.ExceptionFallback, ImportFile.InvalidBytes);
        }
        catch (Exception error) when (error is ArgumentException or NotSupportedException)
        {
            return null; // the validator reports the name
        }
    }

    private static bool IsGiven(CommandResult result, Option option) => result.GetResult(option) is { Implicit: false };

    private static Option<string> CreateChoice(string name, string description, params string[] values)
    {
        var option = new Option<string>(name) { Description = description, HelpName = name == "--delimiter" ? "CHARACTER|tab" : string.Join('|', values) };
        option.AcceptOnlyFromAmong(values);
        return option;
    }
}
