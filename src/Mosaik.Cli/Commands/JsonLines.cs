using System.Buffers;
using System.Buffers.Text;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Streams.Driver;

namespace Mosaik.Cli.Commands;

/// <summary>Turns the JSON messages of any type into the lines of <c>mosaik sub</c>: the content of a string or byte array, and otherwise the JSON text.</summary>
internal sealed class JsonLines(Network network) : IDatumCodec<byte[]>, IDatumCodec<string>
{
    // JSON writes bytes as a Base64 string, and a word such as "open" is valid Base64 too. Only the producer's type tells them apart.
    private readonly ConditionalWeakTable<byte[], byte[]> _decodedLines = [];
    private bool? _hasTextProducer;

    void IDatumCodec<byte[]>.Encode(byte[] datum, IBufferWriter<byte> writer) => throw new NotSupportedException("The codec only reads messages.");

    void IDatumCodec<string>.Encode(string datum, IBufferWriter<byte> writer) => throw new NotSupportedException("The codec only reads messages.");

    public bool TryDecode(ReadOnlySpan<byte> payload, out byte[] datum)
    {
        if (ReadString(payload) is not { } text)
        {
            datum = ToSingleLine(payload);
            return true;
        }

        datum = Encoding.UTF8.GetBytes(text);
        if (text.Length > 0 && Base64.IsValid(datum))
            _decodedLines.Add(datum, Convert.FromBase64String(text));
        return true;
    }

    public bool TryDecode(ReadOnlySpan<byte> payload, out string datum)
    {
        datum = ReadString(payload) ?? Encoding.UTF8.GetString(ToSingleLine(payload));
        return true;
    }

    /// <summary>Returns the bytes that a line stands for if it is Base64, unless a producer reports that its messages are not bytes.</summary>
    public async ValueTask<byte[]> ResolveAsync<T>(byte[] line, Consumer<T> consumer, CancellationToken cancellation)
    {
        if (!_decodedLines.TryGetValue(line, out var bytes))
            return line;
        _hasTextProducer ??= await HasTextProducerAsync(consumer.Producers, cancellation).ConfigureAwait(false);
        return _hasTextProducer.Value ? line : bytes;
    }

    private static string? ReadString(ReadOnlySpan<byte> payload)
    {
        if (!payload.StartsWith((byte)'"'))
            return null;
        try
        {
            var reader = new Utf8JsonReader(payload);
            return reader.Read() ? reader.GetString() : null;
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            return null; // the operator sees the malformed message as it is
        }
    }

    // Line breaks are only white space in JSON, because strings escape them.
    private static byte[] ToSingleLine(ReadOnlySpan<byte> json) =>
        json.ContainsAny((byte)'\n', (byte)'\r') ? Array.FindAll(json.ToArray(), static value => value is not ((byte)'\n' or (byte)'\r')) : json.ToArray();

    private async ValueTask<bool> HasTextProducerAsync(IEnumerable<ChannelInfo> channels, CancellationToken cancellation)
    {
        if (channels.FirstOrDefault(static channel => channel.IsConnected) is not { } channel)
            return false;
        try
        {
            var report = await network.Monitor.AskAsync(channel.ProducerId, cancellation).ConfigureAwait(false);
            return report.Streams.Any(stream => stream.IsProducer && FormatMismatch.DifferOnlyInFormat(stream.Id, channel.StreamId)
                && !stream.Datum.Contains(nameof(Byte), StringComparison.Ordinal));
        }
        catch (MosaikException)
        {
            return false; // the producer has exited or does not share its status, so the lines count as bytes
        }
    }
}
