using System.Buffers;
using System.ComponentModel;
using System.Globalization;
using System.Text;

namespace Mosaik.Primitives;

/// <summary>
/// Cleans up strings from configuration, environment variables, command lines and files, which often contain unintended
/// line breaks, spaces or quotation marks.
/// </summary>
/// <remarks>
/// Names and secrets are hashed into ids, so one stray character produces a different network, tag or identity. If your
/// program reads such a value itself, pass it through <see cref="Read"/> first. <see cref="SecretKey.FromText"/>
/// already does this.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class SettingText
{
    /// <summary>The most characters that a setting, a URL or an address may have. Linux has the same limit for an environment variable.</summary>
    internal const int MaxLength = 128 * 1024;

    /// <summary>The most characters that a duration, a size, a time or a checkpoint token may have.</summary>
    internal const int MaxScalarLength = 256;

    /// <summary>A hexadecimal string with this many digits is assumed to be intended as a 64-digit key.</summary>
    private const int MinKeyLikeDigits = 60, MaxKeyLikeDigits = 68;

    /// <summary>The length at which <see cref="Visible"/> truncates a string.</summary>
    private const int MaxDisplayLength = 120;

    private const string Quotes = "\"'`“”„‟‘’‚‛«»‹›";

    private static readonly SearchValues<char> HexDigits = SearchValues.Create("0123456789abcdefABCDEF");

    /// <summary>
    /// Validates a name or secret, and removes surrounding white space, line breaks, byte order marks and other
    /// invisible characters.
    /// </summary>
    /// <param name="text">The raw value.</param>
    /// <returns>The trimmed value, which is never empty. Its Unicode form is not normalized.</returns>
    /// <exception cref="FormatException">
    /// The value is empty, is enclosed in quotation marks, or looks like a mistyped string of 64 hexadecimal digits.
    /// The message never includes the value, which may be a secret.
    /// </exception>
    public static string Read(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        var trimmed = TrimInvisible(text);
        if (trimmed.IsEmpty)
            throw new FormatException("The value is empty.");
        if (trimmed.Length > 1 && Quotes.Contains(trimmed[0], StringComparison.Ordinal) && Quotes.Contains(trimmed[^1], StringComparison.Ordinal))
        {
            throw new FormatException(
                "The value is enclosed in quotation marks, which would become part of it. Remove them. Environment files for containers, "
                + "for example, do not strip quotation marks.");
        }

        if (CountMistypedKeyDigits(trimmed) is { } digitCount)
        {
            throw new FormatException(
                $"The value looks like a key or an id, which must be exactly 64 hexadecimal digits, but it has {digitCount} digits in "
                + $"{trimmed.Length} characters. Copy it again.");
        }

        return trimmed.Length == text.Length ? text : trimmed.ToString();
    }

    /// <summary>
    /// Removes surrounding white space, line breaks, byte order marks and other invisible characters. Use it for values
    /// other than names and secrets, such as numbers, addresses and list items.
    /// </summary>
    /// <param name="text">The raw value.</param>
    /// <returns>The trimmed value, which may be empty.</returns>
    public static string Trim(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        return TrimInvisible(text).ToString();
    }

    /// <summary>Like <see cref="Trim"/>, but first checks the length, so that a parser never sees unbounded input.</summary>
    /// <exception cref="FormatException">The text is too long.</exception>
    internal static string TrimBounded(string text, int maxLength = MaxLength) =>
        CheckLength(text, maxLength) is { } problem ? throw new FormatException(problem) : Trim(text);

    /// <summary>Returns the error message for a text that is too long, or null.</summary>
    internal static string? CheckLength(string text, int maxLength = MaxLength) =>
        text?.Length > maxLength ? $"the value must have at most {maxLength} characters, but has {text.Length}" : null;

    internal static string? NullIfEmpty(string? text) => TrimInvisible(text).IsEmpty ? null : text;

    private static ReadOnlySpan<char> TrimInvisible(ReadOnlySpan<char> text)
    {
        while (!text.IsEmpty && IsInvisible(text[0]))
            text = text[1..];
        while (!text.IsEmpty && IsInvisible(text[^1]))
            text = text[..^1];
        return text;
    }

    /// <summary>Makes a user's text safe for a log or an error message: escapes invisible and control characters, and truncates it.</summary>
    /// <param name="text">The text.</param>
    /// <returns>The text to show.</returns>
    public static string Visible(string text) => EscapeAndTruncate(text, minLengthBeforeTruncation: 0);

    /// <summary>Like <see cref="Visible"/>, but shows at least <paramref name="minLengthBeforeTruncation"/> characters before it truncates the text.</summary>
    internal static string EscapeAndTruncate(string text, int minLengthBeforeTruncation)
    {
        ArgumentNullException.ThrowIfNull(text);
        var builder = new StringBuilder();
        foreach (var rune in text.EnumerateRunes())
        {
            if (builder.Length >= Math.Max(minLengthBeforeTruncation, MaxDisplayLength))
                return builder.Append('…').ToString();
            if (rune.IsBmp && rune.Value != ' ' && IsInvisible((char)rune.Value))
                builder.Append(CultureInfo.InvariantCulture, $"\\u{rune.Value:X4}");
            else
                builder.Append(rune);
        }

        return builder.ToString();
    }

    private static bool IsInvisible(char c) =>
        char.IsWhiteSpace(c) || CharUnicodeInfo.GetUnicodeCategory(c) is UnicodeCategory.Control or UnicodeCategory.Format;

    /// <summary>
    /// Returns the digit count of a string that looks like a mistyped key: it has a 0x prefix, separators, or a few digits too many or too
    /// few. Returns null for a valid key and for any other string.
    /// </summary>
    private static int? CountMistypedKeyDigits(ReadOnlySpan<char> text)
    {
        var digitCount = 0;
        var hasOnlyDigits = true;
        if (text.StartsWith("0x", StringComparison.OrdinalIgnoreCase))
        {
            text = text[2..];
            hasOnlyDigits = false;
        }

        foreach (var c in text)
        {
            if (HexDigits.Contains(c))
                digitCount++;
            else if (char.IsWhiteSpace(c) || c is ':' or '-' or '_' || Quotes.Contains(c, StringComparison.Ordinal))
                hasOnlyDigits = false;
            else
                return null;
        }

        var isValidKey = hasOnlyDigits && digitCount == 2 * UniqueId.Length;
        return !isValidKey && digitCount is >= MinKeyLikeDigits and <= MaxKeyLikeDigits ? digitCount : null;
    }
}
