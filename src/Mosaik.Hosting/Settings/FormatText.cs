using Mosaik.Primitives;

namespace Mosaik.Hosting.Settings;

/// <summary>Parses a serialization format in the configuration.</summary>
internal static class FormatText
{
    /// <summary>Reads <c>Json</c> or <c>Postcard</c>.</summary>
    /// <exception cref="FormatException">The text is neither <c>Json</c> nor <c>Postcard</c>.</exception>
    public static DatumFormat? Parse(string text) => SettingText.Read(text).ToUpperInvariant() switch
    {
        "JSON" => DatumFormat.Json(),
        "POSTCARD" => DatumFormat.Postcard,
        _ => throw new FormatException("the value must be Json or Postcard"),
    };
}
