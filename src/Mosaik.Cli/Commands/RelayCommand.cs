using System.CommandLine;
using System.CommandLine.Parsing;
using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Hosting.Settings;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Relay;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik relay</c>: hosts a relay, by which nodes talk that do not reach each other directly.</summary>
internal static class RelayCommand
{
    public const string Name = "relay";

    public static readonly SecretOption Token = new(
        "--token", NodeOptions.RelayToken.Variable, TokenText.Read, "What nodes have to know to use the relay. Default: nothing.");

    private static readonly RelayServerOptions Defaults = new();

    private static readonly Option<IPEndPoint[]> Listen = new("--listen", "-l")
    {
        HelpName = "IP:PORT",
        Description = $"Where nodes connect. May be given several times. Default: all addresses, port {RelayServerOptions.DefaultPort}.",
        CustomParser = NodeOptions.ParseEndPoints,
        DefaultValueFactory = _ => [],
        Arity = ArgumentArity.OneOrMore,
    };

    private static readonly Option<string?> Certificate = new("--certificate")
    {
        HelpName = "FILE",
        Description = "The certificate with those of its authorities, a PEM file; it is read again when it changes. Default: plain HTTP.",
        Validators = { NodeOptions.NotEmpty },
    };

    private static readonly Option<string?> Key = new("--key")
    {
        HelpName = "FILE",
        Description = "The certificate's private key, a PEM file. Default: it stands in the file of the certificate.",
        Validators = { NodeOptions.NotEmpty },
    };

    private static readonly Option<string[]> Allow = new("--allow")
    {
        HelpName = "PEER",
        Description = "The id of a node that may use the relay. Several times, or separated by commas. Default: all nodes.",
        CustomParser = ParseAllowed,
        DefaultValueFactory = _ => [],
        Arity = ArgumentArity.OneOrMore,
    };

    private static readonly Option<int?> StunPort = Number(
        "--stun-port", RelayServerOptions.DefaultAddressPort, 1, ushort.MaxValue, "The UDP port where nodes and other programs ask for their public address (STUN).");

    private static readonly Option<bool> NoStun = new("--no-stun")
    {
        Description = "No STUN: without a certificate, nodes behind routers of their own then mostly stay on the relay.",
    };

    private static readonly Option<int?> RefusalPort = Number(
        "--refusal-port", RelayServerOptions.DefaultRefusalPort, 1, ushort.MaxValue,
        "The UDP port where nodes of iroh ask for their public address by QUIC. With a certificate they are told; without one they are refused at once, so that they do not wait 3 s.");

    private static readonly Option<bool> NoRefusal = new("--no-refusal")
    {
        Description = "That port is left to others.",
    };

    private static readonly Option<int?> MaxConnections = Number(
        "--max-connections", Defaults.MaxConnections, 1, int.MaxValue, "How many connections are taken.");

    private static readonly Option<int?> MaxPerAddress = Number(
        "--max-per-address", Defaults.MaxConnectionsPerAddress, 1, int.MaxValue, "How many of them from one address.");

    private static readonly Option<int?> MaxRate = Number(
        "--max-rate", null, 64 * 1024, int.MaxValue, "How many bytes a node may send per second.");

    public static Command Create()
    {
        var command = new Command(Name, "Hosts a relay, by which nodes talk that do not reach each other directly.")
        {
            Listen, Certificate, Key, Allow, StunPort, NoStun, RefusalPort, NoRefusal, MaxConnections, MaxPerAddress, MaxRate,
        };
        Token.AddTo(command);
        Verbosity.AddTo(command);
        command.Validators.Add(static result =>
        {
            if (result.GetResult(Key) is not null && result.GetResult(Certificate) is null)
                result.AddError("--key is the key of a --certificate, which is missing");
            if (result.GetResult(NoStun) is not null && result.GetResult(StunPort) is not null)
                result.AddError("--no-stun and --stun-port exclude each other");
            if (result.GetResult(NoRefusal) is not null && result.GetResult(RefusalPort) is not null)
                result.AddError("--no-refusal and --refusal-port exclude each other");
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
            Tell(logging.CreateLogger("Mosaik.Relay"), relay, options);
            await Task.Delay(Timeout.Infinite, cancellation);
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            return ExitCode.Success; // Ctrl+C or SIGTERM: the nodes were told to come back
        }
        catch (Exception error) when (error is RelayServerException or ToolException)
        {
            await parsed.InvocationConfiguration.Error.WriteLineAsync(ForeignText.LineOf($"mosaik {Name}: {error.Message}"));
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
        RefusalPort = parsed.GetValue(NoRefusal) ? null : parsed.GetValue(RefusalPort) ?? Defaults.RefusalPort,
        AddressPort = parsed.GetValue(NoStun) ? null : parsed.GetValue(StunPort) ?? Defaults.AddressPort,
        MaxConnections = parsed.GetValue(MaxConnections) ?? Defaults.MaxConnections,
        MaxConnectionsPerAddress = parsed.GetValue(MaxPerAddress) ?? Defaults.MaxConnectionsPerAddress,
        MaxBytesPerSecond = parsed.GetValue(MaxRate),
        LoggerFactory = logging,
    };

    private static void Tell(ILogger logger, RelayServer relay, RelayServerOptions options)
    {
        RelayLog.Started(logger);
        var access = (options.AllowedPeers?.Count, options.AccessToken) switch
        {
            (null, null) => "all nodes",
            ({ } count, null) => $"{count} nodes by their ids",
            (null, _) => "nodes with the token",
            ({ } count, _) => $"{count} nodes by their ids, with the token",
        };
        RelayLog.Access(logger, access);
        if (relay.AddressPort is { } port)
            RelayLog.Addresses(logger, port);
        if (options.CertificateFile is null)
            RelayLog.NoCertificate(logger);
    }

    private static Option<int?> Number(string name, int? value, int min, int max, string description) => new(name)
    {
        HelpName = "N",
        Description = $"{description} Default: {value?.ToString() ?? "any number"}.",
        Validators =
        {
            result =>
            {
                if (result.Tokens is [var token] && (!int.TryParse(token.Value, out var number) || number < min || number > max))
                    result.AddError(max == int.MaxValue ? $"{name} takes a number from {min}" : $"{name} takes a number from {min} to {max}");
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
                result.AddError($"--allow takes the id of a node, as 'mosaik id' prints it, not '{text}'");
        }

        return [.. peers];
    }
}
