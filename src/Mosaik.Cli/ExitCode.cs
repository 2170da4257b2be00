namespace Mosaik.Cli;

/// <summary>The exit codes of the CLI.</summary>
internal static class ExitCode
{
    /// <summary>The command completed, or a long-running command was stopped with Ctrl+C.</summary>
    public const int Success = 0;

    /// <summary>The command failed or was interrupted before it completed. The message is on stderr.</summary>
    public const int Failure = 1;

    /// <summary>The command line is invalid. The message is on stderr.</summary>
    public const int Usage = 2;

    /// <summary><c>status</c> found a problem, but the network still works.</summary>
    public const int Degraded = 3;

    /// <summary><c>status</c> found a part of the network that does not work.</summary>
    public const int Unhealthy = 4;
}
