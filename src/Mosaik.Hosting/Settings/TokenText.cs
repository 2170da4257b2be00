using Mosaik.Primitives;

namespace Mosaik.Hosting.Settings;

/// <summary>The token of a relay, as settings and the command line say it. It is compared, not hashed, and may look like a key.</summary>
internal static class TokenText
{
    /// <exception cref="FormatException">It cannot be meant, or not be sent. The message does not show it.</exception>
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
