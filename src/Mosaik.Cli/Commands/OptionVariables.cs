using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.RegularExpressions;
using Mosaik.Cli.Backups;
using Mosaik.Cli.Cluster;
using Mosaik.Cli.Collections;
using Mosaik.Hosting.Settings;
using Mosaik.Primitives;

namespace Mosaik.Cli.Commands;

/// <summary>
/// Reads options from environment variables. Every command accepts its secrets this way, and <c>mosaik bootstrap</c> accepts all of its
/// options, for use in containers and services. Each variable is converted to command-line arguments unless the option is already present,
/// so both sources get the same validation.
/// </summary>
internal static partial class OptionVariables
{
    private const string Prefix = "MOSAIK_BOOTSTRAP_";

    private static readonly Variable[] BootstrapVariables =
    [
        .. ForSecret(Prefix + "SECRET", NodeOptions.Secret),
        .. ForSecret(Prefix + "KEY", NodeOptions.Key),
        .. ForSecret(Prefix + "PREVIOUS_KEY", NodeOptions.PreviousKey),
        ForValue("NETWORK_ID", BootstrapCommand.Network),
        ForValue("PEERS", BootstrapCommand.Peers),
        ForValue("TAGS", BootstrapCommand.Tags),
        ForValue("LISTEN", NodeOptions.Listen),
        ForValue("NODE_NAME", NodeOptions.Name),
        ForValue("DATA", NodeOptions.Data),
        ForValue("PURGE_AFTER", NodeOptions.PurgeAfter),
        ForValue("ANNOUNCE_INTERVAL", NodeOptions.AnnounceInterval),
        ForSwitch("MDNS", NodeOptions.Mdns),
        ForValue("DHT", NodeOptions.Dht),
        ForValue("DHT_SCHEME", NodeOptions.Scheme),
        ForValue("RELAY", NodeOptions.Relays),
        .. ForSecret(Prefix + "RELAY_TOKEN", NodeOptions.RelayToken),
        ForSwitch("RELAY_ONLY", NodeOptions.RelayOnly),
        ForSwitch("NO_PORT_MAPPING", NodeOptions.NoPortMapping),
        ForSwitch("NO_PORT_GUESSING", NodeOptions.NoPortGuessing),
        ForSwitch("NO_RELAY", BootstrapCommand.NoRelay),
        ForSwitch("QUIET", Verbosity.Quiet) with { OverriddenBy = Verbosity.Verbose },
        new(Prefix + "LOGGING", Verbosity.Verbose, Level) { OverriddenBy = Verbosity.Quiet },
    ];

    private static readonly Variable[] CommonVariables =
    [
        .. ((SecretOption[])[
            NodeOptions.Secret, NodeOptions.Key, NodeOptions.PreviousKey, NodeOptions.RelayToken, RelayCommand.Token, CollectionCommands.Secret,
            ClusterCommands.Key, BackupCommands.Key, BackupCommands.PreviousKey,
        ]).SelectMany(static secret => ForSecret(secret.Variable, secret)),
    ];

    /// <summary>Returns the command line, extended with the options from the environment.</summary>
    /// <param name="parsed">The parsed original command line.</param>
    /// <param name="path">The names of the command and its subcommands.</param>
    /// <param name="args">The original arguments.</param>
    /// <param name="variables">The environment.</param>
    /// <param name="parse">Parses the extended arguments.</param>
    /// <exception cref="UsageException">A variable is unknown or invalid.</exception>
    public static ParseResult Apply(
        ParseResult parsed, string[] path, string[] args, IReadOnlyDictionary<string, string> variables, Func<string[], ParseResult> parse)
    {
        // Insert the new arguments directly after the command name. If they were appended after an option whose value is missing, the
        // parser would treat a secret as that option's value and print the secret in its error message.
        var start = path.Aggregate(0, (at, word) => Array.IndexOf(args, word, at) + 1);
        if (DevelopmentNodes.GetArguments(parsed, ".") is [_, ..] development)
            parsed = parse(args = [.. args[..start], .. development, .. args[start..]]);
        var isBootstrap = path is [BootstrapCommand.Name];
        if (isBootstrap)
            RejectUnknown(variables);
        var added = new List<(Variable From, string[] Words)>();
        foreach (var table in isBootstrap ? [BootstrapVariables, CommonVariables] : (Variable[][])[CommonVariables]) // in order of precedence
        {
            var before = added.Count;
            foreach (var variable in table.Where(v => parsed.CommandResult.Command.Options.Contains(v.Option)))
            {
                if (variables.GetValueOrDefault(variable.Name) is { Length: > 0 } text && !IsGiven(parsed, variable.Option) && !IsGiven(parsed, variable.OverriddenBy))
                    added.Add((variable, ArgumentsOf(variable, text)));
            }

            if (added.Count > before)
                parsed = parse([.. args[..start], .. added.SelectMany(static a => a.Words), .. args[start..]]);
        }

        if (parsed is { UnmatchedTokens: [], Errors: [var error, ..] } && OptionOf(error.SymbolResult) is { } option
            && added.Find(a => a.From.Option == option).From is { } source)
        {
            throw new UsageException($"{source.Name} is invalid: {UsageException.ProblemOf(parsed)}");
        }

        return parsed;
    }

