namespace Mosaik.Hosting.Settings;

/// <summary>Validates a directory path from the settings or the command line.</summary>
internal static class PathText
{
    /// <exception cref="FormatException">
    /// The path is empty, is quoted, starts with an unexpanded <c>~</c>, or contains a control character. Such a path would store data in
    /// an unintended location.
    /// </exception>
    public static string Read(string text) => text switch
    {
        _ when string.IsNullOrWhiteSpace(text) => throw new FormatException("The path is empty."),
        ['"', .., '"'] or ['\'', .., '\''] => throw new FormatException(
            "The path is enclosed in quotation marks, which would become part of it. Remove them."),
        ['~'] or ['~', '/' or '\\', ..] => throw new FormatException(
            "Only a shell expands ~ in a path. Specify the full path."),
        _ when text.Any(char.IsControl) => throw new FormatException("The path contains a control character."),
        _ => text,
    };
}
