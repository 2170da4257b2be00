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
/// so both sources get the same validation. A command without <c>--network</c> also takes the connection settings of a surrounding service.
/// </summary>
internal static partial class EnvironmentOptions
{
    private const string BootstrapPrefix = "MOSAIK_BOOTSTRAP_";

    private static readonly Variable[] BootstrapVariables =
    [
        .. BindSecret(BootstrapPrefix + "SECRET", NodeOptions.Secret),
        .. BindSecret(BootstrapPrefix + "KEY", NodeOptions.NetworkKeyOption),
        .. BindSecret(BootstrapPrefix + "PREVIOUS_KEY", NodeOptions.PreviousKey),
        BindBootstrapValue("NETWORK_ID", BootstrapCommand.Network),
        BindBootstrapValue("PEERS", BootstrapCommand.Peers),
        BindBootstrapValue("TAGS", BootstrapCommand.Tags),
        BindBootstrapValue("LISTEN", NodeOptions.Listen),
        BindBootstrapValue("NODE_NAME", NodeOptions.Name),
        BindBootstrapValue("DATA", NodeOptions.DataDirectory),
        BindBootstrapValue("PURGE_AFTER", NodeOptions.PurgeAfter),
        BindBootstrapValue("ANNOUNCE_INTERVAL", NodeOptions.AnnounceInterval),
        BindBootstrapValue("REACH", NodeOptions.ReachOption),
        BindBootstrapSwitch("RUST_COMPATIBLE", NodeOptions.RustCompatible),
        BindBootstrapSwitch("MDNS", NodeOptions.Mdns),
        BindBootstrapValue("DHT", NodeOptions.Dht),
        BindBootstrapValue("DHT_SCHEME", NodeOptions.DhtSchemeOption),
        BindBootstrapValue("RELAY", NodeOptions.Relays),
        .. BindSecret(BootstrapPrefix + "RELAY_TOKEN", NodeOptions.RelayToken),
        BindBootstrapSwitch("RELAY_ONLY", NodeOptions.RelayOnly),
        BindBootstrapSwitch("NO_PORT_MAPPING", NodeOptions.NoPortMapping),
        BindBootstrapSwitch("NO_PORT_GUESSING", NodeOptions.NoPortGuessing),
        BindBootstrapSwitch("NO_RELAY", BootstrapCommand.NoRelay),
        BindBootstrapSwitch("QUIET", Verbosity.Quiet) with { OverriddenBy = Verbosity.Verbose },
        new(BootstrapPrefix + "LOGGING", Verbosity.Verbose, ToVerbosityArguments) { OverriddenBy = Verbosity.Quiet },
    ];

    private static readonly SecretOption[] CommonSecrets =
    [
        NodeOptions.Secret, NodeOptions.NetworkKeyOption, NodeOptions.PreviousKey, NodeOptions.RelayToken, RelayCommand.Token,
        CollectionCommands.Secret, ClusterCommands.GroupKeyOption, BackupCommands.Key, BackupCommands.PreviousKey,
    ];

    private static readonly Variable[] CommonVariables =
    [
        .. CommonSecrets.SelectMany(static secret => BindSecret(secret.VariableName, secret)),
        BindSwitch("MOSAIK_RUST_COMPATIBLE", NodeOptions.RustCompatible),
    ];

    // The service's identity, ports and data directory belong to the replica, so they are never read.
    private static readonly Variable[] ServiceNetworkVariables =
    [
        BindOption(ServiceSettings.Prefix + "Network", NodeOptions.Network), BindServiceSecret("Key", NodeOptions.NetworkKeyOption),
        BindSwitch(ServiceSettings.Prefix + "RustCompatible", NodeOptions.RustCompatible),
    ];

    private static readonly Variable[] ServiceDiscoveryVariables =
    [
        BindOption(ServiceSettings.Prefix + "Peers", NodeOptions.Peers),
        BindOption(ServiceSettings.Prefix + "DhtNodes", NodeOptions.Dht),
        BindOption(ServiceSettings.Prefix + "Relays", NodeOptions.Relays),
        BindServiceSecret("RelayToken", NodeOptions.RelayToken),
        BindSwitch(ServiceSettings.Prefix + "Mdns", NodeOptions.Mdns),
        new(ServiceSettings.Prefix + "Reach", NodeOptions.ReachOption, static text => SettingText.Trim(text).ToLowerInvariant() switch
        {
            "configured" => [],
            "thismachine" => ["--reach=this-machine"],
            "localnetwork" => ["--reach=local-network"],
            var other => [$"--reach={other}"],
        }),
    ];

    private static readonly Variable[] ServiceBackupVariables =
        [BindServiceSecret("BackupKey", BackupCommands.Key), BindServiceSecret("PreviousBackupKey", BackupCommands.PreviousKey)];

