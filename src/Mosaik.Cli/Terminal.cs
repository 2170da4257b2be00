using Mosaik.Cli.Consoles;

namespace Mosaik.Cli;

/// <summary>What stdout is.</summary>
internal static class Terminal
{
    /// <summary>Whether it is a terminal whose cursor can be moved. One that calls itself dumb, as in an editor, gets what a file gets.</summary>
    public static bool CanDraw =>
        !Console.IsOutputRedirected && Environment.GetEnvironmentVariable("TERM") != "dumb" && SystemConsole.Own.TryUseEscapes();
}
