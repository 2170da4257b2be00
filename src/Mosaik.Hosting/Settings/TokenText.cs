using Mosaik.Primitives;

namespace Mosaik.Hosting.Settings;

/// <summary>
/// Validates a relay token from the settings or the command line. Tokens are compared literally, so the typo checks for hexadecimal keys do
/// not apply.
/// </summary>
internal static class TokenText
{
    /// <exception cref="FormatException">The token is empty, quoted, or invalid in an HTTP header. The message omits the token.</exception>
    public static string Read(string text) => SettingText.Trim(text) switch
    {
        "" => throw new FormatException("The value is empty."),
        ['"', .., '"'] or ['\'', .., '\''] => throw new FormatException(
            "The value is enclosed in quotation marks, which would become part of it. Remove them; container env files, "
            + "for example, do not strip quotation marks."),
        var token when token.All(static c => c is >= ' ' and < '\x7f') => token,
        _ => throw new FormatException("The value contains characters that are not valid in an HTTP header. Use only printable ASCII characters."),
    };
}
