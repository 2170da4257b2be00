using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Text.Encodings.Web;
using System.Text.Json;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections;
using Mosaik.Functions;
using Mosaik.Groups;
using Mosaik.Networking.Frames;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Streams.Driver;
using Mosaik.Testing;
using PolyType;

namespace Mosaik.Tests.Codecs;

/// <summary>Serialization stops at the size limit, so a lazy sequence of 100 MB is not enumerated to its end.</summary>
public sealed partial class SizeLimitTests : IDisposable
{
    private const int Limit = 100_000, LineLength = 10_000;

    private readonly SimulatedWorld _world = new();
    private long _enumeratedBytes;

    public static MatrixTheoryData<string, string> Cases { get; } = new(
        ["stream", "request", "reply", "command", "map", "update", "exchange", "table", "queue", "cache"], ["postcard", "json", "custom"]);

    public void Dispose() => _world.Dispose();

    [Theory, MemberData(nameof(Cases))]
    public void An_oversized_value_fails_with_its_limit(string kind, string formatName) => _world.Run(async () =>
    {
        var format = formatName switch { "postcard" => DatumFormat.Postcard, "json" => DatumFormat.Json(), _ => new LineFormat() };
        var node = await _world.StartAsync("shop", new() { Replicas = 1, Format = format });
        var report = new Report(EnumerateLines());
        var function = new FunctionDefinition<Report, Report>("report") { MaxMessageBytes = Limit };
        node.Functions.Serve(function, (_, _) => Task.FromResult(report));

        var error = await Assert.ThrowsAnyAsync<MosaikException>(async () =>
        {
            await (kind switch
            {
                "stream" => Task.FromResult(node.Streams.Produce("a", new ProducerOptions<Report> { MaxDatumBytes = Limit }) is var producer
                    && await SubscribeAsync(producer) && producer.TryWrite(report)),
                "request" => node.Functions.Caller(function).CallAsync(report).AsTask(),
                "reply" => node.Functions.Caller(function).CallAsync(new([])).AsTask(),
                "command" => node.Groups.Join(GroupKey.FromSecret("a"), new Machine(), new() { MaxCommandBytes = Limit }).ExecuteAsync(report).AsTask(),
                "map" => OpenMap().SetAsync(1, report).AsTask(),
                "update" => OpenMap().UpdateAsync(1, _ => report).AsTask(),
                "exchange" => OpenMap().TryCompareExchangeAsync(1, new Report([]), report).AsTask(),
                "table" => node.Collections.Table<int, Report>("a", new() { Format = format }).SetAsync(1, report).AsTask(),
                "queue" => node.Jobs.WorkQueue<Report>("a", new() { Format = format }).EnqueueAsync(report).AsTask(),
                _ => node.Collections.Cache<int, Report>("a", new() { MaxBytes = 4 * Limit }).SetAsync(1, report).AsTask(),
            });
        });

        var limit = kind switch { "table" => 2 << 20, "queue" => 1 << 20, _ => Limit };
        Assert.Contains("at least", error.Message, StringComparison.Ordinal);
        Assert.InRange(_enumeratedBytes, limit - LineLength, 3 * limit);

        Map<int, Report> OpenMap() => node.Collections.Map<int, Report>("a", new() { MaxCommandBytes = Limit });

        async Task<bool> SubscribeAsync(Producer<Report> producer)
        {
            (await _world.StartAsync("shop", new() { Format = format })).Streams.Consume<Report>("a");
            await producer.When.Subscribed();
            return true;
        }
    });

