using System.CommandLine;
using System.Globalization;
using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Bootstrap;
using Mosaik.Discovery.Protocol.Rust;
using Mosaik.Hosting.Settings;
using Mosaik.Mainline;
using Mosaik.Mainline.Driver;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik dht</c>: lists the nodes that a network publishes in the DHT, and checks whether they respond.</summary>
internal static class DhtCommand
{
    // The formats in which a network is published: one record that all nodes share, or 16 slots (compatible with Rust nodes).
    private const string SharedScheme = "shared", SlotsScheme = "slots";

    private static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(10);

    private static readonly Option<string> Scheme = new("--scheme", "--dht-scheme")
    {
        HelpName = $"{SharedScheme}|{SlotsScheme}",
        Description = NodeOptions.DhtSchemeHelp,
    };

    private static readonly Option<bool> CheckStatus = new("--check-status")
    {
        Description = "Pings each listed node to check that it is reachable. This is the default.",
    };

    private static readonly Option<bool> NoCheckStatus = new("--no-check-status")
    {
        Description = "Lists the nodes without pinging them.",
    };

    private static readonly Option<TimeSpan?> Timeout = NodeOptions.CreateTimeoutOption(
        "--timeout", "The longest time to wait for each node to answer a ping, such as 500ms or 30s. Default: 10s.");

    public static Command Create()
    {
        Timeout.Aliases.Add("-t");
        var command = new Command("dht", "Lists the nodes that a network publishes in the Mainline DHT, "
            + "without joining it.")
        {
            NodeOptions.Network, NodeOptions.Dht, Scheme, CheckStatus, NoCheckStatus, Timeout, NodeOptions.Relays,
        };
        NodeOptions.NetworkKeyOption.AddTo(command);
        NodeOptions.RelayToken.AddTo(command);
        command.Validators.Add(static result =>
        {
            if (result.GetResult(NodeOptions.Dht) is not { Tokens.Count: > 0 })
                result.AddError("--dht is required; give a DHT node as HOST:PORT, or 'public' for the well-known nodes");
            if (result.GetValue(Scheme) is not (null or SharedScheme or SlotsScheme) and var scheme)
                result.AddError($"--scheme must be {SharedScheme} or {SlotsScheme}, not '{scheme}'");
            if (result.GetValue(CheckStatus) && result.GetValue(NoCheckStatus))
                result.AddError("--check-status and --no-check-status cannot be used together");
        });
        command.SetAction(RunAsync);
        return command;
    }

    private static async Task<int> RunAsync(ParseResult parseResult, CancellationToken cancellation)
    {
        try
        {
            var network = NetworkId.From(parseResult.GetRequiredValue(NodeOptions.Network));
            var isSharedScheme = parseResult.GetValue(Scheme) != SlotsScheme;
            var key = NodeOptions.NetworkKeyOption.ReadValue(parseResult) is { } text ? new NetworkKey(text, previousKey: null) : null;
            var entries = await ReadEntriesAsync(NetworkKey.GetRecordIds(network, key)[0], isSharedScheme, parseResult.GetValue(NodeOptions.Dht) ?? [], cancellation);
            var statuses = parseResult.GetValue(NoCheckStatus)
                ? null
                : await PingAllAsync(network, entries, parseResult, cancellation);
            Print(network, isSharedScheme, entries, statuses);
            return ExitCode.Success;
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            throw new ToolException("interrupted before the nodes were listed");
        }
        catch (System.Net.Sockets.SocketException error)
        {
            throw new ToolException(error.Message);
        }
    }

    private static async Task<DhtListingEntry[]> ReadEntriesAsync(
        NetworkId network, bool isSharedScheme, IReadOnlyList<string> nodes, CancellationToken cancellation)
    {
        await using var dht = new DhtNode(new DhtOptions { BootstrapNodes = nodes });
        if (await dht.JoinAsync(cancellation) == 0)
            throw new ToolException("no DHT node answers; allow outbound UDP to all ports, or give other nodes with --dht");
        return isSharedScheme
            ? await DhtListingEntry.ReadSharedAsync(dht, network, cancellation)
            : await DhtListingEntry.ReadSlotsAsync(dht, network, cancellation);
    }

