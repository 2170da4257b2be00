using System.Buffers;
using System.Buffers.Text;
using System.CommandLine;
using System.Globalization;
using System.Text;
using System.Text.Unicode;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Streams;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik sub</c>: prints each message of a stream as a line on stdout.</summary>
internal static class SubCommand
{
    private static readonly Option<long?> Count = StreamOptions.CreateIntegerOption<long>(
        "--count", "Exits after this many lines. Default: unlimited.", min: 1, max: null, "-c");

    private static readonly Option<int?> Queue = StreamOptions.CreateIntegerOption<int>(
        "--queue", "The maximum number of received lines that are queued for output. Default: 1024.", 1);

    private static readonly Option<bool> DropOldest = new("--drop-oldest")
    {
        Description = "Drops the oldest lines when the output queue is full, instead of falling behind.",
    };

    private static readonly Option<bool> Wait = new("--wait")
    {
        Description = "Makes the publishers wait for this command, so that it prints every line however slow its output is.",
    };

    private static readonly ListOption<string> Equal = new("--equal")
    {
        Description = "Prints only lines that equal this text. If repeated, a line must equal one of the values.",
    };

    private static readonly Option<string?> From = new("--from")
    {
        Description = "Prints only lines that sort at or after this text (ordinal comparison).",
    };

    private static readonly Option<string?> To = new("--to")
    {
        Description = "Prints only lines that sort at or before this text (ordinal comparison).",
    };

    private static readonly Option<bool> DecodesBase64 = new("--base64")
    {
        Description = "Decodes each line from Base64, in which a JSON stream carries byte arrays. The command fails at a line that is not Base64.",
    };

    private static readonly Option<TimeSpan?> InitialBackoff = NodeOptions.CreateDurationOption(
        "--backoff",
        "The initial delay before reconnecting to a publisher. It grows by 50% with each attempt. Default: 500ms.");

    private static readonly Option<TimeSpan?> MaxBackoff = NodeOptions.CreateDurationOption(
        "--max-backoff", "The maximum delay before reconnecting to a publisher. Default: 60s.");

    public static Command Create()
    {
        var command = new Command(
            "sub",
            "Subscribes to a stream and prints the lines or JSON messages of all its publishers to stdout. "
            + "The command can bring a producer online. Without --wait, it slows no producer, and is disconnected if it falls far behind.")
        {
            NodeOptions.Network, NodeOptions.Stream, Count, Queue, DropOldest, Wait, Equal, From, To, DecodesBase64, InitialBackoff, MaxBackoff,
        };
        StreamOptions.AddTo(command);
        command.Validators.Add(static result =>
        {
            // Count the tokens, because GetValue throws for an invalid value.
            var valueCount = result.GetResult(Equal)?.Tokens.Count ?? 0;
            if (valueCount > Criteria.MaxValues)
                result.AddError($"--equal must not be given more than {Criteria.MaxValues} times");
            var defaultBackoff = new ExponentialBackoff();
            if ((NodeOptions.TryGetDuration(result, MaxBackoff) ?? defaultBackoff.Cap) < (NodeOptions.TryGetDuration(result, InitialBackoff) ?? defaultBackoff.Initial))
                result.AddError("--max-backoff must not be less than --backoff");
        });
        command.SetAction((parseResult, cancellation) => CommandContext.RunAsync(
            parseResult,
            ReadSettings(parseResult),
            SubscribeAsync,
            cancellation));
        return command;
    }

    private static NodeSettings ReadSettings(ParseResult parseResult)
    {
        var settings = NodeSettings.FromCommandLine(parseResult) with { Serves = true };
        return settings with
        {
            Options = settings.Options with { Streams = settings.Options.Streams with { IsTool = true } },
            InterruptedBeforeText = parseResult.GetValue(Count) is { } count ? $"line {count} arrived" : null,
        };
    }

    private static Task<int> SubscribeAsync(CommandContext context, CancellationToken cancellation)
    {
        var json = new JsonLines();
        var criteria = CreateCriteria(context.ParseResult);

        // Filters need strings. Without a filter, lines are passed through as bytes, in any encoding.
        return criteria.MatchesAll
            ? SubscribeAsync(context, CreateConsumerOptions<byte[]>(context, json), static line => line, cancellation)
            : SubscribeAsync(context, CreateConsumerOptions<string>(context, json) with { Criteria = criteria }, static line => Encoding.UTF8.GetBytes(line), cancellation);
    }

