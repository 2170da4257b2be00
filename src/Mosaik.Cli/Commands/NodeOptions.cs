using System.CommandLine;
using System.CommandLine.Parsing;
using System.Net;
using Mosaik.Discovery;
using Mosaik.Hosting.Settings;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Cli.Commands;

/// <summary>The options that every command with a node has, and the node they describe.</summary>
internal static class NodeOptions
{
    /// <summary>How a peer is written.</summary>
    public const string PeerForm = "ID@HOST:PORT";

    private static readonly TimeSpan LongestTimer = TimeSpan.FromDays(49);

    public static readonly Option<string> Network = new("--network", "-n")
    {
        Description = "The network: 64 hexadecimal digits, or any text, which is hashed.",
        Required = true,
        CustomParser = ParseName,
    };

    public static readonly Option<string> Stream = new("--stream", "-S")
    {
        Description = "The stream: 64 hexadecimal digits, or any text, which is hashed.",
        Required = true,
        CustomParser = ParseName,
    };

    public static readonly Option<string[]> Peers = new("--peer", "-p")
    {
        HelpName = PeerForm,
        Description = "A member to contact at start; a bare ID does if others know its address, and dns:HOST:PORT names whoever listens there. "
            + "Several times, or separated by commas.",
        CustomParser = ParsePeers,
        DefaultValueFactory = _ => [],
        AllowMultipleArgumentsPerToken = false,
        Arity = ArgumentArity.OneOrMore,
    };

    public static readonly Option<IPEndPoint[]> Listen = new("--listen", "-l")
    {
        HelpName = "IP:PORT",
        Description = "An address to bind. May be given several times. Default: all interfaces, any port.",
        CustomParser = ParseEndPoints,
        DefaultValueFactory = _ => [],
        Arity = ArgumentArity.OneOrMore,
    };

    public static readonly SecretOption Secret = new(
        "--secret",
        "MOSAIK_SECRET",
        SettingText.Read,
        "The node's identity: 64 hexadecimal digits are the key, any other text is hashed into one. Default: that of --data, or a new key.",
        "-s");

    public static readonly SecretOption Key = new(
        "--network-key", "MOSAIK_KEY", NetworkKey.Read, "The key of the network, if its nodes have one (Mosaik:Key).");

    public static readonly SecretOption PreviousKey = new(
        "--previous-network-key", "MOSAIK_PREVIOUS_KEY", NetworkKey.Read, "The key before, while that of the network is being changed.");

    public static readonly Option<string?> Data = new("--data")
    {
        HelpName = "DIR",
        Description = "A directory in which the node keeps its identity and its collections. Default: none, all is gone with the process.",
        CustomParser = static result => Read(result, result.Tokens[0].Value, PathText.Read), // one is required
    };

    public static readonly Option<bool> Mdns = new("--mdns")
    {
        Description = "Finds members on the local network, and is found there, by the name of the network alone (multicast DNS).",
    };

    public static readonly Option<string[]> Dht = new("--dht")
    {
        HelpName = "HOST:PORT",
        Description = "A node of the Mainline DHT, through which members are found on the internet by the name of the network alone; "
            + "'public' for well-known ones. May be given several times. Default: the DHT is not used.",
        CustomParser = ParseDhtNodes,
        DefaultValueFactory = _ => [],
        AllowMultipleArgumentsPerToken = false,
        Arity = ArgumentArity.OneOrMore,
    };

    public static readonly Option<DhtScheme> Scheme = new("--dht-scheme")
    {
        HelpName = "shared|slots",
        Description = "What the nodes of the network keep in the DHT: one record, or the 16 slots that Rust nodes have. Default: shared.",
        CustomParser = ParseScheme,
    };

    public static readonly Option<string[]> Relays = new("--relay")
    {
        HelpName = "URL",
        Description = "A relay for peers that cannot be reached directly, such as http://10.0.0.1:3340; 'public' for those of n0. "
            + "May be given several times. Default: none.",
        CustomParser = ParseRelays,
        DefaultValueFactory = _ => [],
        AllowMultipleArgumentsPerToken = false,
        Arity = ArgumentArity.OneOrMore,
    };

    public static readonly SecretOption RelayToken = new(
        "--relay-token", "MOSAIK_RELAY_TOKEN", TokenText.Read, "What the relays of --relay want to see, if they are private.");

    public static readonly Option<bool> RelayOnly = new("--relay-only")
    {
        Description = "Everything goes through relays: peers get no address of this node, and it uses none of theirs.",
    };

