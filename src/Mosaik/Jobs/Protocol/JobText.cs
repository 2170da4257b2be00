using System.Text;

namespace Mosaik.Jobs.Protocol;

/// <summary>Validates and truncates application strings before they are included in a command.</summary>
internal static class JobText
{
    /// <summary>Truncates a string and replaces unpaired surrogates, which cannot be serialized.</summary>
    public static string Truncate(string text, int maxLength) => Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(text, 0, Math.Min(text.Length, maxLength)));

    /// <summary>Returns whether a string is non-empty, within the length limit and free of unpaired surrogates.</summary>
    public static bool IsValid(string text, int maxLength) =>
        text.Length > 0 && text.Length <= maxLength && (!text.AsSpan().ContainsAnyInRange('\ud800', '\udfff') || Truncate(text, maxLength) == text);
}
