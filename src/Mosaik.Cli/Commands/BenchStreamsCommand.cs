using System.CommandLine;
using System.Diagnostics;
using System.Net;
using Mosaik.Cli.Bench;
using Mosaik.Hosting.Settings;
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

    private static readonly Option<int?> Size = StreamOptions.CreateSizeOption<int>(
        "--size", "The size of each message in bytes. Default: 64.", BenchMessage.MinLength, 16 * 1024 * 1024);

    private static readonly Option<int?> Rate = StreamOptions.CreateIntegerOption<int>(
        "--rate", "Sends this many messages per second and measures latency. Default: as fast as the receiver reads.",
        1, 1_000_000);

    private static readonly Option<TimeSpan?> Duration = NodeOptions.CreateDurationOption(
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
            var isReceiver = result.GetResult(Receive) is { Implicit: false };
            var isLocal = !isReceiver && result.GetResult(NodeOptions.Peers) is not { Tokens.Count: > 0 };
            if (isLocal && result.GetResult(NodeOptions.Relays) is { Tokens.Count: > 0 })
                result.AddError(
                    "--relay requires a remote receiver; start one with --receive and pass its address to --peer");
        });
        command.SetAction((parseResult, cancellation) =>
            CommandContext.RunAsync(parseResult, CreateSettings(parseResult), parseResult.GetValue(Receive) ? ReceiveAsync : SendAsync, cancellation));
        return new Command("bench", "Runs benchmarks on this host or between two hosts.") { command };
    }

    private static NodeSettings CreateSettings(ParseResult parseResult)
    {
        var (options, isReceiver) = (NodeSettings.ReadOptions(parseResult), parseResult.GetValue(Receive));

        // With a local receiver, listen only on loopback.
        if (!isReceiver && options is { BindAddresses: [], Peers: [] })
            options = options with { BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] };
        return new(NetworkId.From(parseResult.GetRequiredValue(Network)), options) { ShowsAddress = isReceiver, InterruptedBeforeText = "the benchmark finished" };
    }

    private static async Task<int> ReceiveAsync(CommandContext context, CancellationToken cancellation)
    {
        await using var consumer = context.Network.Streams.Consume<byte[]>(new ConsumerOptions<byte[]> { StreamId = Stream });
        var result = await new BenchReceiver(consumer).RunAsync(cancellation).ConfigureAwait(false);

        // If the receiver listens on loopback, the sender is on the same host and shares its clock.
        var isSameHost = context.ParseResult.GetValue(NodeOptions.Listen) is [{ Address: var address }] && IPAddress.IsLoopback(address);
        Console.WriteLine(context.IsJsonOutput ? result.ToJson(senderCpuUs: null, isSameHost) : result.ToText(senderCpuUs: null, showsLatency: isSameHost));
        return ExitCode.Success;
    }

    private static async Task<int> SendAsync(CommandContext context, CancellationToken cancellation)
    {
        using var receiver = context.ParseResult.GetValue(NodeOptions.Peers) is { Length: > 0 } ? null : StartReceiver(context.ParseResult);
        try
        {
            await using var producer = context.Network.Streams.Produce<byte[]>(
                new ProducerOptions<byte[]> { StreamId = Stream, Lagging = LagPolicy.SlowProducer });
            var lastErrorLine = Task.FromResult("");
            if (receiver is not null)
            {
                var address = await ReadAddressAsync(receiver.StandardError, cancellation).ConfigureAwait(false);
                lastErrorLine = ReadLastLineAsync(receiver.StandardError, cancellation);
                await context.Network.SyncWithAsync(address, cancellation).ConfigureAwait(false);
            }

            await producer.When.Subscribed().WaitAsync(cancellation).ConfigureAwait(false);
            var rate = context.ParseResult.GetValue(Rate) ?? 0;
            var senderCpuUs = await new BenchSender(producer, context.ParseResult.GetValue(Size) ?? DefaultSize, rate)
                .RunAsync(context.ParseResult.GetValue(Duration) ?? DefaultDuration, cancellation).ConfigureAwait(false);
            if (receiver is null)
            {
                Console.Error.WriteLine("all messages were sent; the receiver prints the result");
                return ExitCode.Success;
            }

            var resultLine = await receiver.StandardOutput.ReadLineAsync(cancellation).AsTask().WaitAsync(ResultTimeout, cancellation).ConfigureAwait(false)
                ?? throw new ToolException("the receiver failed: " + await lastErrorLine.ConfigureAwait(false));
            var result = BenchResult.Parse(resultLine);
            Console.WriteLine(context.IsJsonOutput ? result.ToJson(senderCpuUs, isSameHost: true) : result.ToText(senderCpuUs, rate > 0));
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
    private static async Task<EndpointAddress> ReadAddressAsync(StreamReader stderr, CancellationToken cancellation)
    {
        var lastLine = "";
        while (await stderr.ReadLineAsync(cancellation).ConfigureAwait(false) is { } line)
        {
            if (EndpointAddress.TryParse(line, out var address, out _))
                return address;
            lastLine = line;
        }

        throw new ToolException($"the receiver did not start: {lastLine}");
    }

    /// <summary>Drains stderr, because a full pipe would block the receiver. Returns the last line, which says why the receiver exited.</summary>
    private static async Task<string> ReadLastLineAsync(StreamReader stderr, CancellationToken cancellation)
    {
        var lastLine = "";
        while (await stderr.ReadLineAsync(cancellation).ConfigureAwait(false) is { } line)
            lastLine = line;
        return lastLine;
    }

    /// <summary>Starts another instance of this program as the receiver, on loopback.</summary>
    private static Process StartReceiver(ParseResult parseResult)
    {
        var program = Environment.ProcessPath
            ?? throw new ToolException("cannot start a local receiver; start one with --receive and pass it to --peer");
        string[] arguments = ["bench", "streams", "--receive", "--json", "--listen", "127.0.0.1:0", "--network", parseResult.GetRequiredValue(Network)];
        var startInfo = new ProcessStartInfo(program, arguments)
        {
            UseShellExecute = false,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        if (Path.GetFileNameWithoutExtension(program) == "dotnet")
            startInfo.ArgumentList.Insert(0, Environment.GetCommandLineArgs()[0]);
        return Process.Start(startInfo) ?? throw new ToolException("the receiver process could not be started");
    }
}
