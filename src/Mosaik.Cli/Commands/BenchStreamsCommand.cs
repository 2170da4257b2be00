using System.CommandLine;
using System.Diagnostics;
using System.Net;
using Mosaik.Cli.Bench;
using Mosaik.Hosting.Settings;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik bench streams</c>: measures stream throughput and latency between two processes.</summary>
internal static class BenchStreamsCommand
{
    private const int DefaultSize = 64;
    private const string DefaultNetwork = "mosaik-bench";
    private static readonly TimeSpan DefaultDuration = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ResultTimeout = TimeSpan.FromSeconds(20);
    private static readonly StreamId Stream = "mosaik-bench";

    private static readonly Option<int?> Size = StreamOptions.Number<int>(
        "--size", "The size of each message in bytes. Default: 64.", BenchMessage.MinLength, 16 * 1024 * 1024);

    private static readonly Option<int?> Rate = StreamOptions.Number<int>(
        "--rate", "Sends this many messages per second and measures latency. Default: as fast as the receiver reads.",
        1, 1_000_000);

    private static readonly Option<TimeSpan?> Duration = NodeOptions.Duration(
        "--duration", "How long to measure, after a warm-up of 1s. Default: 5s.");

    private static readonly Option<bool> Receive = new("--receive")
    {
        Description = "Runs as the receiver of one benchmark from a remote sender, prints the result, and exits.",
    };

    private static readonly Option<string> Network = new("--network", "-n")
    {
        Description = "The network name, which must be the same for the sender and the receiver.",
        DefaultValueFactory = _ => DefaultNetwork,
        CustomParser = NodeOptions.ParseName,
    };

    public static Command Create()
    {
        var command = new Command(
            "streams",
            "Measures stream throughput and latency between two processes. Starts a local receiver unless "
            + "--peer is given.")
        {
            Size, Rate, Duration, Receive, Network, NodeOptions.Peers, NodeOptions.Listen, NodeOptions.Json,
            NodeOptions.Relays, NodeOptions.RelayOnly, NodeOptions.NoPortMapping, NodeOptions.NoPortGuessing,
        };
        NodeOptions.RelayToken.AddTo(command);
        command.Validators.Add(static result =>
        {
            var isLocal = result.GetResult(Receive) is not { Implicit: false } && result.GetResult(NodeOptions.Peers) is not { Tokens.Count: > 0 };
            if (isLocal && result.GetResult(NodeOptions.Relays) is { Tokens.Count: > 0 })
                result.AddError(
                    "--relay requires a remote receiver; start one with --receive and pass its address to --peer");
        });
        command.SetAction((parsed, cancellation) => parsed.GetValue(Receive)
            ? Node.RunAsync(parsed, Settings(parsed, showsAddress: true), ReceiveAsync, cancellation)
            : Node.RunAsync(parsed, Settings(parsed, showsAddress: false), SendAsync, cancellation));
        return new Command("bench", "Runs benchmarks on this host or between two hosts.") { command };
    }

    private static NodeSettings Settings(ParseResult parsed, bool showsAddress) => new()
    {
        Network = NetworkId.From(parsed.GetRequiredValue(Network)),
        // With a local receiver, listen only on loopback.
        Listen = parsed.GetValue(NodeOptions.Listen) is { Length: > 0 } given ? given
            : parsed.GetValue(NodeOptions.Peers) is { Length: > 0 } || parsed.GetValue(Receive) ? []
            : [new IPEndPoint(IPAddress.Loopback, 0)],
        BootstrapPeers = parsed.GetValue(NodeOptions.Peers) ?? [],
        Relay = RelayMode.FromSetting(parsed.GetValue(NodeOptions.Relays) ?? []),
        RelayToken = NodeOptions.RelayTokenOf(parsed),
        RelayOnly = parsed.GetValue(NodeOptions.RelayOnly),
        PortMapping = !parsed.GetValue(NodeOptions.NoPortMapping),
        PortGuessing = !parsed.GetValue(NodeOptions.NoPortGuessing),
        ShowsAddress = showsAddress,
        Goal = "the benchmark finished",
    };

