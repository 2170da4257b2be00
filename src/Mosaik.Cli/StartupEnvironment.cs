using System.Collections;

namespace Mosaik.Cli;

/// <summary>
/// Inspects the environment variables and standard streams that the process was started with. The .NET runtime hides closed standard
/// streams, so that check works only where <c>/proc</c> exists.
/// </summary>
internal static class StartupEnvironment
{
    private const int CloseOnExec = 0x80000;

    public static Dictionary<string, string> GetMosaikVariables() => Environment.GetEnvironmentVariables().Cast<DictionaryEntry>()
        .Select(static v => (Name: (string)v.Key, Value: v.Value as string ?? ""))
        .Where(static v => v.Name.StartsWith("MOSAIK_", StringComparison.OrdinalIgnoreCase))
        .ToDictionary(StringComparer.Ordinal);

    /// <summary>
    /// Whether a standard stream was closed when the process started, for example with <c>&gt;&amp;-</c>. In that case the runtime reuses
    /// the descriptor number for another file, so a read would hang and a write would go to the wrong file. A reused descriptor is
    /// recognized by its close-on-exec flag, which an inherited descriptor never has.
    /// </summary>
    public static bool IsClosed(int descriptor)
    {
        const string directory = "/proc/self/fdinfo", flagsPrefix = "flags:";
        try
        {
            return Directory.Exists(directory) && File.ReadLines($"{directory}/{descriptor}").Any(static line =>
                line.StartsWith(flagsPrefix, StringComparison.Ordinal) && (Convert.ToInt64(line[flagsPrefix.Length..].Trim(), 8) & CloseOnExec) != 0);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return error is FileNotFoundException;
        }
    }
}
