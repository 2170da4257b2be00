namespace Mosaik.Cli;

/// <summary>What the tool exits with.</summary>
internal static class ExitCode
{
    /// <summary>Done; also a command without an end of its own after Ctrl+C.</summary>
    public const int Success = 0;

    /// <summary>Something failed at run time, or was interrupted before it was done; the message is on stderr.</summary>
    public const int Failure = 1;

    /// <summary>The command line is wrong; one line on stderr says how.</summary>
    public const int Usage = 2;
}
