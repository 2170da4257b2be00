using System.Net;
using System.Text;

namespace Mosaik.EndToEnd.Tests;

/// <summary>A span as a receiver of OTLP sees it.</summary>
internal sealed record ReceivedSpan(string Trace, string Id, string Parent, string Name, string Instance, bool IsLeader);

/// <summary>A minimal OTLP collector (HTTP, protobuf). It parses the span fields that the tests need, and discards everything else.</summary>
internal sealed class OtlpReceiver : IAsyncDisposable
{
    private readonly HttpListener _listener = new();
    private readonly List<ReceivedSpan> _spans = [];
    private readonly Task _serving;
    private TaskCompletionSource _received = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public OtlpReceiver()
    {
        Address = new Uri($"http://127.0.0.1:{FreePorts.Tcp(1) + 1}/");
        _listener.Prefixes.Add(Address.ToString());
        _listener.Start();
        _serving = ServeAsync();
    }

    public Uri Address { get; }

    /// <summary>The environment variables that make a program export its spans here with little delay.</summary>
    public IReadOnlyDictionary<string, string> Environment => new Dictionary<string, string>
    {
        ["OTEL_EXPORTER_OTLP_ENDPOINT"] = Address.ToString(),
        ["OTEL_EXPORTER_OTLP_PROTOCOL"] = "http/protobuf",
        ["OTEL_BSP_SCHEDULE_DELAY"] = "100",
    };

    /// <summary>Completes when more spans have come.</summary>
    public Task More
    {
        get
        {
            lock (_spans)
                return _received.Task;
        }
    }

    /// <summary>The spans of a trace so far.</summary>
    public ReceivedSpan[] Of(string trace)
    {
        lock (_spans)
            return [.. _spans.Where(s => s.Trace == trace)];
    }

    public async ValueTask DisposeAsync()
    {
        _listener.Close();
        await _serving;
    }

    private async Task ServeAsync()
    {
        while (true)
        {
            HttpListenerContext context;
            try
            {
                context = await _listener.GetContextAsync();
            }
            catch (Exception error) when (error is HttpListenerException or ObjectDisposedException)
            {
                return; // closed
            }

            using var body = new MemoryStream();
            try
            {
                await context.Request.InputStream.CopyToAsync(body);
                context.Response.ContentType = "application/x-protobuf";
                context.Response.Close(); // an empty response means success
            }
            catch (Exception error) when (error is HttpListenerException or IOException or ObjectDisposedException)
            {
                continue; // the program was killed while it was sending
            }

            if (context.Request.Url!.AbsolutePath == "/v1/traces") // a request always has an address
                Add(body.ToArray());
        }
    }

    /// <summary>Requests have resources (1) with attributes (1.1) and scopes (2), which have spans (2).</summary>
    private void Add(byte[] request)
    {
        TaskCompletionSource received;
        lock (_spans)
        {
            foreach (var resource in Fields(request, 1))
            {
                var instance = Fields(resource, 1).SelectMany(static r => Attributes(r, 1)).First(static a => a.Key == "service.instance.id").Value;
                foreach (var span in Fields(resource, 2).SelectMany(static scope => Fields(scope, 2)))
                {
                    _spans.Add(new ReceivedSpan(
                        Hex(span, 1), Hex(span, 2), Hex(span, 4), Encoding.UTF8.GetString(Fields(span, 5).Single().Span), Encoding.UTF8.GetString(Fields(instance, 1).Single().Span),
                        Attributes(span, 9).Any(static a => a.Key == "mosaik.leader" && a.Value.Span.SequenceEqual("\x10\x01"u8))));
                }
            }

            (received, _received) = (_received, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        }

        received.SetResult();
    }

    private static string Hex(ReadOnlyMemory<byte> message, int field) =>
        Convert.ToHexStringLower(Fields(message, field).FirstOrDefault().Span);

    private static IEnumerable<(string Key, ReadOnlyMemory<byte> Value)> Attributes(ReadOnlyMemory<byte> message, int field) =>
        Fields(message, field).Select(static a => (Encoding.UTF8.GetString(Fields(a, 1).Single().Span), Fields(a, 2).Single()));

    /// <summary>Returns the contents of all length-delimited protobuf fields with this field number.</summary>
    private static List<ReadOnlyMemory<byte>> Fields(ReadOnlyMemory<byte> message, int number)
    {
        List<ReadOnlyMemory<byte>> found = [];
        for (var at = 0; at < message.Length;)
        {
            var tag = ReadVarint(message.Span, ref at);
            var length = (tag & 7) switch
            {
                0 => 0,
                1 => 8,
                2 => (int)ReadVarint(message.Span, ref at),
                5 => 4,
                _ => throw new InvalidDataException($"field {tag >> 3} has an unknown kind"),
            };
            if ((tag & 7) == 0)
                ReadVarint(message.Span, ref at);
            if (tag == (((ulong)number << 3) | 2))
                found.Add(message.Slice(at, length));
            at += length;
        }

        return found;
    }

    private static ulong ReadVarint(ReadOnlySpan<byte> bytes, ref int at)
    {
        var (number, shift) = (0ul, 0);
        byte next;
        do
        {
            next = bytes[at++];
            number |= (ulong)(next & 0x7f) << shift;
            shift += 7;
        }
        while (next >= 0x80);
        return number;
    }
}
