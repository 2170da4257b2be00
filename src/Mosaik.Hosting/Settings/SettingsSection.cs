using Microsoft.Extensions.Configuration;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Settings;

/// <summary>
/// Reads a configuration section without the binder, so that errors name the full key, unknown keys are detected, and Native AOT needs no
/// reflection.
/// </summary>
internal readonly struct SettingsSection(IConfiguration? configuration, string path)
{
    private readonly IConfigurationSection? _section = configuration?.GetSection(path);

    public SettingsSection Section(string name) => new(configuration, $"{path}:{name}");

    /// <summary>Returns a trimmed value, or null if it is not set.</summary>
    public string? Text(string name)
    {
        if (_section?.GetSection(name) is not { } found)
            return null;
        if (found.Value is null && found.GetChildren().Any())
            throw Wrong(name, "is a list or an object, but must be a single value");
        var text = found.Value is { } value ? SettingText.Trim(value) : null;
        return text is "" ? throw Wrong(name, "is empty; remove it or give a value") : text;
    }

    /// <summary>Returns a parsed value.</summary>
    /// <param name="name">The name of the setting.</param>
    /// <param name="read">The parser, which throws <see cref="FormatException"/> or <see cref="ArgumentException"/>.</param>
    /// <param name="otherwise">The value to return if the setting is absent.</param>
    public T Value<T>(string name, Func<string, T> read, T otherwise) => Text(name) is { } text ? Read(name, text, read) : otherwise;

    /// <summary>
    /// Returns a parsed list. A single value, such as an environment variable, is split into items. Empty items are skipped, because that
    /// is the only way to remove an item that another configuration source has set.
    /// </summary>
    /// <param name="name">The name of the setting.</param>
    /// <param name="read">Parses an item.</param>
    /// <param name="split">Splits a single value; null = at commas.</param>
    public IReadOnlyList<T> List<T>(string name, Func<string, T> read, Func<string, IEnumerable<string>>? split = null)
    {
        if (_section?.GetSection(name) is not { } found)
            return [];
        var list = new List<T>();
        foreach (var text in (split ?? ListText.Split)(found.Value ?? ""))
            list.Add(Read(name, text, read));
        foreach (var item in found.GetChildren())
        {
            var itemName = $"{name}:{item.Key}";
            if (SettingText.Trim(item.Value ?? throw Wrong(itemName, "must be a string")) is { Length: > 0 } text)
                list.Add(Read(itemName, text, read));
        }

        return list;
    }

    /// <summary>Throws for an unknown key, which is usually a typo.</summary>
    public void Expect(params string[] known)
    {
        foreach (var name in NamesBut(known))
            throw Wrong(name, $"is not a known setting. Valid settings: {string.Join(", ", known)}");
    }

    public IEnumerable<string> NamesBut(IEnumerable<string> known) =>
        _section?.GetChildren().Select(static s => s.Key).Except(known, StringComparer.OrdinalIgnoreCase) ?? [];

    public MosaikConfigurationException Wrong(string name, string problem) => new($"{path}:{name}", problem);

    private T Read<T>(string name, string text, Func<string, T> read)
    {
        try
        {
            return read(text);
        }
        catch (Exception e) when (e is FormatException or ArgumentException or OverflowException)
        {
            throw Wrong(name, $"cannot be read: {e.Message.TrimEnd('.')}");
        }
    }
}