    public static readonly Option<bool> NoPortMapping = new("--no-port-mapping")
    {
        Description = "With --relay: a router in front of this node is not asked to forward a port (PCP, NAT-PMP, UPnP).",
    };

    public static readonly Option<bool> NoPortGuessing = new("--no-port-guessing")
    {
        Description = "With --relay: no ports are guessed where a router gives each destination another one.",
    };

    public static readonly Option<bool> Json = new("--json")
    {
        Description = "Writes results as one JSON object per line.",
    };

    public static readonly Option<bool> Verbose = new("--verbose", "-v")
    {
        Description = "Logs protocol steps on stderr (as MOSAIK_LOG=debug does).",
    };

    public static readonly Option<TimeSpan?> PurgeAfter = Duration(
        "--purge-after", "A peer that was not heard of for so long is forgotten: a number and ms, s, m or h. Default: 300s.");

    public static readonly Option<TimeSpan?> AnnounceInterval = Duration(
        "--announce-interval", "How often this node says that it is there, on average. Default: 15s.");

    public static readonly Option<string[]> Tags = new("--tag", "-t")
    {
        Description = "A tag of this node, for others to choose by. May be given several times.",
        DefaultValueFactory = _ => [],
        Arity = ArgumentArity.OneOrMore,
        AllowMultipleArgumentsPerToken = false,
        CustomParser = ParseNames,
    };

    public static readonly Option<string?> Name = new("--node-name")
    {
        HelpName = "TEXT",
        Description = "What people call this node, in top, ui and logs. Default: the command and the host, such as sub@web-1.",
        CustomParser = static result => Read(result, result.Tokens[0].Value, static text => SettingText.Read(text) is var name && RecentNames.IsName(name)
            ? name
            : throw new FormatException($"takes up to {RecentNames.MaxLength} characters, and no invisible ones")),
    };

    /// <summary>Adds the options of a node to a command, but for <see cref="Network"/>, which comes first.</summary>
    /// <param name="command">The command.</param>
    /// <param name="keepsData">False where <c>--data</c> would be taken for the directory of another node.</param>
    public static void AddTo(Command command, bool keepsData = true)
    {
        foreach (var option in (Option[])[Peers, Listen, Name, Tags, Json, Verbose])
            command.Options.Add(option);
        if (keepsData)
            command.Options.Add(Data);
        Secret.AddTo(command);
        AddDiscoveryTo(command);
    }

    /// <summary>Adds the options of discovery to a command.</summary>
    public static void AddDiscoveryTo(Command command)
    {
        Key.AddTo(command);
        command.Options.Add(Mdns);
        command.Options.Add(Dht);
        command.Options.Add(Scheme);
        command.Options.Add(Relays);
        RelayToken.AddTo(command);
        command.Options.Add(RelayOnly);
        command.Options.Add(NoPortMapping);
        command.Options.Add(NoPortGuessing);
        command.Options.Add(PurgeAfter);
        command.Options.Add(AnnounceInterval);
        command.Validators.Add(static result =>
        {
            if (result.GetResult(RelayOnly) is not { Implicit: false } || result.GetResult(BootstrapCommand.NoRelay) is { Implicit: false })
                return;
            if (result.GetResult(Relays) is not { Tokens.Count: > 0 })
                result.AddError("--relay-only needs a --relay");
            if (result.GetResult(Listen) is { Tokens.Count: > 0 })
                result.AddError("--relay-only and --listen exclude each other: no port is opened");
        });
        command.Validators.Add(static result =>
        {
            var defaults = new DiscoveryOptions();
            var purge = Given(result, PurgeAfter) ?? defaults.PurgeAfter;
            var longest = (Given(result, AnnounceInterval) ?? defaults.AnnounceInterval) * (1 + defaults.AnnounceJitter);
            if (purge <= longest)
            {
                result.AddError(
                    $"--purge-after {DurationText.Of(purge)} is too short: nodes announce themselves up to {DurationText.Of(longest)} "
                    + "apart; give a shorter --announce-interval, to all nodes");
            }
        });
    }

    /// <summary>The token for the relays that are named. Public ones never get it: it may stand in the environment for others.</summary>
    public static string? RelayTokenOf(ParseResult parsed) =>
        parsed.GetValue(Relays) is null or [] or ["public"] ? null : RelayToken.ValueOf(parsed);

    public static void NotEmpty(OptionResult result)
    {
        if (result.Tokens is [{ Value: "" }])
            result.AddError($"{result.Option.Name} must not be empty");
    }

