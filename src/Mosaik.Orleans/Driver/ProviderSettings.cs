using System.Globalization;
using Microsoft.Extensions.Configuration;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Orleans.Driver;

/// <summary>The configuration section of a provider. Each getter returns null for a missing setting.</summary>
internal sealed class ProviderSettings
{
    // Aspire writes the last two for every provider.
    private static readonly string[] Common = ["ProviderType", "ServiceKey", "ConnectionName"];

    private readonly IConfigurationSection _section;

    /// <exception cref="MosaikConfigurationException">The section has an unknown key.</exception>
    public ProviderSettings(IConfigurationSection section, string provider, params string[] keys)
    {
        _section = section;
        if (section.GetChildren().FirstOrDefault(setting => !keys.Concat(Common).Contains(setting.Key, StringComparer.OrdinalIgnoreCase)) is { } unknown)
            throw Invalid(unknown.Key, $"is not a setting of Mosaik {provider}. The settings are {string.Join(", ", keys[..^1])} and {keys[^1]}");
    }

    public string? Text(string key) => _section[key] is { Length: > 0 } text ? text : null;

    public bool? Switch(string key) =>
        !_section.GetSection(key).Exists() ? null : bool.TryParse(_section[key], out var value) ? value : throw Invalid(key, "must be true or false");

    public TimeSpan? Duration(string key) => !_section.GetSection(key).Exists() ? null
        : TimeSpan.TryParseExact(_section[key], @"hh\:mm\:ss", CultureInfo.InvariantCulture, out var value) ? value
        : throw Invalid(key, "must be a duration such as 00:00:10");

    private MosaikConfigurationException Invalid(string key, string problem) => new(SettingText.Visible($"{_section.Path}:{key}"), problem);
}
