using Microsoft.Extensions.Configuration;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Settings;

/// <summary>
/// Reads a configuration section without <c>ConfigurationBinder</c>. This allows errors to name the full key, detects unknown keys, and
/// avoids reflection for Native AOT.
/// </summary>
internal readonly struct SettingsSection(IConfiguration? configuration, string path)
{
    private readonly IConfigurationSection? _section = configuration?.GetSection(path);

    public SettingsSection(IConfigurationSection section)
        : this(null, section.Path) => _section = section;

    public SettingsSection Section(string name) => _section is null ? new(null, $"{path}:{name}") : new(_section.GetSection(name));

    /// <summary>Returns a trimmed value, or null if it is not set.</summary>
    public string? Text(string name)
    {
        if (_section?.GetSection(name) is not { } found)
            return null;
        if (found.Value is null && found.GetChildren().Any())
            throw Invalid(name, "is a list or an object, but must be a single value");
        var text = found.Value is { } value ? SettingText.Trim(value) : null;
        return text is "" ? throw Invalid(name, "is empty; remove it or give a value") : text;
    }

    /// <summary>Returns a parsed value.</summary>
    /// <param name="name">The name of the setting.</param>
    /// <param name="parse">The parser, which throws <see cref="FormatException"/> or <see cref="ArgumentException"/>.</param>
    /// <param name="defaultValue">The value to return if the setting is absent.</param>
    public T Value<T>(string name, Func<string, T> parse, T defaultValue) => Text(name) is { } text ? Read(name, text, parse) : defaultValue;

    /// <summary>
    /// Returns a parsed list. A single value, such as an environment variable, is split into items. Empty items are skipped, because
    /// overriding an item with an empty string is the only way to remove an item that another configuration source has set.
    /// </summary>
    /// <param name="name">The name of the setting.</param>
    /// <param name="parse">Parses an item.</param>
    /// <param name="split">Splits a single value into items, or null to split at commas.</param>
    public IReadOnlyList<T> List<T>(string name, Func<string, T> parse, Func<string, IEnumerable<string>>? split = null)
    {
        if (_section?.GetSection(name) is not { } found)
            return [];
        var list = new List<T>();
        foreach (var text in (split ?? ListText.Split)(found.Value ?? ""))
            list.Add(Read(name, text, parse));
        foreach (var item in found.GetChildren())
        {
            var itemName = $"{name}:{item.Key}";
            if (SettingText.Trim(item.Value ?? throw Invalid(itemName, "must be a string")) is { Length: > 0 } text)
                list.Add(Read(itemName, text, parse));
        }

        return list;
    }

    /// <summary>Throws for an unknown key, which is usually a typo.</summary>
    public void RejectUnknownKeys(params string[] known)
    {
        foreach (var name in KeysExcept(known))
            throw Invalid(name, $"is not a known setting. Valid settings: {string.Join(", ", known)}");
    }

    public IEnumerable<string> KeysExcept(IEnumerable<string> known) =>
        _section?.GetChildren().Select(static s => s.Key).Except(known, StringComparer.OrdinalIgnoreCase) ?? [];

    public MosaikConfigurationException Invalid(string name, string problem) => new($"{path}:{name}", problem);

    private T Read<T>(string name, string text, Func<string, T> parse)
    {
        try
        {
            return parse(text);
        }
        catch (Exception e) when (e is FormatException or ArgumentException or OverflowException)
        {
            throw Invalid(name, $"cannot be read: {e.Message.TrimEnd('.')}");
        }
    }
}
