using System.CommandLine;
using System.CommandLine.Parsing;
using Microsoft.Extensions.Logging;

namespace Mosaik.Cli;

/// <summary>The log level options of long-running commands: information by default, debug with -v, trace with -vv, and none with -q.</summary>
internal static class Verbosity
{
    public static readonly Option<bool> Verbose = new("--verbose", "-v")
    {
        Description = "Writes debug logs to stderr. Use -vv for trace logs, which include every message.",
        Arity = ArgumentArity.Zero,
    };

    public static readonly Option<bool> Quiet = new("--quiet", "-q")
    {
        Description = "Prints only fatal errors, and omits the address. Cannot be used with -v.",
        Arity = ArgumentArity.Zero,
    };

    public static void AddTo(Command command)
    {
        command.Options.Add(Verbose);
        command.Options.Add(Quiet);
        command.Validators.Add(static result =>
        {
            if (result.GetValue(Quiet) && CountFlags(result.GetResult(Verbose)) > 0)
                result.AddError("-q and -v cannot be used together");
        });
    }

    public static bool IsQuiet(ParseResult parseResult) => parseResult.GetValue(Quiet);

    public static bool IsVerbose(ParseResult parseResult) => CountFlags(parseResult.GetResult(Verbose)) > 0;

    public static LogLevel GetLogLevel(ParseResult parseResult) => IsQuiet(parseResult) ? LogLevel.None : CountFlags(parseResult.GetResult(Verbose)) switch
    {
        0 => LogLevel.Information,
        1 => LogLevel.Debug,
        _ => LogLevel.Trace,
    };

    /// <summary>Returns the number of <c>-v</c> flags; <c>-vv</c> counts as two.</summary>
    private static int CountFlags(OptionResult? verbose) => verbose?.IdentifierTokenCount ?? 0;
}