    /// <summary>Adds the options from the environment to <paramref name="args"/>, and parses the extended command line.</summary>
    /// <exception cref="UsageException">A variable is unknown or invalid.</exception>
    public static ParseResult Apply(
        ParseResult parseResult, string[] commandPath, string[] args, IReadOnlyDictionary<string, string> variables, Func<string[], ParseResult> parse)
    {
        // Insert the new arguments directly after the command name. If they were appended after an option whose value is missing, the
        // parser would treat a secret as that option's value and print the secret in its error message.
        var insertIndex = commandPath.Aggregate(0, (index, word) => Array.IndexOf(args, word, index) + 1);
        // If the command names no peer, connect to a local run of the project in the working directory.
        if (DevelopmentNodes.GetArguments(parseResult, ".") is [_, ..] developmentArguments)
        {
            args = [.. args[..insertIndex], .. developmentArguments, .. args[insertIndex..]];
            parseResult = parse(args);
        }

        var isBootstrap = commandPath is [BootstrapCommand.Name];
        if (isBootstrap)
            RejectUnknown(variables);
        var additions = new List<(Variable Variable, string[] Arguments)>();
        // Parse again after each list, so that MOSAIK_BOOTSTRAP_ variables take precedence over the common variables.
        var service = new ServiceSettings(variables);
        var serviceVariables = SelectServiceVariables(parseResult, service);
        Variable[][] variableLists = isBootstrap ? [BootstrapVariables, CommonVariables] : [CommonVariables, serviceVariables];
        foreach (var list in variableLists)
        {
            var previousCount = additions.Count;
            foreach (var variable in list.Where(v => parseResult.CommandResult.Command.Options.Contains(v.Option)))
            {
                if ((list == serviceVariables ? service.Find(variable.Name) : variables.GetValueOrDefault(variable.Name)) is not { Length: > 0 } text)
                    continue;
                if (!IsSpecified(parseResult, variable.Option) && !IsSpecified(parseResult, variable.OverriddenBy))
                    additions.Add((variable, ConvertToArguments(variable, text)));
            }

            if (additions.Count > previousCount)
                parseResult = parse([.. args[..insertIndex], .. additions.SelectMany(static a => a.Arguments), .. args[insertIndex..]]);
        }

        // If a variable has caused the first error, name that variable, because the user never typed the option.
        if (parseResult is not { UnmatchedTokens: [], Errors: [var error, ..] } || FindOption(error.SymbolResult) is not { } option)
            return parseResult;
        if (additions.Find(addition => addition.Variable.Option == option).Variable is { } source)
            throw new UsageException($"{source.Name} is invalid: {UsageException.FormatFirstError(parseResult)}");
        return parseResult;
    }

    // Only a command that would fail without the settings reads them, so that no working command changes its meaning.
    private static Variable[] SelectServiceVariables(ParseResult parseResult, ServiceSettings service)
    {
        if (parseResult.GetResult(BackupCommands.Url)?.Tokens is [var url])
            return url.Value.TrimEnd('/') == service.Find(ServiceSettings.Prefix + "Backup")?.TrimEnd('/') ? ServiceBackupVariables : [];
        if (IsSpecified(parseResult, NodeOptions.Network))
            return [];
        var hasChosenPeers = ServiceDiscoveryVariables.Any(variable => IsSpecified(parseResult, variable.Option));
        return hasChosenPeers ? ServiceNetworkVariables : [.. ServiceNetworkVariables, .. ServiceDiscoveryVariables];
    }

    private static string[] ConvertToArguments(Variable variable, string text)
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
            if (!name.StartsWith(BootstrapPrefix, StringComparison.Ordinal) || text.Length == 0)
                continue;
            if (Array.Exists(BootstrapVariables, v => v.Name == name) || ServiceLink().IsMatch($"{name}={text}"))
                continue;
            var knownNames = string.Join(", ", BootstrapVariables.Select(static v => v.Name[BootstrapPrefix.Length..]));
            throw new UsageException($"{name} is not a known variable; {BootstrapPrefix} must be followed by one of {knownNames}");
        }
    }

    /// <summary>
    /// Matches the variables that Kubernetes sets in every container for a Service whose name starts with <c>mosaik-bootstrap</c>.
    /// </summary>
    [GeneratedRegex(@"^\w*_(SERVICE_(HOST|PORT\w*)=|PORT=\w+://|PORT_\d+_\w+=)", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 10_000)]
    private static partial Regex ServiceLink();

    private static bool IsSpecified(ParseResult parseResult, Option? option) =>
        option is not null && parseResult.GetResult(option) is { Implicit: false };

    private static Option? FindOption(SymbolResult? result) => result is null ? null : (result as OptionResult)?.Option ?? FindOption(result.Parent);

    /// <summary>Passes the variable as a single <c>--name=value</c> argument, because the value may look like an option.</summary>
    private static Variable BindOption(string name, Option option) => new(name, option, text => SettingText.Trim(text) is { Length: > 0 } value
        ? [$"{option.Name}={value}"]
        : throw new FormatException("the value contains only white space"));

    private static Variable BindBootstrapValue(string name, Option option) => BindOption(BootstrapPrefix + name, option);

    private static Variable[] BindSecret(string name, SecretOption secret) =>
    [
        BindOption(name, secret.ValueOption) with { OverriddenBy = secret.FileOption },
        BindOption(name + "_FILE", secret.FileOption) with { OverriddenBy = secret.ValueOption },
    ];

    private static Variable BindServiceSecret(string name, SecretOption secret) => BindSecret(ServiceSettings.Prefix + name, secret)[0];

    private static Variable BindBootstrapSwitch(string name, Option option) => BindSwitch(BootstrapPrefix + name, option);

    private static Variable BindSwitch(string name, Option option) => new(name, option, text => SwitchText.Parse(text) ? [option.Name] : []);

    private static string[] ToVerbosityArguments(string text) => SettingText.Trim(text).ToLowerInvariant() switch
    {
        "info" => [],
        "debug" => ["-v"],
        "trace" => ["-v", "-v"],
        _ => throw new FormatException($"the value must be info, debug or trace, not '{SettingText.Visible(text)}'"),
    };

    /// <summary>An environment variable that sets an option. <c>ToArguments</c> throws <see cref="FormatException"/> for an invalid value.</summary>
    private sealed record Variable(string Name, Option Option, Func<string, string[]> ToArguments)
    {
        /// <summary>Another option that controls the same setting. If that option is present, this variable is ignored.</summary>
        public Option? OverriddenBy { get; init; }
    }
}
