using System.Text;
using System.Text.RegularExpressions;

namespace Mosaik.Codecs.Json;

/// <summary>Finds text in JSON, ignoring case, escapes and indentation, so that text copied from any rendering of a value finds the value.</summary>
internal sealed partial class JsonSearch(string text)
{
    // A backslash in the text can be part of a copied escape, or stand for itself as in C:\new.
    private readonly string _literal = Compact(text), _unescaped = Compact(Unescape(text));

    [GeneratedRegex("""\\(?:u[0-9a-fA-F]{4}|["\\/bfnrt])""", RegexOptions.None, matchTimeoutMilliseconds: Timeout.Infinite)]
    private static partial Regex Escape { get; }

    public bool IsMatch(string json)
    {
        if (json.Contains(text, StringComparison.OrdinalIgnoreCase))
            return true;
        var content = Compact(Unescape(json));
        return content.Contains(_literal, StringComparison.OrdinalIgnoreCase) || content.Contains(_unescaped, StringComparison.OrdinalIgnoreCase);
    }

    private static string Unescape(string json) => Escape.Replace(json, static match => Regex.Unescape(match.Value));

    /// <summary>Removes white space beside JSON punctuation, and collapses other white space as a browser does.</summary>
    private static string Compact(string json)
    {
        const string Punctuation = "{}[],:";
        var result = new StringBuilder(json.Length);
        var followsSpace = false;
        foreach (var character in json)
        {
            var isSpace = character is ' ' or '\t' or '\r' or '\n';
            if (!isSpace && followsSpace && result.Length > 0 && !Punctuation.AsSpan().ContainsAny(character, result[^1]))
                result.Append(' ');
            if (!isSpace)
                result.Append(character);
            followsSpace = isSpace;
        }

        return result.Length > 0 ? result.ToString() : json;
    }
}