    [Theory, InlineData("bytes"), InlineData("text"), InlineData("key"), InlineData("removed key")]
    public void An_oversized_text_or_array_is_refused_before_it_is_encoded(string kind) => _world.Run(async () =>
    {
        var node = await _world.StartAsync("shop", new() { Replicas = 1 });
        var table = node.Collections.Table<string, string>("a");
        var (codec, frames) = (DatumFormat.Json().GetCodec<byte[]>(), new FramePool());
        var (bytes, text) = (new byte[5 << 20], new string('x', 5 << 20));
        await table.SetAsync("a", "b");

        var before = GC.GetAllocatedBytesForCurrentThread();
        var error = await Assert.ThrowsAnyAsync<MosaikException>(() => kind switch
        {
            "bytes" => Task.FromResult(frames.Encode(bytes, codec, maxBytes: 4 << 20)),
            "text" => table.SetAsync("a", text).AsTask(),
            "key" => table.SetAsync(text, "b").AsTask(),
            _ => (Task)table.RemoveAsync(text).AsTask(),
        });
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 1 << 20);
        Assert.Contains("at least", error.Message, StringComparison.Ordinal);
    });

    // A pooled buffer would serve the second attempt without an allocation.
    [Fact]
    public void The_large_buffer_of_a_refused_value_does_not_stay_in_a_pool()
    {
        var (codec, report) = ((JsonDatumCodec<Report>)DatumFormat.Json().GetCodec<Report>(), new Report([new string('x', 3 << 20), new string('x', 3 << 20)]));
        for (var attempt = 0; attempt < 2; attempt++)
        {
            var before = GC.GetAllocatedBytesForCurrentThread();
            Assert.Throws<OutputLimitException>(() => codec.Encode(report, maxBytes: 4 << 20));
            Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 3 << 20, 32 << 20);
        }
    }

    [Theory, InlineData('x', 1), InlineData('<', 1), InlineData('я', 2)]
    public void A_stored_json_value_may_fill_its_limit_although_its_escapes_exceed_it(char character, int bytes)
    {
        var codec = ValueCodec.Create<string>(DatumFormat.Json(), "test");
        var text = new string(character, (Limit - 2) / bytes);
        Assert.Equal(Limit, codec.Encode(text, Limit).Length);
        Assert.Throws<OutputLimitException>(() => codec.Encode(text + "x", Limit));
    }

    [Fact]
    public void Json_has_the_bytes_that_the_serializer_writes_with_the_same_options()
    {
        var report = new Report(["<я>", new string('x', Limit)]);
        JsonSerializerOptions[] variants =
            [new(), new() { WriteIndented = true, IndentSize = 4, NewLine = "\r\n" }, new(), new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }, new()];
        Assert.All(variants, options => Assert.Equal(
            JsonSerializer.SerializeToUtf8Bytes(report, options), ((JsonDatumCodec<Report>)DatumFormat.Json(options).GetCodec<Report>()).Encode(report)));
    }

    [Theory, InlineData(0), InlineData(1), InlineData(128), InlineData(20_000)]
    public void A_lazy_sequence_has_the_postcard_bytes_of_a_list(int count)
    {
        var converter = PostcardSerializer.Default.GetConverter<Report>();
        var lines = Enumerable.Range(0, count).Select(static number => $"{number}").Where(static _ => true);
        Assert.Equal(converter.Encode(new Report([.. lines])), converter.Encode(new Report(lines)));
    }

    private IEnumerable<string> EnumerateLines()
    {
        var line = new string('x', LineLength);
        for (_enumeratedBytes = 0; _enumeratedBytes < 100_000_000; _enumeratedBytes += LineLength)
            yield return line;
    }

    [GenerateShape]
    public sealed partial record Report(IEnumerable<string> Lines);

    private sealed class Machine : IStateMachine<Report, Unit, Unit>
    {
        public UniqueId Signature => UniqueId.From("reports");

        public void Apply(Report command, in ApplyContext context) => Assert.Fail("The command is too large.");

        public Unit Query(Unit query) => default;
    }

    /// <summary>Writes each line separately, and knows nothing of limits.</summary>
    private sealed class LineFormat() : DatumFormat("lines"), IDatumCodec<Report>
    {
        public override IDatumCodec<T> GetCodec<T>() => this as IDatumCodec<T> ?? Json().GetCodec<T>();

        public void Encode(Report datum, IBufferWriter<byte> writer)
        {
            foreach (var line in datum.Lines)
                writer.Write(System.Text.Encoding.UTF8.GetBytes(line + "\n"));
        }

        public bool TryDecode(ReadOnlySpan<byte> payload, [MaybeNullWhen(false)] out Report datum)
        {
            datum = new(System.Text.Encoding.UTF8.GetString(payload).Split('\n')[..^1]);
            return true;
        }
    }
}
