using System.CommandLine;
using System.CommandLine.Help;
using Mosaik.Cli.Backups;
using Mosaik.Cli.Cluster;
using Mosaik.Cli.Collections;
using Mosaik.Cli.Commands;
using Mosaik.Cli.Consoles;
using Mosaik.Cli.Databases;
using Mosaik.Cli.Groups;
using Mosaik.Cli.Jobs;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Cli;

/// <summary>The entry point of the <c>mosaik</c> CLI. Results go to stdout, and diagnostics to stderr.</summary>
internal static class Program
{
    // Response files are disabled, because a name, secret or element may start with @.
    private static readonly ParserConfiguration ParserSettings = new() { ResponseFileTokenReplacer = null };

    // Windows-style help switches. They are treated as --help only if the command does not consume them as an argument, because "/h" could
    // also be a key or a set element.
    private static readonly string[] WindowsHelpSwitches = ["/?", "/h"];

    private static readonly RootCommand Root = CreateRoot();

    /// <summary>Runs a command line, and converts each expected error to one line on stderr and an exit code.</summary>
    public static async Task<int> RunAsync(
        string[] args, IReadOnlyDictionary<string, string> environmentVariables, TextWriter output, TextWriter stderr, CancellationToken cancellation)
    {
        var parseResult = Root.Parse(args, ParserSettings);
        if (parseResult.UnmatchedTokens.Intersect(WindowsHelpSwitches, StringComparer.Ordinal).Any())
        {
            args = [.. args.Select(static argument => WindowsHelpSwitches.Contains(argument) ? "--help" : argument)];
            parseResult = Root.Parse(args, ParserSettings);
        }

        string[] commandPath = [.. GetCommandPath(parseResult.CommandResult.Command)];
        var configuration = new ToolConfiguration(parseResult)
        {
            EnableDefaultExceptionHandler = false,
            ProcessTerminationTimeout = null,
            Output = output,
            Error = stderr,
            MemoryLimit = new ServiceSettings(environmentVariables).IsReplica
                ? new(IsStrict: parseResult.CommandResult.Command.Options.Contains(NodeOptions.Network) && parseResult.GetResult(NodeOptions.Network) is not { Implicit: false })
                : null,
        };
        try
        {
            if (parseResult.Action is not HelpAction)
                parseResult = EnvironmentOptions.Apply(parseResult, commandPath, args, environmentVariables, extendedArgs => Root.Parse(extendedArgs, ParserSettings));
            if (parseResult.Errors.Count > 0)
                throw new UsageException(UsageException.FormatFirstError(parseResult));
            return await parseResult.InvokeAsync(configuration, cancellation);
        }
        catch (UsageException usageError)
        {
            var command = string.Join(' ', ["mosaik", .. commandPath]);
            await stderr.WriteLineAsync(FormatError(parseResult, $"{command}: {usageError.Message.TrimEnd('.')} (see '{command} --help')"), CancellationToken.None);
            return ExitCode.Usage;
        }
        catch (IOException error) when (SystemConsole.Current.IsOutputClosedError(error))
        {
            return ExitCode.Success; // the reader closed the pipe, as `head` does
        }
        catch (Exception error) when (error is ToolException or MosaikException or IOException or UnauthorizedAccessException)
        {
            await stderr.WriteLineAsync(FormatError(parseResult, $"mosaik: {configuration.Advice.Complete(error.Message)}"), CancellationToken.None);
            return ExitCode.Failure;
        }
    }

    /// <summary>Makes a message safe for a terminal, and shortens the long arguments that it quotes.</summary>
    private static string FormatError(ParseResult parseResult, string message)
    {
        const int MaxQuotedLength = 500;
        foreach (var token in parseResult.Tokens.Where(static token => token.Value.Length > MaxQuotedLength))
            message = message.Replace(token.Value, SettingText.Visible(token.Value), StringComparison.Ordinal);
        return UntrustedText.SanitizeLine(message);
    }

    private static async Task<int> Main(string[] args)
    {
        SystemConsole.Current.Initialize();
        StandardOutput.Install();
        StandardError.Install();

        // The runtime has replaced the invalid bytes of an argument.
        if (Array.FindIndex(args, static text => text.Contains('\uFFFD', StringComparison.Ordinal)) is >= 0 and var index)
        {
            await Console.Error.WriteLineAsync($"mosaik: argument {index + 1} is not UTF-8, or contains U+FFFD; set the terminal to UTF-8, or convert the argument with iconv");
            return ExitCode.Usage;
        }

        try
        {
            return await RunAsync(args, StartupEnvironment.GetMosaikVariables(), Console.Out, Console.Error, StopSignals.Register());
        }
        finally
        {
            SystemConsole.Current.RestoreSettings();
        }
    }

    private static RootCommand CreateRoot()
    {
        var root = new RootCommand(
            "Inspects and operates Mosaik networks: health checks, pub/sub, collections, backups, "
            + "seed nodes and relays.")
        {
            IdCommand.Create(),
            PubCommand.Create(),
            SubCommand.Create(),
            CallCommand.Create(),
            BootstrapCommand.Create(),
            RelayCommand.Create(),
            PeersCommand.Create(),
            NetworkStatusCommand.Create(),
            EventsCommand.Create(),
            TopCommand.Create(),
            UiCommand.Create(),
            GroupCommands.Create(),
            ClusterCommands.Create(),
            BackupCommands.Create(),
            ResetCommand.Create(),
            DatabaseCommands.Create(),
            JobsCommand.Create(),
            DhtCommand.Create(),
            BenchStreamsCommand.Create(),
            CompletionCommand.Create(),
        };
        foreach (var command in CollectionCommands.Create())
            root.Subcommands.Add(command);
        foreach (var alias in WindowsHelpSwitches)
            root.Options.OfType<HelpOption>().Single().Aliases.Remove(alias);
        return root;
    }

    /// <summary>Returns the command names from the top level down, such as <c>["map", "set"]</c> for <c>mosaik map set</c>.</summary>
    private static IEnumerable<string> GetCommandPath(Command command) =>
        command is RootCommand ? [] : GetCommandPath(command.Parents.OfType<Command>().First()).Append(command.Name);
}