    /// <summary>Pings all nodes concurrently from a temporary node that is not announced.</summary>
    private static async Task<PingStatus[]> PingAllAsync(NetworkId id, DhtListingEntry[] entries, ParseResult parseResult, CancellationToken cancellation)
    {
        if (!Array.Exists(entries, static p => p.Node is not null))
            return new PingStatus[entries.Length];
        var timeout = parseResult.GetValue(Timeout) ?? DefaultTimeout;
        var options = new NetworkOptions
        {
            Key = NodeOptions.NetworkKeyOption.ReadValue(parseResult),
            Relay = RelayMode.FromSetting(parseResult.GetValue(NodeOptions.Relays) ?? []),
            RelayToken = NodeOptions.GetRelayToken(parseResult),
            Allow = Allowances.OpenNetwork, // a node without a key would otherwise stay on its machine, and reach no listed node
        };
        await using var network = await Network.StartAsync(id, options, cancellation);
        return await Task.WhenAll(entries.Select(async entry =>
        {
            if (entry.Node is not { } node)
                return default;
            using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            deadline.CancelAfter(timeout);
            try
            {
                var response = await PingAsync(network, node, deadline.Token);
                return new PingStatus(true, $"healthy (uptime: {FormatUptime(response.Entry.Entry.UptimeAt(DateTimeOffset.UtcNow))})");
            }
            catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
            {
                return new PingStatus(false, $"unhealthy (no answer within {DurationText.Format(timeout)})");
            }
            catch (MosaikException error)
            {
                return new PingStatus(false, $"unhealthy ({error.Message.TrimEnd('.')})");
            }
        }));
    }

    /// <summary>Retries until the node responds or the token is cancelled, because a single ping times out after a few seconds.</summary>
    private static async Task<PingResult> PingAsync(Network network, EndpointAddress node, CancellationToken deadline)
    {
        while (true)
        {
            try
            {
                return await network.Discovery.PingAsync(node, deadline);
            }
            catch (MosaikTimeoutException)
            {
                deadline.ThrowIfCancellationRequested();
            }
        }
    }

    private static void Print(NetworkId network, bool isSharedScheme, DhtListingEntry[] entries, PingStatus[]? statuses)
    {
        Console.WriteLine($"DHT bootstrap {(isSharedScheme ? "record" : "chain")} for network {network}:");
        Console.WriteLine();
        foreach (var (number, entry) in entries.Index())
        {
            Console.WriteLine($"{number,2}: {entry.Node?.Id.ToString() ?? (entry.Problem is { } problem ? $"invalid ({problem})" : "empty")}");
            if (entry.Node is not { } node)
                continue;
            if (entry.WrittenAt is { } time)
                Console.WriteLine($"      timestamp: {time.ToString("R", CultureInfo.InvariantCulture)}");
            foreach (var address in node.Addresses)
                Console.WriteLine($"      {(address is TransportAddress.Relay ? "relay    " : "address  ")}: {UntrustedText.SanitizeLine($"{address}")}");
            if (entry.PeerCount is { } peers)
                Console.WriteLine($"      peers    : {peers}");
            if (statuses is not null)
                Console.WriteLine($"      status   : {UntrustedText.SanitizeLine(statuses[number].Text ?? "")}");
        }

        var occupiedCount = entries.Count(static p => p.Node is not null);
        Console.WriteLine();
        Console.WriteLine(isSharedScheme ? $"  summary: {occupiedCount}/{SharedRecord.MaxEntries} peers" : $"  summary: {occupiedCount}/{SlotRecord.SlotCount} slots occupied");
        if (statuses is not null && occupiedCount > 0)
        {
            var healthyCount = statuses.Count(static s => s.IsHealthy);
            Console.WriteLine($"           {healthyCount} healthy, {occupiedCount - healthyCount} unhealthy");
        }
    }

    private static string FormatUptime(TimeSpan uptime) => uptime.TotalHours >= 1
        ? $"{(long)uptime.TotalHours}h {uptime.Minutes}m"
        : $"{uptime.Minutes}m {uptime.Seconds}s";

    private readonly record struct PingStatus(bool IsHealthy, string? Text);
}
