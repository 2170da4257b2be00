using Mosaik.Primitives;

namespace Mosaik.Cli.DataDirectories;

/// <summary>Matches a group id against a prefix that the user has typed.</summary>
internal static class GroupIdPrefix
{
    // Shorter prefixes are too often ordinary words: "add", "feed", "cafe".
    private const int MinDigits = 6;

    public static bool Matches(GroupId id, string text) =>
        text.Length >= MinDigits && id.ToString().StartsWith(text, StringComparison.OrdinalIgnoreCase);
}
