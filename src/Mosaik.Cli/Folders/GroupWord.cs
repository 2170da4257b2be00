using Mosaik.Primitives;

namespace Mosaik.Cli.Folders;

/// <summary>How people name a group.</summary>
internal static class GroupWord
{
    // Shorter ones are words too often: "add", "feed", "cafe".
    private const int FewestDigits = 6;

    /// <summary>Whether a word is the id, or its beginning.</summary>
    public static bool Begins(GroupId id, string word) =>
        word.Length >= FewestDigits && id.ToString().StartsWith(word, StringComparison.OrdinalIgnoreCase);
}
