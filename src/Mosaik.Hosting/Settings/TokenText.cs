using Mosaik.Primitives;

namespace Mosaik.Hosting.Settings;

/// <summary>The token of a relay, as settings and the command line say it. It is compared, not hashed, and may look like a key.</summary>
internal static class TokenText
{
    /// <exception cref="FormatException">It cannot be meant, or not be sent. The message does not show it.</exception>
    public static string Read(string text) => SettingText.Trim(text) switch
    {
        "" => throw new FormatException("The text is empty."),
        ['"', .., '"'] or ['\'', .., '\''] => throw new FormatException(
            "The text is enclosed in quotation marks, which would be a part of it. Leave them out: files of variables for containers, "
            + "for example, keep them."),
        var token when token.All(static c => c is >= ' ' and < '\x7f') => token,
        _ => throw new FormatException("The text has characters that no header of HTTP can carry: use letters without accents, digits and signs."),
    };
}
