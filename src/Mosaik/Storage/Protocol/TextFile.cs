using System.Text;
using Mosaik.FileSystem;
using Mosaik.Storage.Protocol.Redo;

namespace Mosaik.Storage.Protocol;

/// <summary>Reads and writes small, human-readable files of <c>name: value</c> lines. A file is always replaced atomically.</summary>
internal static class TextFile
{
    private const string FormatKey = "format";
    private const int MaxBytes = 64 * 1024;

    /// <summary>Returns the text of a file, or null if the file does not exist.</summary>
    public static string? ReadText(IDisk disk, string name)
    {
        if (!disk.ListFiles().Contains(name, StringComparer.Ordinal))
            return null;
        using var file = disk.OpenFile(name);
        var bytes = new byte[Math.Min(file.Length, MaxBytes)];
        file.Read(0, bytes);
        return Encoding.UTF8.GetString(bytes);
    }

    /// <summary>Replaces a file atomically and durably.</summary>
    public static void WriteText(IDisk disk, string name, string text)
    {
        using (var file = disk.CreateFile(name + ".tmp"))
        {
            file.Write(0, Encoding.UTF8.GetBytes(text));
            file.Flush();
        }

        disk.Rename(name + ".tmp", name);
        disk.FlushDirectory();
    }

    /// <summary>Returns the values of a file, or null if the file does not exist.</summary>
    /// <exception cref="JournalFormatException">The file was written by a newer release.</exception>
    /// <exception cref="IOException">A required line is missing.</exception>
    public static Dictionary<string, string>? Read(IDisk disk, string name, params ReadOnlySpan<string> requiredKeys)
    {
        if (ReadText(disk, name) is not { } text)
            return null;
        Dictionary<string, string> values = new(StringComparer.Ordinal);
        foreach (var line in text.Split('\n'))
        {
            if (line.Split(':', 2, StringSplitOptions.TrimEntries) is [var key, var value])
                values[key] = value;
        }

        if (!uint.TryParse(values.GetValueOrDefault(FormatKey), provider: null, out var format))
            throw CreateInvalidLineError(name, FormatKey);
        // One newer format number is accepted. RedoFence writes it while the directory needs the shared write-ahead
        // log. The file's layout is the same.
        if (format != JournalBlock.FormatVersion && !text.StartsWith(RedoFence.Prefix, StringComparison.Ordinal))
            throw new JournalFormatException(format);
        foreach (var key in requiredKeys)
        {
            if (!values.ContainsKey(key))
                throw CreateInvalidLineError(name, key);
        }

        return values;
    }

    public static void Write(IDisk disk, string name, params IEnumerable<(string Name, string Value)> values)
    {
        var lines = values.Select(static v => $"{v.Name}: {v.Value.ReplaceLineEndings(" ")}\n");
        WriteText(disk, name, $"{FormatKey}: {JournalBlock.FormatVersion}\n" + string.Concat(lines));
    }

    public static IOException CreateInvalidLineError(string name, string key) =>
        new($"The file '{name}' is corrupted: the line '{key}' is missing or invalid.");
}
