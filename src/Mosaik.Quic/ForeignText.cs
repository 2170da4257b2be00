using System.Globalization;
using System.Text;

namespace Mosaik.Quic;

/// <summary>
/// Sanitizes untrusted text for logs and terminals. Control characters could rewrite the screen, line separators could forge log lines, and
/// bidirectional marks could reorder the displayed text.
/// </summary>
internal static class ForeignText
{
    private const char ZeroWidthNonJoiner = '\u200C', ZeroWidthJoiner = '\u200D'; // needed in some scripts and in emoji sequences

    /// <summary>Replaces unsafe characters, including line breaks and tabs.</summary>
    public static string LineOf(string text) => Of(text, "");

    /// <summary>Replaces unsafe characters but keeps line breaks and tabs.</summary>
    public static string Of(string text) => Of(text.Replace("\r\n", "\n", StringComparison.Ordinal), "\n\t");

    private static string Of(string text, string kept)
    {
        var shown = new StringBuilder(text.Length);
        foreach (var rune in text.EnumerateRunes())
            shown.Append((IsShown(rune, kept) ? rune : Rune.ReplacementChar).ToString());
        return shown.ToString();
    }

    private static bool IsShown(Rune rune, string kept) => Rune.GetUnicodeCategory(rune) switch
    {
        UnicodeCategory.Control => kept.Contains((char)rune.Value, StringComparison.Ordinal),
        UnicodeCategory.LineSeparator or UnicodeCategory.ParagraphSeparator => false,
        UnicodeCategory.Format => rune.Value is ZeroWidthNonJoiner or ZeroWidthJoiner,
        _ => true,
    };
}
