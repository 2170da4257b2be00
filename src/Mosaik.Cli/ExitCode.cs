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

    /// <summary>Of <c>status</c>: the network works, but something is wrong.</summary>
    public const int Impaired = 3;

    /// <summary>Of <c>status</c>: something in the network does not do its work.</summary>
    public const int Broken = 4;
}
