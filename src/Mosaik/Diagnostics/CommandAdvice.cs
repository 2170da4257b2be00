using System.Buffers;

namespace Mosaik.Diagnostics;

/// <summary>
/// Completes the CLI commands that a message recommends, such as <c>'mosaik status'</c>, with the options that reach one network. Messages
/// name only the command, because they travel between nodes, and only their reader's process knows how to connect.
/// </summary>
/// <param name="Options">The command-line options. They must not contain a secret.</param>
/// <param name="Note">A sentence about what the options cannot express, or null.</param>
internal sealed record CommandAdvice(IReadOnlyList<string> Options, string? Note = null)
{
    /// <summary>The note for a network that has a key.</summary>
    public const string KeyNote = "The command reads the network key from the environment variable MOSAIK_KEY.";

    private const string Prefix = "'mosaik ";

    // The commands that connect to a network. The trailing space excludes a text that only names a family of commands.
    private static readonly string[] Commands = ["status'", "status ", "top'", "group status'", "cluster ", "jobs ", "database ", "table ", "backup restore -"];

    private static readonly SearchValues<char> PlainCharacters =
        SearchValues.Create("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-:@/,");

    /// <summary>Returns whether a value needs no quotes in a shell, and cannot be mistaken for an option.</summary>
    public static bool IsPlain(string value) => value is [not ('-' or '@'), ..] && !value.AsSpan().ContainsAnyExcept(PlainCharacters);

    /// <summary>Formats an option. The value must not contain quotation marks, or characters that a shell expands between them.</summary>
    public static string FormatOption(string name, string value) => IsPlain(value) ? $"{name} {value}" : $"{name} \"{value}\"";

    /// <summary>Returns whether a text may contain a command.</summary>
    public static bool MentionsCommand(string text) => text.Contains(Prefix, StringComparison.Ordinal);

    /// <summary>Appends the options to each command that stands between single quotation marks.</summary>
    public string Complete(string text)
    {
        if (Options.Count == 0)
            return text;
        var parts = text.Split(Prefix);
        var hasCommand = false;
        for (var i = 1; i < parts.Length; i++)
        {
            var part = parts[i];
            var end = part.IndexOf('\'', StringComparison.Ordinal);
            if (end < 0 || !Array.Exists(Commands, command => part.StartsWith(command, StringComparison.Ordinal)))
                continue;
            if (part.AsSpan(0, end).Contains(" --network ", StringComparison.Ordinal))
                continue; // already complete
            parts[i] = part.Insert(end, $" {string.Join(' ', Options)}");
            hasCommand = true;
        }

        var completedText = string.Join(Prefix, parts);
        return hasCommand && Note is not null ? $"{completedText.TrimEnd('.')}. {Note}" : completedText;
    }
}
