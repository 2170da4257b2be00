using System.Buffers;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>Writes the same bytes as <see cref="JsonSerializer"/> in bounded memory: either up to a size limit, or in chunks.</summary>
internal sealed class JsonOutput : IBufferWriter<byte>, IDisposable
{
    private const int MinBufferBytes = 16 * 1024, DefaultMaxDepth = 64;

    // Utf8JsonWriter requests at least this much space, and three bytes for each character of an escaped string.
    private const int MinRequestBytes = 4096, RequestedBytesPerCharacter = 3;

    private const int EscapeLength = 6;

    [ThreadStatic]
    private static JsonOutput? Scratch;

    private Utf8JsonWriter? _writer;
    private byte[] _buffer = [];
    private int _length, _maxBytes;
    private bool _countsEscapesAsOneByte;
    private Action<ReadOnlySpan<byte>>? _writeChunk;

    /// <param name="value">The value.</param>
    /// <param name="type">The value's contract.</param>
    /// <param name="maxBytes">The size limit.</param>
    /// <param name="countsEscapesAsOneByte">Whether the caller shortens the escapes of the result. It must then check the final size itself.</param>
    /// <exception cref="OutputLimitException">The value is longer than <paramref name="maxBytes"/>.</exception>
    public static byte[] ToArray<T>(T value, JsonTypeInfo<T> type, int maxBytes, bool countsEscapesAsOneByte = false)
    {
        OutputLimitException.ThrowIfExceeded(GetMinimumBytes(value, type), maxBytes);
        using var output = Rent(maxBytes, countsEscapesAsOneByte, writeChunk: null);
        output.Serialize(value, type);
        output.ThrowIfExceeded(requestedBytes: 0);
        return output._buffer.AsSpan(0, output._length).ToArray();
    }

    /// <summary>Passes the JSON to a callback, in chunks of at most <paramref name="maxChunkBytes"/> that are valid only during the call.</summary>
    public static void WriteChunks<T>(T value, JsonTypeInfo<T> type, int maxChunkBytes, Action<ReadOnlySpan<byte>> writeChunk)
    {
        using var output = Rent(maxChunkBytes, countsEscapesAsOneByte: false, writeChunk);
        output.Serialize(value, type);
        output.Flush(writeChunk);
    }

    public void Advance(int count) => _length += count;

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        var size = Math.Max(sizeHint, 1);
        if (_buffer.Length - _length < size)
            MakeRoom(size);
        return _buffer.AsMemory(_length);
    }

    public Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    /// <summary>Keeps this instance for the thread's next value.</summary>
    public void Dispose()
    {
        _writer?.Reset();
        (_length, _writeChunk) = (0, null);
        if (_buffer.Length > MinBufferBytes)
            ReplaceBuffer([]);
        Scratch = this;
    }

    // The writer encodes a text or an array in one step, and its request for space reveals only a third of the size.
    // The types of the converters are compared, because threads that race to create a built-in converter get different instances.
    private static long GetMinimumBytes<T>(T value, JsonTypeInfo<T> type) => value switch
    {
        string text when type.Converter.GetType() == JsonMetadataServices.StringConverter.GetType() => text.Length,
        byte[] bytes when type.Converter.GetType() == JsonMetadataServices.ByteArrayConverter.GetType() => bytes.Length * 4L / 3,
        _ => 0,
    };

    private static JsonOutput Rent(int maxBytes, bool countsEscapesAsOneByte, Action<ReadOnlySpan<byte>>? writeChunk)
    {
        var output = Scratch ?? new JsonOutput();
        Scratch = null; // a converter may serialize another value
        (output._maxBytes, output._countsEscapesAsOneByte, output._writeChunk) = (maxBytes, countsEscapesAsOneByte, writeChunk);
        return output;
    }

    private void Serialize<T>(T value, JsonTypeInfo<T> type)
    {
        var options = type.Options;
        var maxDepth = options.MaxDepth == 0 ? DefaultMaxDepth : options.MaxDepth;
        if (_writer is not { Options: var current } || current.Encoder != options.Encoder || current.MaxDepth != maxDepth
            || current.Indented || options.WriteIndented)
        {
            _writer = new Utf8JsonWriter(this, new JsonWriterOptions
            {
                Encoder = options.Encoder,
                MaxDepth = maxDepth,
                Indented = options.WriteIndented,
                IndentCharacter = options.IndentCharacter,
                IndentSize = options.IndentSize,
                NewLine = options.NewLine,
                SkipValidation = true,
            });
        }

        JsonSerializer.Serialize(_writer, value, type);
    }

    private void MakeRoom(int size)
    {
        if (_writeChunk is null)
            ThrowIfExceeded(size);
        else if (_buffer.Length >= _maxBytes)
            Flush(_writeChunk);
        if (_buffer.Length - _length >= size)
            return;
        var capacity = Math.Max(Math.Max(MinBufferBytes, checked(_length + size)), (int)Math.Min(2L * _buffer.Length, Array.MaxLength));
        ReplaceBuffer(EncodingBuffers.Pool.Rent(capacity));
    }

    private void ReplaceBuffer(byte[] buffer)
    {
        _buffer.AsSpan(0, _length).CopyTo(buffer);
        if (_buffer.Length > 0)
            EncodingBuffers.Pool.Return(_buffer);
        _buffer = buffer;
    }

    private void ThrowIfExceeded(int requestedBytes)
    {
        var nextBytes = Math.Max(0L, requestedBytes - MinRequestBytes) / RequestedBytesPerCharacter;
        var minimumBytes = _length + nextBytes;
        if (minimumBytes > _maxBytes && _countsEscapesAsOneByte)
            minimumBytes = _length - ((EscapeLength - 1L) * _buffer.AsSpan(0, _length).Count(@"\u"u8)) + (nextBytes / EscapeLength);
        OutputLimitException.ThrowIfExceeded(minimumBytes, _maxBytes);
    }

    private void Flush(Action<ReadOnlySpan<byte>> writeChunk)
    {
        for (var start = 0; start < _length; start += _maxBytes)
            writeChunk(_buffer.AsSpan(start, Math.Min(_maxBytes, _length - start)));
        _length = 0;
    }
}
