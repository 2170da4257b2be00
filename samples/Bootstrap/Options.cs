using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.RegularExpressions;
using Microsoft.Extensions.Logging;

namespace Bootstrap;

/// <summary>The options. Each one falls back to an environment variable, for services and containers.</summary>
internal static partial class Options
{
    public static readonly Option<string?> Secret = new("--secret", "-s")
    {
        Description = "A secret string from which the node's identity is derived.", // without a default from the environment, which the help would show
    };

    public static readonly Option<string?> Key = new("--network-key")
    {
        Description = "The network key that all nodes share. Prefer the variable MOSAIK_BOOTSTRAP_KEY or MOSAIK_BOOTSTRAP_KEY_FILE.",
    };

    public static readonly Option<string?> PreviousKey = new("--previous-network-key")
    {
        Description = "The old network key during a key rotation. Prefer the variable MOSAIK_BOOTSTRAP_PREVIOUS_KEY or its _FILE form.",
    };

    public static readonly Option<string?> Network = new("--network-id", "-n")
    {
        Description = "The network.",
        DefaultValueFactory = _ => Variable("NETWORK_ID"),
    };

    public static readonly Option<string[]> Peers = new("--peers", "-p")
    {
        Description = "Other members, ID@HOST:PORT.",
        DefaultValueFactory = _ => [Variable("PEERS") ?? ""],
    };

    public static readonly Option<string[]> Tags = new("--tags", "-t")
    {
        Description = "The node's tags.",
        DefaultValueFactory = _ => [Variable("TAGS") ?? "bootstrap"],
    };

    public static readonly Option<string> Listen = new("--listen", "-l")
    {
        Description = "The address to bind, IP:PORT.",
        DefaultValueFactory = _ => Variable("LISTEN") ?? "[::]:0",
    };

    public static readonly Option<string[]> Relays = new("--relay")
    {
        Description = "Relays for peers that cannot be reached directly.",
        DefaultValueFactory = _ => [Variable("RELAY") ?? ""],
    };

    public static readonly Option<string[]> Dht = new("--dht")
    {
        Description = "Nodes of a Mainline DHT, HOST:PORT. Anyone who knows the network name can then look up this node's address.",
        DefaultValueFactory = _ => [Variable("DHT") ?? ""],
    };

    public static readonly Option<bool> RustCompatible = new("--rust-compatible")
    {
        Description = "Serves a network with Rust nodes. Such a network has no key, so anyone who can reach this node can join.",
        DefaultValueFactory = _ => IsOn("RUST_COMPATIBLE"),
    };

    public static readonly Option<bool> NoRelay = new("--no-relay")
    {
        Description = "Disables relays, even if the environment sets some.",
        DefaultValueFactory = _ => IsOn("NO_RELAY"),
    };

    public static readonly Option<bool> Verbose = new("--verbose", "-v")
    {
        Description = "Logs protocol steps. -vv logs every message.",
        Arity = ArgumentArity.Zero,
    };

    public static readonly Option<bool> Quiet = new("--quiet", "-q")
    {
        Description = "Logs errors only.",
        DefaultValueFactory = _ => IsOn("QUIET"),
    };

    /// <summary>The minimum log level.</summary>
    public static LogLevel LevelOf(ParseResult given) => given.GetResult(Verbose) is { IdentifierTokenCount: > 0 and var times }
        ? times == 1 ? LogLevel.Debug : LogLevel.Trace
        : given.GetValue(Quiet) ? LogLevel.Error : Variable("LOGGING") switch
        {
            "debug" => LogLevel.Debug,
            "trace" => LogLevel.Trace,
            _ => LogLevel.Information,
        };

    public static void RefuseBoth(CommandResult given)
    {
        if (given.GetResult(Verbose) is { Implicit: false } && given.GetResult(Quiet) is { Implicit: false })
            given.AddError("-q and -v cannot be used together");
    }

    /// <summary>Lists may be given item by item, or separated by commas.</summary>
    public static string[] ItemsOf(string[] lists) =>
        [.. lists.SelectMany(list => list.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))];

    public static string[] PeersOf(string[] lists) => [.. BeforeId().Split(string.Join(',', ItemsOf(lists))).Where(peer => peer.Length > 0)];

    /// <summary>Reads a secret from the command line, from its variable, or from the file that the variable's _FILE form names.</summary>
    public static async Task<string?> ReadSecretAsync(ParseResult given, Option<string?> option, string variable, CancellationToken stop) =>
        given.GetValue(option) ?? Variable(variable) ?? (Variable(variable + "_FILE") is { } file ? await File.ReadAllTextAsync(file, stop) : null);

    public static string? Variable(string name) =>
        Environment.GetEnvironmentVariable("MOSAIK_BOOTSTRAP_" + name)?.Trim() is { Length: > 0 } text ? text : null;

    private static bool IsOn(string name) => Variable(name)?.ToLowerInvariant() is "1" or "true" or "yes" or "on";

    /// <summary>Matches a comma between peers. A comma between two addresses of one peer is not followed by an id.</summary>
    [GeneratedRegex(",(?=[0-9a-fA-F]{64})")]
    private static partial Regex BeforeId();
}
