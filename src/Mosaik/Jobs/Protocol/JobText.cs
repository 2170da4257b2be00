using System.Text;

namespace Mosaik.Jobs.Protocol;

/// <summary>Validates and truncates application strings before they are included in a command.</summary>
internal static class JobText
{
    /// <summary>Truncates a string and replaces unpaired surrogates, which cannot be serialized.</summary>
    public static string Shorten(string text, int length) => Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(text, 0, Math.Min(text.Length, length)));

    /// <summary>Returns whether a string is non-empty, within the length limit and free of unpaired surrogates.</summary>
    public static bool Fits(string text, int length) =>
        text.Length > 0 && text.Length <= length && (!text.AsSpan().ContainsAnyInRange('\ud800', '\udfff') || Shorten(text, length) == text);
}
