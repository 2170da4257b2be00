using System.CommandLine;
using System.CommandLine.Parsing;
using System.Net;
using Mosaik.Discovery;
using Mosaik.Hosting.Settings;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Cli.Commands;

/// <summary>The options and value parsers shared by all commands that start a node.</summary>
internal static class NodeOptions
{
    public const string PeerSyntax = "ID@HOST:PORT";

    public const string PeersHelp = "A seed node to connect to. Also accepts dns:HOST:PORT for all nodes at a DNS "
        + "name, or only an ID if the address can be discovered. Can be repeated or comma-separated.";

    public const string DhtSchemeHelp = "The format in which the network is published in the DHT: "
        + "'shared' (one record) or 'slots' (16 slots, compatible with Rust nodes). Default: shared.";

    private static readonly TimeSpan MaxTimerDuration = TimeSpan.FromDays(49);

    public static readonly Option<string> Network = new("--network", "-n")
    {
        Description = "The network name, or its id as 64 hexadecimal digits.",
        Required = true,
        CustomParser = ParseName,
    };

    public static readonly Option<string> Stream = new("--stream", "-S")
    {
        Description = "The stream name, or its id as 64 hexadecimal digits.",
        Required = true,
        CustomParser = ParseName,
    };

    public static readonly ListOption<string> Peers = new("--peer", "-p")
    {
        HelpName = PeerSyntax,
        Description = PeersHelp,
        CustomParser = ParsePeers,
    };

    public static readonly ListOption<IPEndPoint> Listen = new("--listen", "-l")
    {
        HelpName = "IP:PORT",
        Description = "A local address to listen on. Can be repeated. Default: a free port on all interfaces, or on 127.0.0.1 with --reach this-machine.",
        CustomParser = ParseEndPoints,
    };

    public static readonly SecretOption Secret = new(
        "--secret",
        "MOSAIK_SECRET",
        SettingText.Read,
        "The node's private identity key: 64 hexadecimal digits, or any other text, which is hashed into a key. "
        + "Default: the key in the data directory, or a new key.",
        "-s");

    public static readonly SecretOption NetworkKeyOption = new(
        "--network-key", "MOSAIK_KEY", NetworkKey.Parse, "The network key, if the nodes use one (Mosaik:Key).");

    public static readonly SecretOption PreviousKey = new(
        "--previous-network-key", "MOSAIK_PREVIOUS_KEY", NetworkKey.Parse,
        "The previous network key, which is still accepted during a key rotation.");

    public static readonly Option<string?> DataDirectory = new("--data")
    {
        HelpName = "DIR",
        Description = "The data directory in which the node stores its identity and collections. Default: none, "
            + "so nothing is persisted.",
        CustomParser = static result => ParseValue(result, result.Tokens[0].Value, PathText.Read), // the option requires one value
    };

    public static readonly Option<Reach> ReachOption = new("--reach")
    {
        HelpName = "this-machine|local-network|internet",
        Description = "Finds nodes by the network name alone: your own nodes on this machine, the nodes on the local network (mDNS), or the "
            + "nodes on the internet (the public DHT and relays). Default: this-machine if the command has no other network options.",
        CustomParser = static result => ParseChoice(
            result,
            SettingText.Trim(result.Tokens[0].Value) switch
            {
                nameof(Reach.ThisMachine) => "this-machine", // the spelling in code and in a service's settings
                nameof(Reach.LocalNetwork) => "local-network",
                nameof(Reach.Internet) => "internet",
                var text => text,
            },
            ("this-machine", Reach.ThisMachine), ("local-network", Reach.LocalNetwork), ("internet", Reach.Internet)),
    };

    public static readonly Option<bool> RustCompatible = new("--rust-compatible")
    {
        Description = "Joins a network with Rust nodes: the node needs no network key and no data directory, and --member defaults to the "
            + "safety mode 'available'.",
    };

    public static readonly Option<bool> Mdns = new("--mdns")
    {
        Description = "Discovers nodes on the local network with multicast DNS (mDNS), and advertises this node there.",
    };

    public static readonly ListOption<string> Dht = new("--dht")
    {
        HelpName = "HOST:PORT",
        Description = "Discovers nodes over the internet through this node of the Mainline DHT. "
            + "Use 'public' for the well-known DHT nodes. Can be repeated. Default: the DHT is not used.",
        CustomParser = ParseDhtNodes,
    };

    public static readonly Option<DhtScheme> DhtSchemeOption = new("--dht-scheme")
    {
        HelpName = "shared|slots",
        Description = DhtSchemeHelp,
        CustomParser = static result =>
            ParseChoice(result, SettingText.Trim(result.Tokens[0].Value), ("shared", DhtScheme.SharedRecord), ("slots", DhtScheme.SlotChain)),
    };

    public static readonly ListOption<string> Relays = new("--relay")
    {
        HelpName = "URL",
        Description = "A relay server for peers that cannot be reached directly, such as http://10.0.0.1:3340. "
            + "Use 'public' for the public relays run by n0. Can be repeated. Default: none.",
        CustomParser = ParseRelays,
    };

