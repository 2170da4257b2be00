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
        "--token", NodeOptions.RelayToken.VariableName, TokenText.Read,
        "The access token that nodes must present to use the relay. Default: no token is required.");

    private static readonly RelayServerOptions Defaults = new();

    private static readonly ListOption<IPEndPoint> Listen = new("--listen", "-l")
    {
        HelpName = "IP:PORT",
        Description = "A local address to listen on. Can be repeated. "
            + $"Default: all interfaces, port {RelayServerOptions.DefaultPort}.",
        CustomParser = NodeOptions.ParseEndPoints,
    };

    private static readonly Option<string?> Certificate = new("--certificate")
    {
        HelpName = "FILE",
        Description = "A PEM file with the TLS certificate and its chain. The file is reloaded when it changes. "
            + "Default: none, so the relay serves plain HTTP.",
        Validators = { NodeOptions.ValidateNotEmpty },
    };

    private static readonly Option<string?> Key = new("--key")
    {
        HelpName = "FILE",
        Description =
            "A PEM file with the private key of --certificate. Default: the key is read from the certificate file.",
        Validators = { NodeOptions.ValidateNotEmpty },
    };

    private static readonly ListOption<string> Allow = new("--allow")
    {
        HelpName = "PEER",
        Description =
            "The id of a node that may use the relay. Can be repeated or comma-separated. Default: all nodes.",
        CustomParser = ParseAllowedPeers,
    };

    private static readonly Option<int?> StunPort = CreateIntegerOption(
        "--stun-port", RelayServerOptions.DefaultAddressPort, 1, ushort.MaxValue,
        "The UDP port for STUN, which nodes use to discover their public address.");

    private static readonly Option<bool> NoStun = new("--no-stun")
    {
        Description = "Disables STUN. If the relay also has no certificate, nodes behind NAT usually find no direct "
            + "path and keep using the relay.",
    };

    private static readonly Option<int?> QuicAddressPort = CreateIntegerOption(
        "--quic-address-port", RelayServerOptions.DefaultQuicAddressPort, 1, ushort.MaxValue,
        "The UDP port for QUIC address discovery, which iroh (Rust) nodes use to discover their public address. "
        + "Without --certificate, the relay rejects these requests immediately, which saves the nodes a 3s timeout.");

    private static readonly Option<bool> NoQuicAddress = new("--no-quic-address")
    {
        Description = "Disables QUIC address discovery, and leaves its UDP port free.",
    };

    private static readonly Option<int?> MaxConnections = CreateIntegerOption(
        "--max-connections", Defaults.MaxConnections, 1, int.MaxValue, "The maximum number of connections.");

    private static readonly Option<int?> MaxPerAddress = CreateIntegerOption(
        "--max-per-address", Defaults.MaxConnectionsPerAddress, 1, int.MaxValue,
        "The maximum number of connections from one IP address.");

    private static readonly Option<int?> MaxRate = StreamOptions.CreateSizeOption(
        "--max-rate", "The maximum number of bytes per second that each node may send. Default: unlimited.", 64 * 1024, int.MaxValue);

    public static Command Create()
    {
        var command = new Command(Name, "Runs a relay server for nodes that cannot reach each other directly.")
        {
            Listen, Certificate, Key, Allow, StunPort, NoStun, QuicAddressPort, NoQuicAddress, MaxConnections, MaxPerAddress, MaxRate,
        };
        Token.AddTo(command);
        Verbosity.AddTo(command);
        command.Validators.Add(static result =>
        {
            if (result.GetResult(Key) is not null && result.GetResult(Certificate) is null)
                result.AddError("--key requires --certificate");
            if (result.GetResult(NoStun) is not null && result.GetResult(StunPort) is not null)
                result.AddError("--no-stun and --stun-port cannot be used together");
            if (result.GetResult(NoQuicAddress) is { Implicit: false } && result.GetResult(QuicAddressPort) is { Implicit: false })
                result.AddError("--no-quic-address and --quic-address-port cannot be used together");
        });
        command.SetAction(RunAsync);
        return command;
    }

    private static async Task<int> RunAsync(ParseResult parseResult, CancellationToken cancellation)
    {
        try
        {
            using var logging = Logging.Create(Verbosity.GetLogLevel(parseResult));
            var options = CreateServerOptions(parseResult, logging);
            await using var relay = await RelayServer.StartAsync(options, cancellation);
            foreach (var url in Verbosity.IsQuiet(parseResult) ? [] : relay.Urls)
                await parseResult.InvocationConfiguration.Error.WriteLineAsync(url.AbsoluteUri, CancellationToken.None);
            LogStartup(logging.CreateLogger("Mosaik.Relay"), relay, options);
            await Task.Delay(Timeout.Infinite, cancellation);
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            return ExitCode.Success; // Ctrl+C or SIGTERM; the relay has asked its clients to reconnect
        }
        catch (Exception error) when (error is RelayServerException or ToolException)
        {
            await parseResult.InvocationConfiguration.Error.WriteLineAsync(UntrustedText.SanitizeLine($"mosaik {Name}: {error.Message}"), CancellationToken.None);
        }

        return ExitCode.Failure;
    }

    private static RelayServerOptions CreateServerOptions(ParseResult parseResult, ILoggerFactory logging) => new()
    {
        Listen = parseResult.GetValue(Listen) is { Length: > 0 } listen ? listen : Defaults.Listen,
        CertificateFile = parseResult.GetValue(Certificate),
        KeyFile = parseResult.GetValue(Key),
        AllowedPeers = parseResult.GetValue(Allow) is { Length: > 0 } allowedPeers ? allowedPeers : null,
        AccessToken = Token.ReadValue(parseResult),
        QuicAddressPort = parseResult.GetValue(NoQuicAddress) ? null : parseResult.GetValue(QuicAddressPort) ?? Defaults.QuicAddressPort,
        AddressPort = parseResult.GetValue(NoStun) ? null : parseResult.GetValue(StunPort) ?? Defaults.AddressPort, // the STUN port
        MaxConnections = parseResult.GetValue(MaxConnections) ?? Defaults.MaxConnections,
        MaxConnectionsPerAddress = parseResult.GetValue(MaxPerAddress) ?? Defaults.MaxConnectionsPerAddress,
        MaxBytesPerSecond = parseResult.GetValue(MaxRate),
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
            RelayLog.ServingStun(logger, port);
        if (options.CertificateFile is null)
            RelayLog.NoCertificate(logger);
    }

    private static Option<int?> CreateIntegerOption(string name, int? defaultValue, int min, int max, string description) => new(name)
    {
        HelpName = "N",
        Description = $"{description} Default: {defaultValue?.ToString() ?? "unlimited"}.",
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

    private static string[] ParseAllowedPeers(ArgumentResult result)
    {
        var peers = new List<string>();
        foreach (var text in NodeOptions.SplitValues(result))
        {
            if (PeerId.TryParse(text.ToLowerInvariant(), null, out var peer))
                peers.Add(peer.ToString());
            else
                result.AddError($"--allow must be a peer id, as printed by 'mosaik id', not '{text}'");
        }

        return [.. peers];
    }
}
