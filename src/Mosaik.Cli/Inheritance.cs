using System.Collections;
using System.Text.Unicode;

namespace Mosaik.Cli;

/// <summary>What the process was started with, where the runtime hides a fault in it. Only a system with <c>/proc</c> tells.</summary>
internal static class Inheritance
{
    private const int CloseOnExec = 0x80000;

    /// <summary>The variables that are the tool's.</summary>
    public static Dictionary<string, string> Variables() => Environment.GetEnvironmentVariables().Cast<DictionaryEntry>()
        .Select(static v => (Name: (string)v.Key, Value: v.Value as string ?? ""))
        .Where(static v => v.Name.StartsWith("MOSAIK_", StringComparison.Ordinal))
        .ToDictionary(StringComparer.Ordinal);

    /// <summary>
    /// Whether a standard stream was closed, as by <c>&gt;&amp;-</c>. Its number then belongs to something that the runtime has opened: a read
    /// would wait for ever, and a write go astray. What is inherited cannot have been marked to be closed on <c>exec</c>.
    /// </summary>
    public static bool IsClosed(int descriptor)
    {
        const string folder = "/proc/self/fdinfo", flags = "flags:";
        try
        {
            return Directory.Exists(folder) && File.ReadLines($"{folder}/{descriptor}").Any(static line =>
                line.StartsWith(flags, StringComparison.Ordinal) && (Convert.ToInt64(line[flags.Length..].Trim(), 8) & CloseOnExec) != 0);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return error is FileNotFoundException;
        }
    }

    /// <summary>The position of the first argument whose bytes were no UTF-8: the runtime has put U+FFFD in their place. Null for none.</summary>
    public static int? FirstDamaged(string[] args)
    {
        const string words = "/proc/self/cmdline";
        var first = Array.FindIndex(args, static word => word.Contains('\uFFFD', StringComparison.Ordinal));
        return first >= 0 && File.Exists(words) && !Utf8.IsValid(File.ReadAllBytes(words)) ? first : null;
    }
}