    public static readonly SecretOption RelayToken = new(
        "--relay-token", "MOSAIK_RELAY_TOKEN", TokenText.Read,
        "The access token for the private relays given with --relay.");

    public static readonly Option<bool> RelayOnly = new("--relay-only")
    {
        Description =
            "Sends all traffic through relays. This node publishes no IP address and makes no direct connections.",
    };

    public static readonly Option<bool> NoPortMapping = new("--no-port-mapping")
    {
        Description = "With --relay: does not ask the local router to forward a port (PCP, NAT-PMP, UPnP).",
    };

    public static readonly Option<bool> NoPortGuessing = new("--no-port-guessing")
    {
        Description = "With --relay: does not guess ports to traverse a symmetric NAT.",
    };

    public static readonly Option<bool> Json = new("--json")
    {
        Description = "Prints results as JSON, one object per line.",
    };

    public static readonly Option<bool> Verbose = new("--verbose", "-v")
    {
        Description = "Writes debug logs to stderr, like MOSAIK_LOG=debug.",
    };

    public static readonly Option<TimeSpan?> PurgeAfter = CreateDurationOption(
        "--purge-after",
        "Removes a peer from the catalog after it has been silent for this long, such as 90s or 5m. Default: 300s.");

    public static readonly Option<TimeSpan?> AnnounceInterval = CreateDurationOption(
        "--announce-interval", "The average time between this node's announcements to its peers. Default: 15s.");

    public static readonly ListOption<string> Tags = new("--tag", "-t")
    {
        Description = "A tag for this node, which other nodes can use to select it. Can be repeated.",
        CustomParser = ParseNames,
    };

    public static readonly Option<string?> Name = new("--node-name")
    {
        HelpName = "TEXT",
        Description =
            "The display name of this node in top, ui and logs. Default: the command and host name, such as sub@web-1.",
        CustomParser = static result => ParseValue(result, result.Tokens[0].Value, ParseNodeName),
    };

    /// <summary>
    /// Adds the node options, except <see cref="Network"/>, which the caller adds so that the help lists it first. Pass false for
    /// <paramref name="hasDataOption"/> if users could mistake <c>--data</c> for the directory of the node that the command inspects.
    /// </summary>
    public static void AddTo(Command command, bool hasDataOption = true)
    {
        foreach (var option in (Option[])[Peers, Listen, Name, Tags, Json, Verbose])
            command.Options.Add(option);
        if (hasDataOption)
            command.Options.Add(DataDirectory);
        Secret.AddTo(command);
        AddConnectivityOptionsTo(command);
    }

    public static void AddConnectivityOptionsTo(Command command)
    {
        NetworkKeyOption.AddTo(command);
        command.Options.Add(RustCompatible);
        command.Options.Add(ReachOption);
        command.Options.Add(Mdns);
        command.Options.Add(Dht);
        command.Options.Add(DhtSchemeOption);
        command.Options.Add(Relays);
        RelayToken.AddTo(command);
        command.Options.Add(RelayOnly);
        command.Options.Add(NoPortMapping);
        command.Options.Add(NoPortGuessing);
        command.Options.Add(PurgeAfter);
        command.Options.Add(AnnounceInterval);
        command.Validators.Add(static result =>
        {
            var isRelayOnly = result.GetResult(RelayOnly) is { Implicit: false }; // an option is implicit if the user did not pass it
            if (!isRelayOnly || result.GetResult(BootstrapCommand.NoRelay) is { Implicit: false }) // --no-relay overrides --relay-only
                return;
            if (result.GetResult(Relays) is not { Tokens.Count: > 0 })
                result.AddError("--relay-only requires --relay");
            if (result.GetResult(Listen) is { Tokens.Count: > 0 })
                result.AddError("--relay-only and --listen cannot be used together, because a relay-only node opens no port");
        });
        command.Validators.Add(static result =>
        {
            var defaults = new DiscoveryOptions();
            var purgeAfter = TryGetDuration(result, PurgeAfter) ?? defaults.PurgeAfter;
            var maxAnnounceInterval = (TryGetDuration(result, AnnounceInterval) ?? defaults.AnnounceInterval) * (1 + defaults.AnnounceJitter);
            if (purgeAfter <= maxAnnounceInterval)
            {
                result.AddError(
                    $"--purge-after {DurationText.Format(purgeAfter)} is too short: announcements can be up to "
                    + $"{DurationText.Format(maxAnnounceInterval)} apart; increase it, or use a shorter --announce-interval on all nodes");
            }
        });
    }

    /// <summary>
    /// Returns the relay access token, or null unless private relays are configured. An environment variable may hold a token for a private
    /// relay, and that token must not leak to the public relays.
    /// </summary>
    public static string? GetRelayToken(ParseResult parseResult) =>
        parseResult.GetValue(Relays) is null or [] or ["public"] ? null : RelayToken.ReadValue(parseResult);

    public static void ValidateNotEmpty(OptionResult result)
    {
        if (result.Tokens is [{ Value: "" }])
            result.AddError($"{result.Option.Name} must not be empty");
    }

