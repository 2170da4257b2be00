using System.Buffers;
using System.CommandLine;
using System.Globalization;
using System.Text;
using System.Text.Unicode;
using System.Threading.Channels;
using Mosaik.Cli.Consoles;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Streams;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik pub</c>: publishes each line of stdin as a stream message.</summary>
internal static class PubCommand
{
    // The stream would reject a longer line, so there is no point in buffering it.
    private const int MaxLineBytes = 64 * 1024 * 1024;

    private const int StdinDescriptor = 0;

    private static readonly Option<int?> MinSubscribers = StreamOptions.CreateIntegerOption<int>(
        "--wait-for", "Waits for this many subscribers before publishing. Default: 1.", min: 1, max: null, "-w");

    private static readonly Option<LagPolicy?> Lagging = new("--lagging")
    {
        HelpName = "slow|disconnect|skip",
        Description = "How to handle a subscriber that cannot keep up: 'slow' applies backpressure, "
            + "so that it receives every line (mosaik sub needs --wait); 'disconnect' disconnects it; 'skip' drops lines for it. Default: slow.",
        CustomParser = static result => NodeOptions.ParseChoice(
            result, result.Tokens[0].Value, ("slow", LagPolicy.SlowProducer), ("disconnect", LagPolicy.Disconnect), ("skip", LagPolicy.Skip)),
    };

    private static readonly Option<int?> Buffer = StreamOptions.CreateIntegerOption<int>(
        "--buffer", "How many lines a subscriber may fall behind before --lagging applies. Default: 1024.", min: 1);

    private static readonly Option<long?> BufferBytes = StreamOptions.CreateSizeOption<long>(
        "--buffer-bytes",
        "How many bytes a subscriber may fall behind before --lagging applies. Default: 64MiB.", min: 1, long.MaxValue);

    private static readonly Option<int?> MaxSubscribers = StreamOptions.CreateIntegerOption<int>(
        "--max-subscribers",
        "The maximum number of subscribers. Further subscribers are rejected and retry. Default: unlimited.", min: 1);

    private static readonly Option<TimeSpan?> StallTimeout = NodeOptions.CreateDurationOption(
        "--stall",
        "Disconnects a subscriber that blocks the publisher and makes no progress for this long. Default: never with --lagging slow, and otherwise 5s.");

    private static readonly Option<bool> Text = new("--text")
    {
        Description = "Treats lines as UTF-8 text, so that subscribers' filters (sub --equal, --from, "
            + "--to) are applied at the publisher. The command fails at a line that is not valid UTF-8.",
    };

    public static Command Create()
    {
        Lagging.CompletionSources.Clear(); // the enum's names differ from the option's values
        Lagging.CompletionSources.Add("slow", "disconnect", "skip");
        var command = new Command("pub", "Publishes the lines of stdin to all subscribers of a stream.")
        {
            NodeOptions.Network, NodeOptions.Stream, MinSubscribers, Lagging, Buffer, BufferBytes, MaxSubscribers, StallTimeout, Text,
        };
        StreamOptions.AddTo(command);
        command.Validators.Add(static result =>
        {
            if (ReadCount(MaxSubscribers) is { } maxCount && ReadCount(MinSubscribers) is { } minCount && minCount > maxCount)
                result.AddError("--wait-for must not be greater than --max-subscribers, or publishing would never start");

            int? ReadCount(Option option) => result.GetResult(option)?.Tokens is [var token] && int.TryParse(token.Value, out var count) ? count : null;
        });
        command.SetAction((parseResult, cancellation) => CommandContext.RunAsync(
            parseResult,
            NodeSettings.FromCommandLine(parseResult) with { Serves = true, InterruptedBeforeText = "all lines of stdin were delivered" },
            // Bytes and strings have the same wire format, so lines are sent unchanged in any encoding.
            parseResult.GetValue(Text)
                ? static (context, token) => PublishAsync(context, static line => Utf8.IsValid(line) ? Encoding.UTF8.GetString(line) : null, token)
                : static (context, token) => PublishAsync(context, static line => line, token),
            cancellation));
        return command;
    }

