using System.CommandLine;

namespace Mosaik.Cli;

/// <summary>Thrown for an invalid command line, or for an invalid option value in an environment variable or file.</summary>
internal sealed class UsageException(string message) : Exception(message)
{
    /// <summary>Returns the first parse error as one line.</summary>
    public static string FormatFirstError(ParseResult parseResult) => parseResult.UnmatchedTokens is [var token, ..]
        ? $"'{token}' is not a command or option"
        : string.Join(' ', parseResult.Errors[0].Message.Split(["\r\n", "\n", "\t"], StringSplitOptions.RemoveEmptyEntries)); // some errors span lines
}
