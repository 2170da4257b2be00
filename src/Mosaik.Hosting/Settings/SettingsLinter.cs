using System.Text.RegularExpressions;
using Microsoft.Extensions.Configuration;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Settings;

/// <summary>Finds settings that are valid but almost certainly mistakes.</summary>
/// <remarks>
/// The findings are only warnings, because a deployment may work despite the mistake. For example, replicas that all use the literal text
/// <c>${KEY}</c> as their network key can still connect. Findings never quote a value, because values may be secrets.
/// </remarks>
internal static partial class SettingsLinter
{
    private const string Root = MosaikBuilder.RootSection;

    /// <summary>
    /// Returns each suspicious configuration key with its problem and fix. The text completes a sentence that starts with the key.
    /// </summary>
    public static IEnumerable<(string Key, string Problem)> Find(IConfiguration configuration) =>
        [.. configuration.GetChildren().SelectMany(entry => FindMisspelledKeys(configuration, entry)), .. FindSuspiciousValues(configuration.GetSection(Root))];

    private static IEnumerable<(string, string)> FindMisspelledKeys(IConfiguration configuration, IConfigurationSection entry)
    {
        if (entry.Key.Equals(Root, StringComparison.OrdinalIgnoreCase))
            yield break;
        var normalizedKey = NormalizeKey(entry.Key);

        // The CLI reads variables such as MOSAIK_KEY, so they are not a mistake if the real setting is also present.
        var intendedName = NodeSettings.Names.FirstOrDefault(name => normalizedKey == NormalizeKey(Root + name));
        if (entry.Value is not null && intendedName is not null && !IsSet(intendedName))
            yield return (entry.Key, $"is not read. The setting is {Root}:{intendedName}, or {Root}__{intendedName} with two underscores as an environment variable");
        if (GetLevenshteinDistance(normalizedKey, NormalizeKey(Root)) <= 2
            && entry.GetChildren().Any(child => NodeSettings.Names.Contains(child.Key, StringComparer.OrdinalIgnoreCase) && !IsSet(child.Key)))
        {
            yield return (entry.Key, $"is not read. The section is called {Root}");
        }

        bool IsSet(string name) => configuration.GetSection($"{Root}:{name}").Exists();
    }

    private static IEnumerable<(string, string)> FindSuspiciousValues(IConfigurationSection section)
    {
        foreach (var entry in section.GetChildren())
        {
            foreach (var finding in FindSuspiciousValues(entry))
                yield return finding;
            if (FindValueProblem(entry) is { } problem)
                yield return (entry.Path, problem);
        }
    }

    private static string? FindValueProblem(IConfigurationSection entry) => entry.Value?.Trim() switch
    {
        null when !entry.Exists() && NormalizeKey(entry.Key) is "KEY" or "SECRET" or "REPLICAS" or "PEERS" or "DATADIRECTORY" or "SAFETY" =>
            "is null, so the default applies. Give it a value, or remove it",
        null or { Length: > SettingText.MaxLength } => null, // reading the setting reports its length
        var text when PlaceholderRegex().IsMatch(text) => "contains a placeholder such as ${NAME} that nothing has expanded, and is used literally. Supply the value",
        var text when CommentRegex().IsMatch(text) => "ends with what looks like a # comment, which is part of the value. Move the comment to its own line",
        var text when text.Any(static c => c is '\e' or '\u00a0' or '\u202f') =>
            "contains a no-break space or a terminal color code, which is part of the value. Type the value again",
        _ => null,
    };

    private static string NormalizeKey(string text) => string.Concat(text.Where(char.IsLetterOrDigit)).ToUpperInvariant();

    private static int GetLevenshteinDistance(string left, string right)
    {
        var row = Enumerable.Range(0, right.Length + 1).ToArray();
        foreach (var letter in left)
        {
            var diagonal = row[0]++;
            for (var i = 1; i < row.Length; i++)
            {
                var substitutionCost = diagonal + (letter == right[i - 1] ? 0 : 1);
                diagonal = row[i];
                row[i] = Math.Min(Math.Min(row[i], row[i - 1]) + 1, substitutionCost);
            }
        }

        return row[^1];
    }

    // Matches the placeholder syntax of shells, Compose, Kubernetes, Helm and Windows.
    [GeneratedRegex(@"\$\{[^}]+\}|\$\([^)]+\)|\{\{[^}]+\}\}|^\$[A-Za-z_]+\w*$|^%\w+%", RegexOptions.NonBacktracking)]
    private static partial Regex PlaceholderRegex();

    [GeneratedRegex(@"\s#", RegexOptions.NonBacktracking)]
    private static partial Regex CommentRegex();
}
