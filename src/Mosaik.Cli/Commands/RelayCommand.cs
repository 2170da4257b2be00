using System.CommandLine;
using System.CommandLine.Parsing;
using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Hosting.Settings;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Relay;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik relay</c>: runs a relay server for nodes that cannot reach each other directly.</summary>
internal static class RelayCommand
{
    public const string Name = "relay";

    public static readonly SecretOption Token = new(
        "--token", NodeOptions.RelayToken.Variable, TokenText.Read,
        "The access token that nodes must present to use the relay. Default: no token is required.");

    private static readonly RelayServerOptions Defaults = new();

    private static readonly Option<IPEndPoint[]> Listen = new("--listen", "-l")
    {
        HelpName = "IP:PORT",
        Description = "A local address to listen on. Can be repeated. "
            + $"Default: all interfaces, port {RelayServerOptions.DefaultPort}.",
        CustomParser = NodeOptions.ParseEndPoints,
        DefaultValueFactory = _ => [],
        Arity = ArgumentArity.OneOrMore,
    };

    private static readonly Option<string?> Certificate = new("--certificate")
    {
        HelpName = "FILE",
        Description = "A PEM file with the TLS certificate and its chain. The file is reloaded when it changes. "
            + "Default: none, so the relay serves plain HTTP.",
        Validators = { NodeOptions.NotEmpty },
    };

    private static readonly Option<string?> Key = new("--key")
    {
        HelpName = "FILE",
        Description =
            "A PEM file with the private key of --certificate. Default: the key is read from the certificate file.",
        Validators = { NodeOptions.NotEmpty },
    };

    private static readonly Option<string[]> Allow = new("--allow")
    {
        HelpName = "PEER",
        Description =
            "The id of a node that may use the relay. Can be repeated or comma-separated. Default: all nodes.",
        CustomParser = ParseAllowed,
        DefaultValueFactory = _ => [],
        Arity = ArgumentArity.OneOrMore,
    };

    private static readonly Option<int?> StunPort = Number(
        "--stun-port", RelayServerOptions.DefaultAddressPort, 1, ushort.MaxValue,
        "The UDP port for STUN, which nodes use to discover their public address.");

    private static readonly Option<bool> NoStun = new("--no-stun")
    {
        Description = "Disables STUN. If the relay also has no certificate, nodes behind NAT usually find no direct "
            + "path and keep using the relay.",
    };

    private static readonly Option<int?> QuicAddressPort = QuicPortOption("--quic-address-port");

    private static readonly Option<bool> NoQuicAddress = new("--no-quic-address")
    {
        Description = "Disables QUIC address discovery, and leaves its UDP port free.",
    };

    // The former names of the two options above. They are separate options because an alias cannot be hidden.
    private static readonly Option<int?> RefusalPort = QuicPortOption("--refusal-port", isHidden: true);

    private static readonly Option<bool> NoRefusal = new("--no-refusal") { Hidden = true };

    private static readonly Option<int?> MaxConnections = Number(
        "--max-connections", Defaults.MaxConnections, 1, int.MaxValue, "The maximum number of connections.");

    private static readonly Option<int?> MaxPerAddress = Number(
        "--max-per-address", Defaults.MaxConnectionsPerAddress, 1, int.MaxValue,
        "The maximum number of connections from one IP address.");

    private static readonly Option<int?> MaxRate = Number(
        "--max-rate", null, 64 * 1024, int.MaxValue, "The maximum number of bytes per second that each node may send.");

    public static Command Create()
    {
        var command = new Command(Name, "Runs a relay server for nodes that cannot reach each other directly.")
        {
            Listen, Certificate, Key, Allow, StunPort, NoStun, QuicAddressPort, NoQuicAddress, RefusalPort, NoRefusal,
            MaxConnections, MaxPerAddress, MaxRate,
        };
        Token.AddTo(command);
        Verbosity.AddTo(command);
        command.Validators.Add(static result =>
        {
            if (result.GetResult(Key) is not null && result.GetResult(Certificate) is null)
                result.AddError("--key requires --certificate");
            if (result.GetResult(NoStun) is not null && result.GetResult(StunPort) is not null)
                result.AddError("--no-stun and --stun-port cannot be used together");
            Option[] quic = [NoQuicAddress, NoRefusal, QuicAddressPort, RefusalPort];
            if (Array.FindAll(quic, option => result.GetResult(option) is { Implicit: false }) is [var first, var second, ..])
                result.AddError($"{first.Name} and {second.Name} cannot be used together");
        });
        command.SetAction(RunAsync);
        return command;
    }