    /// <summary>An option that takes a duration; null if it is not given.</summary>
    public static Option<TimeSpan?> Duration(string name, string description) => new(name)
    {
        HelpName = "DURATION",
        Description = description,
        CustomParser = ParseDuration,
    };

    /// <summary>The same for a timer of the system: those take 49 days at most, which is as good as for ever here.</summary>
    public static Option<TimeSpan?> Timer(string name, string description)
    {
        var option = Duration(name, description);
        option.CustomParser = static result =>
        {
            var given = ParseDuration(result);
            return given > LongestTimer ? LongestTimer : given;
        };
        return option;
    }

    /// <summary>
    /// A duration, unless it is missing or wrong, which is told elsewhere; reading a wrong value throws.
    /// </summary>
    public static TimeSpan? Given(CommandResult result, Option<TimeSpan?> option) =>
        result.GetResult(option)?.Tokens is [var token] && DurationText.TryParse(token.Value, out var duration) ? duration : null;

    /// <summary>A name that is hashed into an id, where a stray character would make another one.</summary>
    public static string ParseName(ArgumentResult result) => Read(result, result.Tokens[0].Value, SettingText.Read); // one is required

    /// <summary>Such a name for each time that the option is given.</summary>
    public static string[] ParseNames(ArgumentResult result) => [.. result.Tokens.Select(token => Read(result, token.Value, SettingText.Read))];

    /// <summary>Reads a value by a rule, and tells the parser why it cannot.</summary>
    public static string Read(ArgumentResult result, string text, Func<string, string> read)
    {
        try
        {
            return read(text);
        }
        catch (FormatException error)
        {
            result.AddError($"{NameOf(result)}: {error.Message}");
            return text;
        }
    }

    /// <summary>The items of an option that is given several times, or separated by commas.</summary>
    public static string[] ItemsOf(ArgumentResult result, Func<string, IEnumerable<string>>? split = null)
    {
        string[] items = [.. result.Tokens.SelectMany(token => (split ?? ListText.Split)(token.Value))];
        if (items.Length == 0)
            result.AddError($"{NameOf(result)} must not be empty");
        return items;
    }

    /// <summary>Peers as they were written; the node looks names of hosts up.</summary>
    public static string[] ParsePeers(ArgumentResult result)
    {
        var peers = ItemsOf(result, ListText.SplitPeers);
        foreach (var peer in peers)
        {
            if (PeerSetting.ProblemOf(peer) is { } problem)
                result.AddError($"{NameOf(result)} takes {PeerForm}: {problem}");
        }

        return peers;
    }

    private static string NameOf(ArgumentResult result) => ((OptionResult)result.Parent!).Option.Name; // values belong to options here

    private static DhtScheme ParseScheme(ArgumentResult result)
    {
        switch (SettingText.Trim(result.Tokens[0].Value)) // one is required
        {
            case "shared":
                return DhtScheme.SharedRecord;
            case "slots":
                return DhtScheme.SlotChain;
            case var other:
                result.AddError($"--dht-scheme takes shared or slots, not '{other}'");
                return default;
        }
    }

    private static string[] ParseDhtNodes(ArgumentResult result)
    {
        string[] nodes = [.. ItemsOf(result).SelectMany(static node => node == "public" ? NetworkOptions.PublicDhtNodes : [node])];
        try
        {
            new NetworkOptions { DhtNodes = nodes }.Validate();
        }
        catch (MosaikConfigurationException error)
        {
            result.AddError($"--dht takes HOST:PORT or 'public': {error.Message}");
        }

        return nodes;
    }

    private static string[] ParseRelays(ArgumentResult result)
    {
        var urls = ItemsOf(result);
        try
        {
            new NetworkOptions { Relay = RelayMode.FromSetting(urls) }.Validate();
        }
        catch (MosaikConfigurationException error)
        {
            result.AddError($"--relay takes the URL of a relay, or 'public' alone: {error.Message}");
        }

        return urls;
    }

    private static TimeSpan? ParseDuration(ArgumentResult result)
    {
        var text = result.Tokens[0].Value; // one is required
        if (DurationText.TryParse(text, out var duration))
            return duration;
        result.AddError($"{((OptionResult)result.Parent!).IdentifierToken} takes a duration like 20s or 500ms, not '{text}'");
        return null;
    }

    internal static IPEndPoint[] ParseEndPoints(ArgumentResult result)
    {
        var endPoints = new List<IPEndPoint>();
        foreach (var text in ItemsOf(result))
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