    private static ProducerOptions<T> CreateProducerOptions<T>(CommandContext context, ChannelWriter<T> undeliveredSink)
    {
        var (parseResult, defaults) = (context.ParseResult, new ProducerOptions<T>());
        return defaults with
        {
            StreamId = context.Stream,
            Lagging = parseResult.GetValue(Lagging) ?? LagPolicy.SlowProducer,
            BufferSize = parseResult.GetValue(Buffer) ?? defaults.BufferSize,
            MaxBufferedBytes = parseResult.GetValue(BufferBytes) ?? defaults.MaxBufferedBytes,
            MaxConsumers = parseResult.GetValue(MaxSubscribers) ?? defaults.MaxConsumers,
            ChosenStallTimeout = parseResult.GetValue(StallTimeout),
            AcceptIf = StreamOptions.CreatePeerFilter(parseResult),
            UndeliveredSink = undeliveredSink,
        };
    }

    private static async Task<int> PublishAsync<T>(CommandContext context, Func<byte[], T?> decode, CancellationToken cancellation)
        where T : class
    {
        if (StartupEnvironment.IsClosed(StdinDescriptor))
            throw new ToolException("standard input is closed, so there is nothing to publish");
        var undeliveredSink = new CountingWriter<T>();
        await using var producer = context.Network.Streams.Produce(CreateProducerOptions(context, undeliveredSink));
        await producer.When.Subscribed().AtLeast(context.ParseResult.GetValue(MinSubscribers) ?? 1).WaitAsync(cancellation).ConfigureAwait(false);

        var sentCount = 0L;
        try
        {
            await foreach (var line in ReadLinesAsync(cancellation).ConfigureAwait(false))
            {
                if (decode(line) is not { } message)
                {
                    await producer.FlushAsync(cancellation).ConfigureAwait(false);
                    throw new ToolException(
                        $"line {sentCount + 1} of stdin is not UTF-8, so only the lines before it were sent; "
                        + "convert the input with iconv, or omit --text");
                }

                await producer.WriteAsync(message, cancellation).ConfigureAwait(false);
                sentCount++;
            }

            await producer.FlushAsync(cancellation).ConfigureAwait(false);
        }
        finally
        {
            if (context.ParseResult.GetValue(StreamOptions.Stats))
            {
                var summary = string.Create(
                    CultureInfo.InvariantCulture, $"sent: {sentCount} lines, {undeliveredSink.Count} of them to no subscriber");
                await StreamOptions.WriteStatsAsync(summary, producer.Consumers, static c => c.ConsumerId).ConfigureAwait(false);
            }
        }

        if (context.IsJsonOutput)
            Console.WriteLine(JsonLine.Format(("sent", sentCount)));
        return ExitCode.Success;
    }

    private static async IAsyncEnumerable<byte[]> ReadLinesAsync(
        [System.Runtime.CompilerServices.EnumeratorCancellation] CancellationToken cancellation)
    {
        var input = SystemConsole.Current.OpenInput();
        while (true)
        {
            // A read from a terminal or pipe cannot be cancelled. Ctrl+C abandons the read, and the process exits.
            var result = await input.ReadAsync(CancellationToken.None).AsTask().WaitAsync(cancellation).ConfigureAwait(false);
            var buffer = result.Buffer;
            while (TryReadLine(ref buffer, result.IsCompleted, out var line))
                yield return line;
            if (buffer.Length > MaxLineBytes)
                throw new ToolException($"a line of stdin is longer than {MaxLineBytes} bytes; split it first");
            input.AdvanceTo(buffer.Start, buffer.End);
            if (result.IsCompleted)
                yield break;
        }
    }

    /// <summary>Consumes one line and strips its newline. At the end of the input, the newline is optional.</summary>
    private static bool TryReadLine(ref ReadOnlySequence<byte> buffer, bool isEndOfInput, out byte[] line)
    {
        if (buffer.PositionOf((byte)'\n') is { } end)
        {
            line = buffer.Slice(0, end).ToArray();
            if (SystemConsole.Current.UsesCrLf && line is [.., (byte)'\r'])
                line = line[..^1];
            buffer = buffer.Slice(buffer.GetPosition(1, end));
            return true;
        }

        line = isEndOfInput ? buffer.ToArray() : [];
        if (!isEndOfInput || buffer.IsEmpty)
            return false;
        buffer = buffer.Slice(buffer.End);
        return true;
    }

    /// <summary>Counts the messages that no subscriber received.</summary>
    private sealed class CountingWriter<T> : ChannelWriter<T>
    {
        private long _count;

        public long Count => Volatile.Read(ref _count);

        public override bool TryWrite(T item)
        {
            Interlocked.Increment(ref _count);
            return true;
        }

        public override ValueTask<bool> WaitToWriteAsync(CancellationToken cancellationToken = default) => new(true);
    }
}