    /// <summary>Creates a duration option, whose value is null if it is omitted.</summary>
    public static Option<TimeSpan?> CreateDurationOption(string name, string description) => new(name)
    {
        HelpName = "DURATION",
        Description = description,
        CustomParser = ParseDuration,
    };

    /// <summary>Creates a duration option that is capped at 49 days, the limit of system timers.</summary>
    public static Option<TimeSpan?> CreateTimeoutOption(string name, string description)
    {
        var option = CreateDurationOption(name, description);
        option.CustomParser = static result =>
        {
            var duration = ParseDuration(result);
            return duration > MaxTimerDuration ? MaxTimerDuration : duration;
        };
        return option;
    }

    /// <summary>Returns null for a missing or invalid duration. Validators cannot use GetValue, which would throw.</summary>
    public static TimeSpan? TryGetDuration(CommandResult result, Option<TimeSpan?> option) =>
        result.GetResult(option)?.Tokens is [var token] && DurationText.TryParse(token.Value, out var duration) ? duration : null;

    /// <summary>Parses and validates a name. Names are hashed into ids, so a stray character would silently change the id.</summary>
    public static string ParseName(ArgumentResult result) => ParseValue(result, result.Tokens[0].Value, SettingText.Read); // the option requires one value

    /// <summary>Applies the rules of <see cref="ParseName"/> to each value of a repeated option.</summary>
    public static string[] ParseNames(ArgumentResult result) => [.. result.Tokens.Select(token => ParseValue(result, token.Value, SettingText.Read))];

    /// <summary>Parses a value with <paramref name="parse"/>, and reports a format error to the command-line parser.</summary>
    public static T ParseValue<T>(ArgumentResult result, string text, Func<string, T> parse)
    {
        try
        {
            return parse(text);
        }
        catch (FormatException error)
        {
            result.AddError($"{GetOptionName(result)}: {error.Message}");
            return default!; // the parser discards the value after an error
        }
    }

    /// <summary>Returns the values of an option that is repeated or comma-separated.</summary>
    public static string[] SplitValues(ArgumentResult result, Func<string, IEnumerable<string>>? split = null)
    {
        string[] items = [.. result.Tokens.SelectMany(token => (split ?? ListText.Split)(token.Value))];
        if (items.Length == 0)
            result.AddError($"{GetOptionName(result)} must not be empty");
        return items;
    }

    /// <summary>Validates peer addresses and returns them unchanged. The node resolves host names later.</summary>
    public static string[] ParsePeers(ArgumentResult result)
    {
        var peers = SplitValues(result, ListText.SplitPeers);
        foreach (var peer in peers)
        {
            if (PeerSetting.Validate(peer) is { } problem)
                result.AddError($"{GetOptionName(result)} must have the form {PeerSyntax}: {problem}");
        }

        return peers;
    }

    public static T? ParseChoice<T>(ArgumentResult result, string text, params (string Name, T Value)[] choices)
    {
        var names = Array.ConvertAll(choices, static choice => choice.Name);
        if (!names.Contains(text, StringComparer.Ordinal))
            result.AddError($"{GetOptionName(result)} must be {string.Join(", ", names[..^1])} or {names[^1]}, not '{text}'");
        return Array.Find(choices, choice => choice.Name == text).Value;
    }

    private static string GetOptionName(ArgumentResult result) => ((OptionResult)result.Parent!).Option.Name; // these parsers are used only for options

    private static string ParseNodeName(string text)
    {
        var name = SettingText.Read(text);
        if (!RecentNames.IsValidName(name))
            throw new FormatException($"The name must have at most {RecentNames.MaxLength} characters, all of them visible.");
        return name;
    }

    private static string[] ParseDhtNodes(ArgumentResult result)
    {
        string[] nodes = [.. SplitValues(result).SelectMany(static node => node == "public" ? NetworkOptions.PublicDhtNodes : [node])];
        try
        {
            new NetworkOptions { DhtNodes = nodes }.Validate();
        }
        catch (MosaikConfigurationException error)
        {
            result.AddError($"--dht must be HOST:PORT or 'public': {error.Message}");
        }

        return nodes;
    }

    private static string[] ParseRelays(ArgumentResult result)
    {
        var urls = SplitValues(result);
        try
        {
            new NetworkOptions { Relay = RelayMode.FromSetting(urls) }.Validate();
        }
        catch (MosaikConfigurationException error)
        {
            result.AddError($"--relay must be relay URLs or the single word 'public': {error.Message}");
        }

        return urls;
    }

    private static TimeSpan? ParseDuration(ArgumentResult result)
    {
        try
        {
            return DurationText.Parse(result.Tokens[0].Value); // the option requires one value
        }
        catch (FormatException error)
        {
            result.AddError($"{((OptionResult)result.Parent!).IdentifierToken} {error.Message}");
            return null;
        }
    }

    internal static IPEndPoint[] ParseEndPoints(ArgumentResult result)
    {
        var endPoints = new List<IPEndPoint>();
        foreach (var text in SplitValues(result))
        {
            try
            {
                endPoints.Add(NetworkOptions.ParseBindAddress(text));
            }
            catch (FormatException error)
            {
                result.AddError($"--listen {error.Message}");
            }
        }

        return [.. endPoints];
    }
}
