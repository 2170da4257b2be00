using System.Globalization;
using System.Text;

namespace Mosaik.Quic;

/// <summary>
/// Sanitizes untrusted text for logs and terminals. Control characters could rewrite the screen, line separators could forge log lines, and
/// bidirectional marks could reorder the displayed text.
/// </summary>
internal static class UntrustedText
{
    private const char ZeroWidthNonJoiner = '\u200C', ZeroWidthJoiner = '\u200D'; // needed in some scripts and in emoji sequences

    /// <summary>Replaces unsafe characters, including line breaks and tabs.</summary>
    public static string SanitizeLine(string text) => Sanitize(text, "");

    /// <summary>Replaces unsafe characters but keeps line breaks and tabs.</summary>
    public static string Sanitize(string text) => Sanitize(text.Replace("\r\n", "\n", StringComparison.Ordinal), "\n\t");

    private static string Sanitize(string text, string allowedControlChars)
    {
        var result = new StringBuilder(text.Length);
        foreach (var rune in text.EnumerateRunes())
            result.Append(IsSafe(rune, allowedControlChars) ? rune : Rune.ReplacementChar);
        return result.ToString();
    }

    private static bool IsSafe(Rune rune, string allowedControlChars) => Rune.GetUnicodeCategory(rune) switch
    {
        UnicodeCategory.Control => allowedControlChars.Contains((char)rune.Value, StringComparison.Ordinal),
        UnicodeCategory.LineSeparator or UnicodeCategory.ParagraphSeparator => false,
        UnicodeCategory.Format => rune.Value is ZeroWidthNonJoiner or ZeroWidthJoiner,
        _ => true,
    };
}