    private static ConsumerOptions<T> CreateConsumerOptions<T>(CommandContext context, IDatumCodec<T> jsonCodec)
    {
        var parseResult = context.ParseResult;
        var defaults = new ConsumerOptions<T>();
        var defaultBackoff = new ExponentialBackoff();
        var initialBackoff = parseResult.GetValue(InitialBackoff) ?? defaultBackoff.Initial;
        var maxBackoff = parseResult.GetValue(MaxBackoff) ?? defaultBackoff.Cap;
        return defaults with
        {
            StreamId = context.Stream,
            OtherCodec = new(jsonCodec),
            QueueSize = parseResult.GetValue(Queue) ?? defaults.QueueSize,
            QueueFullMode = parseResult.GetValue(DropOldest) ? QueueFullMode.DropOldest : QueueFullMode.Wait,
            IsObserver = !parseResult.GetValue(Wait),
            SubscribeIf = StreamOptions.CreatePeerFilter(parseResult),
            SkipUndecodable = true, // a line that is not valid UTF-8 cannot match a filter
            Backoff = () => new ExponentialBackoff { Initial = initialBackoff, Cap = maxBackoff },
        };
    }

    /// <summary>Formats a line as JSON. A line that is not valid UTF-8 is also included in Base64.</summary>
    internal static string FormatJson(byte[] line) =>
        JsonLine.Format(("line", Encoding.UTF8.GetString(line)), ("base64", Utf8.IsValid(line) ? null : Convert.ToBase64String(line)));

    private static byte[] FromBase64(byte[] line) => Base64.DecodeFromUtf8InPlace(line, out var length) == OperationStatus.Done
        ? line[..length]
        : throw new ToolException("a message is not Base64; omit --base64 to print the messages as they are");

    private static Criteria CreateCriteria(ParseResult parseResult)
    {
        var criteria = Criteria.Default; // the empty member name below selects the whole message
        try
        {
            if (parseResult.GetValue(Equal) is { Length: > 0 } allowedValues)
                criteria = criteria.WhereEqual<string>("", allowedValues);
            if (parseResult.GetValue(From) is { } from)
                criteria = criteria.WhereAtLeast("", from);
            if (parseResult.GetValue(To) is { } to)
                criteria = criteria.WhereAtMost("", to);
            return criteria;
        }
        catch (ArgumentException error)
        {
            throw new ToolException($"the filter given by --equal, --from and --to is too large: {error.Message}");
        }
    }

    private static async Task<int> SubscribeAsync<T>(CommandContext context, ConsumerOptions<T> options, Func<T, byte[]> encode, CancellationToken cancellation)
    {
        using var reading = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        await using var consumer = context.Network.Streams.Consume(options with { OnIncompatibleProducer = () => _ = reading.CancelAsync() });
        Func<byte[], byte[]> format = static line => line;
        if (context.IsJsonOutput)
            format = static line => Encoding.UTF8.GetBytes(FormatJson(line));
        else if (!Console.IsOutputRedirected)
            format = static line => Encoding.UTF8.GetBytes(UntrustedText.Sanitize(Encoding.UTF8.GetString(line).TrimEnd('\r')));
        var decodesBase64 = context.ParseResult.GetValue(DecodesBase64);
        var remainingCount = context.ParseResult.GetValue(Count) ?? long.MaxValue;
        await using var output = new BufferedStream(StandardOutput.Open(), 64 * 1024);
        try
        {
            while (remainingCount > 0 && await consumer.WaitToReadAsync(reading.Token).ConfigureAwait(false))
            {
                while (remainingCount > 0 && consumer.TryRead(out var message))
                {
                    output.Write(format(decodesBase64 ? FromBase64(encode(message)) : encode(message)));
                    output.WriteByte((byte)'\n');
                    remainingCount--;
                }

                // Flush whenever the queue is drained, so that output is batched only under load.
                await output.FlushAsync(cancellation).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (reading.IsCancellationRequested && !cancellation.IsCancellationRequested)
        {
            throw new ToolException("the stream has typed postcard messages, which this command cannot print; produce it with DatumFormat.Json()");
        }
        finally
        {
            if (context.ParseResult.GetValue(StreamOptions.Stats))
            {
                var summary = string.Create(CultureInfo.InvariantCulture, $"received: {consumer.Datums} lines");
                await StreamOptions.WriteStatsAsync(summary, consumer.Producers, static c => c.ProducerId).ConfigureAwait(false);
            }
        }

        return ExitCode.Success;
    }
}
