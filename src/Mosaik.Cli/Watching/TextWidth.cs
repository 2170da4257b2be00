using System.Globalization;
using System.Text;

namespace Mosaik.Cli.Watching;

/// <summary>Measures text in terminal cells: combining marks use none, and ideographs and emoji use two.</summary>
internal static class TextWidth
{
    public static int Measure(string text) => Ascii.IsValid(text) ? text.Length : text.EnumerateRunes().Sum(Measure);

    /// <summary>Truncates text to a width without splitting a character.</summary>
    public static string Truncate(string text, int width)
    {
        var length = 0;
        foreach (var rune in text.EnumerateRunes())
        {
            if ((width -= Measure(rune)) < 0)
                break;
            length += rune.Utf16SequenceLength;
        }

        return text[..length];
    }

    /// <summary>Word-wraps text after a label, with a hanging indent.</summary>
    public static IEnumerable<string> Wrap(string label, string text, int width)
    {
        var line = label;
        foreach (var word in text.Split(' '))
        {
            if (line.Length > label.Length && Measure(line) + 1 + Measure(word) > width)
            {
                yield return Truncate(line, width);
                line = new string(' ', label.Length);
            }

            line += line.Length > label.Length ? $" {word}" : word;
        }

        yield return Truncate(line, width);
    }

    // The double-width ranges are Hangul Jamo, CJK, Hangul syllables, CJK compatibility ideographs, fullwidth forms, emoji and CJK extensions.
    private static int Measure(Rune rune) => Rune.GetUnicodeCategory(rune) is UnicodeCategory.NonSpacingMark or UnicodeCategory.EnclosingMark ? 0
        : rune.Value is (>= 0x1100 and <= 0x115f) or (>= 0x2e80 and <= 0xa4cf) or (>= 0xac00 and <= 0xd7a3) or (>= 0xf900 and <= 0xfaff)
            or (>= 0xff00 and <= 0xff60) or (>= 0x1f300 and <= 0x1faff) or (>= 0x20000 and <= 0x3fffd) ? 2
        : 1;
}
