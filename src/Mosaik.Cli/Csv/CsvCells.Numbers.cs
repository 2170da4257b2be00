using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Mosaik.Cli.Csv;

// Integers, decimals and floating-point numbers.
internal sealed partial class CsvCells
{
    private const int SpreadsheetDigits = 15;
    private const int ExcelCharacters = 11; // Excel shows no more of a number, and saves CSV as it is shown
    private const string ChooseDecimal = "pass --decimal point or --decimal comma";

    private string? _assumedPoint, _decimalComma; // examples that must not occur in one file

    [GeneratedRegex(@"^(?<sign>[+-]?)(?<digits>[.,]?[0-9][0-9.,'\u2019 \u00a0\u202f]*)(?<exponent>[eE][+-]?[0-9]+)?$", RegexOptions.ExplicitCapture, TimeoutMs)]
    private static partial Regex NumberPattern { get; }

    [GeneratedRegex("^[1-9][0-9]{0,2}[.,][0-9]{3}$", RegexOptions.None, TimeoutMs)]
    private static partial Regex AmbiguousNumberPattern { get; }

    [GeneratedRegex(@"^([0-9]*|[1-9][0-9]{0,2}(?<group>[^0-9])[0-9]{3}(\k<group>[0-9]{3})*)$", RegexOptions.ExplicitCapture, TimeoutMs)]
    private static partial Regex WholePartPattern { get; }

    [GeneratedRegex(@"^-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?\z", RegexOptions.ExplicitCapture, TimeoutMs)]
    private static partial Regex JsonNumberPattern { get; }

    // A spreadsheet of another language reads three decimals as thousands. Scientific notation is rounded to two decimals, or underflows.
    [GeneratedRegex(@"\.[0-9]{3}\z|\.[0-9]{3,}[eE]|[eE]-3[0-9]{2}", RegexOptions.None, TimeoutMs)]
    private static partial Regex MisreadNumberPattern { get; }

    private WrittenCell WriteNumber(CsvColumn column, string text, bool isVerbatim, char decimalSeparator)
    {
        if (!JsonNumberPattern.IsMatch(text))
            return WriteText(text);
        var isNumeric = column.Kind is CellKind.Integer or CellKind.Decimal or CellKind.Float; // any other column is read as JSON, which has no decimal comma
        var cell = new WrittenCell(isNumeric ? text.Replace('.', decimalSeparator) : text, IsText: false, NeedsMarker: false);
        var isLong = text.TrimStart('-', '0', '.').Count(char.IsAsciiDigit) > SpreadsheetDigits;
        if (isVerbatim || !(text.Length > ExcelCharacters || MisreadNumberPattern.IsMatch(text) || (!isNumeric && text.Any(char.IsLetter))))
            return cell;
        if (options.ProtectsNumbers)
            return cell with { NeedsMarker = true };

        // A spreadsheet has no number that could hold these digits, and a rounded id would name another row.
        if (isLong && column.Kind != CellKind.Float)
        {
            if (column.Kind == CellKind.Decimal)
                Warn(column, "has numbers of more than 15 digits, which are written as text, so that a spreadsheet neither rounds nor adds them; for plain numbers, pass --verbatim");
            return cell with { NeedsMarker = true };
        }

        Warn(column, "has numbers that a spreadsheet may round (Excel keeps 11 characters), or read as thousands; to import the file after saving it there, export with --protect-numbers");

        // Outside standard CSV, the import would refuse 1.234 as ambiguous. A leading zero rules out thousands, and keeps the scale of a decimal.
        var isAmbiguous = isNumeric && (decimalSeparator != '.' || delimiter != ',') && AmbiguousNumberPattern.IsMatch(text.TrimStart('-'));
        return isAmbiguous ? cell with { Text = cell.Text.Insert(text is ['-', ..] ? 1 : 0, "0") } : cell;
    }

    private JsonValue? ReadNumber(string text, bool isInteger, bool isExact)
    {
        if (!isInteger && text is "NaN" or "Infinity" or "-Infinity")
            return JsonValue.Create(text);
        var match = NumberPattern.Match(text);
        if (!match.Success)
            throw new FormatException("is not a number; remove units and other formatting, or pass --null for a text that stands for null");
        var (digits, exponent) = (match.Groups["digits"].Value, match.Groups["exponent"].Value);
        if (isInteger && exponent is not "")
            throw new FormatException("has an exponent, so a spreadsheet may have dropped digits; format the column as text or as a number without decimals");
        var separator = isExact && !isInteger && digits.Where(static c => !char.IsAsciiDigit(c)).ToList() is [var only and ('.' or ',')]
            ? only
            : options.DecimalSeparator ?? FindSeparator(digits, isInteger, hasExponent: exponent is not "");
        var parts = digits.Split(separator, 2);
        var fraction = parts is [_, var rest] ? rest : "";
        if (!WholePartPattern.IsMatch(parts[0]) || !fraction.All(char.IsAsciiDigit))
            throw new FormatException($"is not a number with the decimal separator '{separator}'");
        if (isInteger && fraction.AsSpan().ContainsAnyExcept('0'))
            throw new FormatException("is not an integer");
        var whole = string.Concat(parts[0].Where(char.IsAsciiDigit)).TrimStart('0').PadLeft(1, '0'); // equal keys must have one spelling
        return JsonValue.Create(JsonElement.Parse($"{match.Groups["sign"].Value.TrimStart('+')}{whole}{(isInteger || fraction is "" ? "" : "." + fraction)}{exponent}"));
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
}