    private static string[] ArgumentsOf(Variable variable, string text)
    {
        try
        {
            return text.Contains('\uFFFD', StringComparison.Ordinal)
                ? throw new FormatException("the value is not valid UTF-8")
                : variable.ToArguments(text);
        }
        catch (FormatException error)
        {
            throw new UsageException($"{variable.Name}: {error.Message}");
        }
    }

    /// <summary>Rejects unknown variables, because a misspelled name would silently isolate the node or change its identity.</summary>
    private static void RejectUnknown(IReadOnlyDictionary<string, string> variables)
    {
        foreach (var (name, text) in variables.OrderBy(static v => v.Key, StringComparer.Ordinal))
        {
            if (name.StartsWith(Prefix, StringComparison.Ordinal) && text.Length > 0 && !Array.Exists(BootstrapVariables, v => v.Name == name)
                && !ServiceLink().IsMatch($"{name}={text}"))
            {
                var known = string.Join(", ", BootstrapVariables.Select(static v => v.Name[Prefix.Length..]));
                throw new UsageException(
                    $"{name} is not a known variable; {Prefix} must be followed by one of {known}");
            }
        }
    }

    /// <summary>
    /// Matches the variables that Kubernetes sets in every container for a Service whose name starts with <c>mosaik-bootstrap</c>.
    /// </summary>
    [GeneratedRegex(@"^\w*_(SERVICE_(HOST|PORT\w*)=|PORT=\w+://|PORT_\d+_\w+=)", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 10_000)]
    private static partial Regex ServiceLink();

    private static bool IsGiven(ParseResult parsed, Option? option) => option is not null && parsed.GetResult(option) is { Implicit: false };

    private static Option? OptionOf(SymbolResult? result) => result is null ? null : (result as OptionResult)?.Option ?? OptionOf(result.Parent);

    /// <summary>Passes the variable as a single <c>--name=value</c> argument, because the value may look like an option.</summary>
    private static Variable ForOption(string name, Option option) => new(name, option, text => SettingText.Trim(text) is { Length: > 0 } value
        ? [$"{option.Name}={value}"]
        : throw new FormatException("the value contains only white space"));

    private static Variable ForValue(string name, Option option) => ForOption(Prefix + name, option);

    private static Variable[] ForSecret(string name, SecretOption secret) =>
        [ForOption(name, secret.Text) with { OverriddenBy = secret.File }, ForOption(name + "_FILE", secret.File) with { OverriddenBy = secret.Text }];

    private static Variable ForSwitch(string name, Option option) => new(Prefix + name, option, text => SwitchText.Parse(text) ? [option.Name] : []);

    private static string[] Level(string text) => SettingText.Trim(text).ToLowerInvariant() switch
    {
        "info" => [],
        "debug" => ["-v"],
        "trace" => ["-v", "-v"],
        _ => throw new FormatException($"the value must be info, debug or trace, not '{text}'"),
    };

    /// <summary>An environment variable that sets an option.</summary>
    /// <param name="Name">The name of the variable.</param>
    /// <param name="Option">The option.</param>
    /// <param name="ToArguments">Converts the value to command-line arguments, or throws <see cref="FormatException"/>.</param>
    private sealed record Variable(string Name, Option Option, Func<string, string[]> ToArguments)
    {
        /// <summary>Another option that controls the same setting. If that option is present, this variable is ignored.</summary>
        public Option? OverriddenBy { get; init; }
    }
}
