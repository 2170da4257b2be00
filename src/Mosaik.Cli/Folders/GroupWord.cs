using Mosaik.Primitives;

namespace Mosaik.Cli.Folders;

/// <summary>Matches a group id against a prefix that the user has typed.</summary>
internal static class GroupWord
{
    // Shorter prefixes are too often ordinary words: "add", "feed", "cafe".
    private const int FewestDigits = 6;

    public static bool Begins(GroupId id, string word) =>
        word.Length >= FewestDigits && id.ToString().StartsWith(word, StringComparison.OrdinalIgnoreCase);
}
