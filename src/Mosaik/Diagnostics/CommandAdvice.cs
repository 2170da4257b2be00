using System.Buffers;
using System.Text.RegularExpressions;

namespace Mosaik.Diagnostics;

/// <summary>
/// Completes the CLI commands that a message recommends, such as <c>'mosaik status'</c>, with the options that reach one network. Messages
/// name only the command, because they travel between nodes, and only their reader's process knows how to connect.
/// </summary>
/// <param name="Options">The command-line options. They must not contain a secret.</param>
/// <param name="Note">A sentence about what the options cannot express, or null.</param>
internal sealed partial record CommandAdvice(IReadOnlyList<string> Options, string? Note = null)
{
    /// <summary>The note for a network that has a key.</summary>
    public const string KeyNote = "The command reads the network key from the environment variable MOSAIK_KEY.";

    private const string Prefix = "'mosaik ";

    // A word of a command, which may be quoted as Quote writes it.
    private const string Word = """(?>(?:--[a-z-]+=)?(?:"[^"]*"|'[^']*'(?:"[^"]*"'[^']*')*)|[^ '"]+)""";

    // The commands that connect to a network. The trailing space excludes a text that only names a family of commands.
    private static readonly string[] Commands = ["status'", "status ", "top'", "group status'", "cluster ", "jobs ", "database ", "table ", "backup restore -"];

    private static readonly SearchValues<char> PlainCharacters =
        SearchValues.Create("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-:@/");

    // A POSIX shell or PowerShell interprets these characters between double quotation marks.
    private static readonly SearchValues<char> ExpandedCharacters = SearchValues.Create("$`\"!\n\u201C\u201D\u201E");

    /// <summary>Returns whether a value needs no quotes in a shell, and cannot be mistaken for an option.</summary>
    public static bool IsPlain(string value) => value is [not ('-' or '@'), ..] && !value.AsSpan().ContainsAnyExcept(PlainCharacters);

    /// <summary>Formats an option with any value.</summary>
    public static string FormatOption(string name, string value) => $"{name}{(value.StartsWith('-') ? '=' : ' ')}{Quote(value)}";

    /// <summary>Formats all arguments of a command. They must follow the command's options, because <c>--</c> precedes them if one starts with a dash.</summary>
    public static string FormatArguments(params string[] values) =>
        (values.Any(static value => value.StartsWith('-')) ? "-- " : "") + string.Join(' ', values.Select(Quote));

    /// <summary>Returns whether a text may contain a command.</summary>
    public static bool MentionsCommand(string text) => text.Contains(Prefix, StringComparison.Ordinal);

    /// <summary>Adds the options to each command that stands between single quotation marks.</summary>
    public string Complete(string text)
    {
        if (Options.Count == 0)
            return text;
        var completedText = CommandRegex().Replace(text, match =>
        {
            var connects = Array.Exists(Commands, command => match.ValueSpan[Prefix.Length..].StartsWith(command, StringComparison.Ordinal));
            return connects && !match.Groups["word"].Captures.Any(static word => word.Value == "--network")
                ? match.Value.Insert(match.Groups["end"].Index - match.Index, $" {string.Join(' ', Options)}")
                : match.Value;
        });
        return completedText != text && Note is not null ? $"{completedText.TrimEnd('.')}. {Note}" : completedText;
    }

    /// <summary>
    /// Quotes a value for a POSIX shell and for PowerShell. No form suits both if the value has an apostrophe and a character that they
    /// expand. PowerShell then reads several literal arguments, which the CLI rejects.
    /// </summary>
    private static string Quote(string value)
    {
        if (IsPlain(value))
            return value;
        var needsSingleQuotes = value.AsSpan().ContainsAny(ExpandedCharacters) || value.EndsWith('\\') || value.Contains(@"\\", StringComparison.Ordinal);
        return needsSingleQuotes ? $"'{ApostropheRegex().Replace(value, "'\"$0\"'")}'" : $"\"{value}\"";
    }

    [GeneratedRegex($"'mosaik(?: (?!-- )(?<word>{Word}))+(?<end>(?: --(?: {Word})+)?')", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: Timeout.Infinite)]
    private static partial Regex CommandRegex();

    // PowerShell also ends a string at a typographic apostrophe.
    [GeneratedRegex(@"['\u2018-\u201B]+", RegexOptions.None, matchTimeoutMilliseconds: Timeout.Infinite)]
    private static partial Regex ApostropheRegex();
}
