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
    // An empty value usually comes from an undefined variable. Without one of these settings, the node would silently run without
    // authentication, encryption, a quorum or its data.
    private static readonly string[] EssentialNames = ["Network", "Key", "Secret", "BackupKey", "DataDirectory", "Replicas", "Safety"];

    private readonly IConfigurationSection? _section = configuration?.GetSection(path);
    private readonly IConfigurationRoot? _root = configuration as IConfigurationRoot;

    public SettingsSection(IConfigurationSection section)
        : this(null, section.Path) => _section = section;

    public SettingsSection GetSection(string name) => _section is null || _root is not null ? new(_root, $"{path}:{name}") : new(_section.GetSection(name));

    /// <summary>Returns a trimmed value, or null if it is not set or empty.</summary>
    public string? GetString(string name)
    {
        if (_section?.GetSection(name) is not { } setting)
            return null;
        if (string.IsNullOrEmpty(setting.Value) && setting.GetChildren().Any())
            throw CreateException(name, "is a list or an object, but must be a single value");
        var text = setting.Value is { } value ? Trim(name, value) : null;
        return text is "" && EssentialNames.Contains(name) && (name != "BackupKey" || GetString("Backup") is not null)
            ? throw CreateException(name, "is empty, and its default could expose or lose data. Give it a value, or remove it to use the default")
            : SettingText.NullIfEmpty(text);
    }

    /// <summary>Returns a parsed value, or the default if the setting is absent.</summary>
    /// <remarks>For invalid text, the parser must throw <see cref="FormatException"/> or <see cref="ArgumentException"/>.</remarks>
    public T GetValue<T>(string name, Func<string, T> parse, T defaultValue) => GetString(name) is { } text ? ParseValue(name, text, parse) : defaultValue;

    /// <summary>
    /// Returns the parsed list of the last source that sets it. A single value, such as an environment variable, is split into items. Empty
    /// items are skipped.
    /// </summary>
    /// <param name="name">The name of the setting.</param>
    /// <param name="parse">Parses an item.</param>
    /// <param name="split">Splits a single value into items, or null to split at commas.</param>
    public IReadOnlyList<T> GetList<T>(string name, Func<string, T> parse, Func<string, IEnumerable<string>>? split = null)
    {
        List<ListSource> sources = _section is null ? [] : [.. _root is null ? ListSource.FindAll(_section, name) : ListSource.FindAll(_root, $"{path}:{name}")];
        if (sources is not [.., var last])
            return [];
        var list = new List<T>();
        foreach (var text in (split ?? ListText.Split)(Trim(name, last.Text ?? "")))
            list.Add(ParseValue(name, text, parse));
        var hasSingleValue = list.Count > 0;
        foreach (var (key, value) in last.Items)
        {
            var itemName = $"{name}:{key}";
            if (Trim(itemName, value ?? throw CreateException(itemName, "must be a string")) is { Length: > 0 } text)
                list.Add(ParseValue(itemName, text, parse));
        }

        if (hasSingleValue && last.Items.Count > 0)
            throw CreateException(name, "is set both as one value and as separate items. Remove one of the two forms");
        if (last.IsPartial && sources.SkipLast(1).Any(source => source.HasValueBesides(last)))
            throw CreateException(name, "has only some items in its last configuration source, which replaces the whole list. Set all items there, for example as one comma-separated value");
        return list;
    }

    /// <summary>Throws for an unknown key, which is usually a typo.</summary>
    public void RejectUnknownKeys(params string[] knownKeys)
    {
        foreach (var name in GetUnknownKeys(knownKeys))
            throw CreateException(SettingText.Visible(name), $"is not a known setting. Valid settings: {string.Join(", ", knownKeys)}");
    }

    public IEnumerable<string> GetUnknownKeys(IEnumerable<string> knownKeys) =>
        _section?.GetChildren().Select(static s => s.Key).Except(knownKeys, StringComparer.OrdinalIgnoreCase) ?? [];

    public MosaikConfigurationException CreateException(string name, string problem) => new($"{path}:{name}", problem);

    private string Trim(string name, string text) => ParseValue(name, text, static value => SettingText.TrimBounded(value));

    private T ParseValue<T>(string name, string text, Func<string, T> parse)
    {
        try
        {
            return parse(text);
        }
        catch (Exception e) when (e is FormatException or ArgumentException or OverflowException)
        {
            throw CreateException(name, $"cannot be read: {e.Message.TrimEnd('.')}");
        }
    }
}