    private static async Task<int> RunAsync(ParseResult parsed, CancellationToken cancellation)
    {
        try
        {
            using var logging = Logging.Create(Verbosity.LevelOf(parsed));
            var options = Settings(parsed, logging);
            await using var relay = await RelayServer.StartAsync(options, cancellation);
            foreach (var url in Verbosity.IsQuiet(parsed) ? [] : relay.Urls)
                await parsed.InvocationConfiguration.Error.WriteLineAsync(url.AbsoluteUri);
            LogStartup(logging.CreateLogger("Mosaik.Relay"), relay, options);
            await Task.Delay(Timeout.Infinite, cancellation);
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            return ExitCode.Success; // Ctrl+C or SIGTERM; the relay has asked its clients to reconnect
        }
        catch (Exception error) when (error is RelayServerException or ToolException)
        {
            await parsed.InvocationConfiguration.Error.WriteLineAsync(UntrustedText.SanitizeLine($"mosaik {Name}: {error.Message}"));
        }

        return ExitCode.Failure;
    }

    private static RelayServerOptions Settings(ParseResult parsed, ILoggerFactory logging) => new()
    {
        Listen = parsed.GetValue(Listen) is { Length: > 0 } listen ? listen : Defaults.Listen,
        CertificateFile = parsed.GetValue(Certificate),
        KeyFile = parsed.GetValue(Key),
        AllowedPeers = parsed.GetValue(Allow) is { Length: > 0 } allowed ? allowed : null,
        AccessToken = Token.ValueOf(parsed),
        QuicAddressPort = parsed.GetValue(NoQuicAddress) || parsed.GetValue(NoRefusal)
            ? null
            : parsed.GetValue(QuicAddressPort) ?? parsed.GetValue(RefusalPort) ?? Defaults.QuicAddressPort,
        AddressPort = parsed.GetValue(NoStun) ? null : parsed.GetValue(StunPort) ?? Defaults.AddressPort,
        MaxConnections = parsed.GetValue(MaxConnections) ?? Defaults.MaxConnections,
        MaxConnectionsPerAddress = parsed.GetValue(MaxPerAddress) ?? Defaults.MaxConnectionsPerAddress,
        MaxBytesPerSecond = parsed.GetValue(MaxRate),
        LoggerFactory = logging,
    };

    private static void LogStartup(ILogger logger, RelayServer relay, RelayServerOptions options)
    {
        RelayLog.Started(logger);
        var access = (options.AllowedPeers?.Count, options.AccessToken) switch
        {
            (null, null) => "all nodes",
            ({ } count, null) => $"the {count} nodes listed in --allow",
            (null, _) => "nodes with the token",
            ({ } count, _) => $"the {count} nodes listed in --allow, with the token",
        };
        RelayLog.Access(logger, access);
        if (relay.AddressPort is { } port)
            RelayLog.Addresses(logger, port);
        if (options.CertificateFile is null)
            RelayLog.NoCertificate(logger);
    }

    private static Option<int?> QuicPortOption(string name, bool isHidden = false)
    {
        var option = Number(
            name, RelayServerOptions.DefaultQuicAddressPort, 1, ushort.MaxValue,
            "The UDP port for QUIC address discovery, which iroh (Rust) nodes use to discover their public address. "
            + "Without --certificate, the relay rejects these requests immediately, "
            + "which saves the nodes a 3s timeout.");
        option.Hidden = isHidden;
        return option;
    }

    private static Option<int?> Number(string name, int? value, int min, int max, string description) => new(name)
    {
        HelpName = "N",
        Description = $"{description} Default: {value?.ToString() ?? "unlimited"}.",
        Validators =
        {
            result =>
            {
                if (result.Tokens is [var token] && (!int.TryParse(token.Value, out var number) || number < min || number > max))
                {
                    var range = max == int.MaxValue ? $"of at least {min}" : $"from {min} to {max}";
                    result.AddError($"{name} must be an integer {range}");
                }
            },
        },
    };

    private static string[] ParseAllowed(ArgumentResult result)
    {
        var peers = new List<string>();
        foreach (var text in NodeOptions.ItemsOf(result))
        {
            if (PeerId.TryParse(text.ToLowerInvariant(), null, out var peer))
                peers.Add(peer.ToString());
            else
                result.AddError($"--allow must be a peer id, as printed by 'mosaik id', not '{text}'");
        }

        return [.. peers];
    }
}
