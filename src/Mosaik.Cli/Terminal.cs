using Mosaik.Cli.Consoles;

namespace Mosaik.Cli;

/// <summary>Detects the capabilities of stdout.</summary>
internal static class Terminal
{
    /// <summary>Whether stdout is a terminal with cursor control. A dumb terminal, as in an editor, is treated like a file.</summary>
    public static bool SupportsCursorControl =>
        !Console.IsOutputRedirected && Environment.GetEnvironmentVariable("TERM") != "dumb" && SystemConsole.Current.TryEnableEscapeSequences();
}
