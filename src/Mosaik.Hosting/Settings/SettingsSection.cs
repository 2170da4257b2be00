using Microsoft.Extensions.Configuration;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Settings;

/// <summary>
/// A section of the configuration, read by hand: the messages name the key as it stands in the file, a key that does not exist is
/// noticed, and a program that is published as native code needs no reflection.
/// </summary>
internal readonly struct SettingsSection(IConfiguration? configuration, string path)
{
    private readonly IConfigurationSection? _section = configuration?.GetSection(path);

    /// <summary>A section inside.</summary>
    public SettingsSection Section(string name) => new(configuration, $"{path}:{name}");

    /// <summary>One value, without the white space around it; null when it is not set.</summary>
    public string? Text(string name)
    {
        if (_section?.GetSection(name) is not { } found)
            return null;
        if (found.Value is null && found.GetChildren().Any())
            throw Wrong(name, "is a list or an object, but must be a single value");
        var text = found.Value is { } value ? SettingText.Trim(value) : null;
        return text is "" ? throw Wrong(name, "is empty; remove it or give a value") : text;
    }

    /// <summary>One value, read by a rule.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="read">Reads it; throws <see cref="FormatException"/> or <see cref="ArgumentException"/>.</param>
    /// <param name="otherwise">When it is not set.</param>
    public T Value<T>(string name, Func<string, T> read, T otherwise) => Text(name) is { } text ? Read(name, text, read) : otherwise;

    /// <summary>
    /// The values of a list. A single value, such as a variable has, is cut into items. An empty item is none: that is the only way to take
    /// away what another source of settings has put at its place.
    /// </summary>
    /// <param name="name">Its name.</param>
    /// <param name="read">Reads an item.</param>
    /// <param name="split">Cuts a single value; null = at commas.</param>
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

    /// <summary>Refuses names that nothing reads, which are mostly typing errors.</summary>
    public void Expect(params string[] known)
    {
        foreach (var name in NamesBut(known))
            throw Wrong(name, $"is not a known setting. Valid settings: {string.Join(", ", known)}");
    }

    /// <summary>The names of what is set, but for some.</summary>
    public IEnumerable<string> NamesBut(IEnumerable<string> known) =>
        _section?.GetChildren().Select(static s => s.Key).Except(known, StringComparer.OrdinalIgnoreCase) ?? [];

    /// <summary>The error about a setting.</summary>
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
