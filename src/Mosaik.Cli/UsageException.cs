using System.CommandLine;

namespace Mosaik.Cli;

/// <summary>The command line, or a variable or file in place of an option, is wrong; the message says how.</summary>
internal sealed class UsageException(string message) : Exception(message)
{
    /// <summary>The first thing that the parser has found, on one line.</summary>
    public static string ProblemOf(ParseResult parsed) => parsed.UnmatchedTokens is [var token, ..]
        ? $"'{token}' is not a command or option"
        : string.Join(' ', parsed.Errors[0].Message.Split(["\r\n", "\n", "\t"], StringSplitOptions.RemoveEmptyEntries)); // some are lists
}
