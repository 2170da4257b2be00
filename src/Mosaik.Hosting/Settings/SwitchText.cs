using Mosaik.Primitives;

namespace Mosaik.Hosting.Settings;

/// <summary>Parses a Boolean value from a setting or an environment variable.</summary>
internal static class SwitchText
{
    public static bool Parse(string text) => SettingText.Trim(text).ToLowerInvariant() switch
    {
        "true" or "yes" or "on" or "1" => true,
        "false" or "no" or "off" or "0" => false,
        _ => throw new FormatException($"\"{SettingText.Visible(text)}\" is neither true nor false"),
    };
}
