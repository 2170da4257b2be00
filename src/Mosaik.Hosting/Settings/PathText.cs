namespace Mosaik.Hosting.Settings;

/// <summary>Validates a directory path from the settings or the command line.</summary>
internal static class PathText
{
    /// <exception cref="FormatException">The path is evidently a mistake, and data would be stored in an unintended place.</exception>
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