    private static async Task<int> ReceiveAsync(Node node, CancellationToken cancellation)
    {
        await using var consumer = node.Network.Streams.Consume<byte[]>(new ConsumerOptions<byte[]> { StreamId = Stream });
        var result = await new BenchReceiver(consumer).RunAsync(cancellation).ConfigureAwait(false);

        // If the receiver listens on loopback, the sender is on the same host and shares its clock.
        var isSameHost = node.Parsed.GetValue(NodeOptions.Listen) is [{ Address: var address }] && IPAddress.IsLoopback(address);
        Console.WriteLine(node.Json ? result.ToJson(null, isSameHost) : result.ToText(null, isSameHost));
        return ExitCode.Success;
    }

    private static async Task<int> SendAsync(Node node, CancellationToken cancellation)
    {
        using var receiver = node.Parsed.GetValue(NodeOptions.Peers) is { Length: > 0 } ? null : StartReceiver(node.Parsed);
        try
        {
            await using var producer = node.Network.Streams.Produce<byte[]>(
                new ProducerOptions<byte[]> { StreamId = Stream, Lagging = LagPolicy.SlowProducer });
            var problem = Task.FromResult("");
            if (receiver is not null)
            {
                var address = await ReadAddressAsync(receiver.StandardError, cancellation).ConfigureAwait(false);
                problem = ReadLastLineAsync(receiver.StandardError, cancellation);
                await node.Network.SyncWithAsync(address, cancellation).ConfigureAwait(false);
            }

            await producer.When.Subscribed().WaitAsync(cancellation).ConfigureAwait(false);
            var rate = node.Parsed.GetValue(Rate) ?? 0;
            var cpu = await new BenchSender(producer, node.Parsed.GetValue(Size) ?? DefaultSize, rate)
                .RunAsync(node.Parsed.GetValue(Duration) ?? DefaultDuration, cancellation).ConfigureAwait(false);
            if (receiver is null)
            {
                Console.Error.WriteLine("all messages were sent; the receiver prints the result");
                return ExitCode.Success;
            }

            var answer = await receiver.StandardOutput.ReadLineAsync(cancellation).AsTask().WaitAsync(ResultTimeout, cancellation).ConfigureAwait(false)
                ?? throw new ToolException("the receiver failed: " + await problem.ConfigureAwait(false));
            var result = BenchResult.Parse(answer);
            Console.WriteLine(node.Json ? result.ToJson(cpu, isSameHost: true) : result.ToText(cpu, rate > 0));
            return ExitCode.Success;
        }
        catch (TimeoutException)
        {
            throw new ToolException($"the receiver did not report a result within {DurationText.Format(ResultTimeout)}");
        }
        finally
        {
            if (receiver is { HasExited: false } && !receiver.WaitForExit(TimeSpan.FromSeconds(2)))
                receiver.Kill();
        }
    }

    /// <summary>Reads the address that the receiver prints, skipping any log lines before it.</summary>
    private static async Task<EndpointAddress> ReadAddressAsync(StreamReader errors, CancellationToken cancellation)
    {
        var last = "";
        while (await errors.ReadLineAsync(cancellation).ConfigureAwait(false) is { } line)
        {
            if (EndpointAddress.TryParse(line, out var address, out _))
                return address;
            last = line;
        }

        throw new ToolException($"the receiver did not start: {last}");
    }

    /// <summary>
    /// Drains stderr, because a full pipe would block the receiver. Returns the last line, which says why the receiver exited.
    /// </summary>
    private static async Task<string> ReadLastLineAsync(StreamReader errors, CancellationToken cancellation)
    {
        var last = "";
        while (await errors.ReadLineAsync(cancellation).ConfigureAwait(false) is { } line)
            last = line;
        return last;
    }

    /// <summary>Starts another instance of this program as the receiver, on loopback.</summary>
    private static Process StartReceiver(ParseResult parsed)
    {
        var program = Environment.ProcessPath
            ?? throw new ToolException("cannot start a local receiver; start one with --receive and pass it to --peer");
        var start = new ProcessStartInfo(program)
        {
            UseShellExecute = false,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        if (Path.GetFileNameWithoutExtension(program) == "dotnet")
            start.ArgumentList.Add(Environment.GetCommandLineArgs()[0]);
        string[] arguments = ["bench", "streams", "--receive", "--json", "--listen", "127.0.0.1:0", "--network", parsed.GetRequiredValue(Network)];
        foreach (var argument in arguments)
            start.ArgumentList.Add(argument);
        return Process.Start(start) ?? throw new ToolException("the receiver process could not be started");
    }
}
