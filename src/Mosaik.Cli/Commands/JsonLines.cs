using System.Buffers;
using System.Text;
using System.Text.Json;
using Mosaik.Primitives;

namespace Mosaik.Cli.Commands;

/// <summary>Turns the JSON messages of any type into the lines of <c>mosaik sub</c>: the content of a string, and otherwise the JSON text.</summary>
internal sealed class JsonLines : IDatumCodec<byte[]>, IDatumCodec<string>
{
    void IDatumCodec<byte[]>.Encode(byte[] datum, IBufferWriter<byte> writer) => throw new NotSupportedException("The codec only reads messages.");

    void IDatumCodec<string>.Encode(string datum, IBufferWriter<byte> writer) => throw new NotSupportedException("The codec only reads messages.");

    public bool TryDecode(ReadOnlySpan<byte> payload, out byte[] datum)
    {
        datum = ReadString(payload) is { } text ? Encoding.UTF8.GetBytes(text) : ToSingleLine(payload);
        return true;
    }

    public bool TryDecode(ReadOnlySpan<byte> payload, out string datum)
    {
        datum = ReadString(payload) ?? Encoding.UTF8.GetString(ToSingleLine(payload));
        return true;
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
}
