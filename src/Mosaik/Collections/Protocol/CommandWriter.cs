using System.Runtime.CompilerServices;
using Mosaik.Codecs.Protocol;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// Serializes a collection command in postcard, Mosaik's binary format: a tag that identifies the operation, then the command's fields.
/// The application's keys and values are length-prefixed.
/// </summary>
internal ref struct CommandWriter : IDisposable
{
    private const int StackBufferSize = 256;

    [ThreadStatic]
    private static int? Limit;

    private PostcardWriter _writer;

    private CommandWriter(Span<byte> buffer, int? maxBytes) => _writer = new PostcardWriter(buffer) { MaxBytes = maxBytes };

    /// <summary>
    /// Sets the size beyond which this thread may stop encoding a command, with an <see cref="OutputLimitException"/>. Returns the previous
    /// limit, which the caller must restore.
    /// </summary>
    public static int? ExchangeLimit(int? maxBytes)
    {
        var previous = Limit;
        Limit = maxBytes;
        return previous;
    }

    public static byte[] Encode(uint tag) => Encode(tag, 0, static (ref _, _) => { });

    public static byte[] Encode<T>(uint tag, T arguments, FieldWriter<T> writeFields) => Encode([], tag, arguments, writeFields);

    /// <summary>
    /// Returns the encoded command as a slice of an array that starts with the <see cref="EntryKind"/> byte. The Raft leader detects that
    /// byte before the slice, and uses the array as a log entry without copying it.
    /// </summary>
    public static ReadOnlyMemory<byte> EncodeAsLogEntry<T>(uint tag, T arguments, FieldWriter<T> writeFields) =>
        Encode([(byte)EntryKind.Command], tag, arguments, writeFields).AsMemory(1);

    /// <summary>Encodes a command whose only field is a count-prefixed list.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static byte[] EncodeMany<T>(uint tag, IReadOnlyList<T> items, FieldWriter<T> writeItem) =>
        Encode(tag, (items, writeItem), static (ref writer, state) =>
        {
            writer.WriteVarint(state.items.Count);
            foreach (var item in state.items)
                state.writeItem(ref writer, item);
        });

    /// <summary>Encodes a count-prefixed list like the other overload, and passes the codec for values along with each item.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static byte[] EncodeMany<T, TValue>(
        uint tag, IReadOnlyList<T> items, ValueCodec<TValue>? codec, FieldWriter<(T, ValueCodec<TValue>?)> writeItem) =>
        Encode(tag, (items, codec, writeItem), static (ref writer, state) =>
        {
            writer.WriteVarint(state.items.Count);
            foreach (var item in state.items)
                state.writeItem(ref writer, (item, state.codec));
        });

    public void Dispose() => _writer.Dispose();

    /// <summary>Writes a key, a priority or a value in postcard.</summary>
    public void WriteValue<T>(T value) => WritePostcard(value, codec: null);

    [SkipLocalsInit]
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private void WritePostcard<T>(T value, ValueCodec<T>? codec)
    {
        var scratch = new PostcardWriter(stackalloc byte[StackBufferSize]) { MaxBytes = _writer.MaxBytes };
        try
        {
            CanonicalCodec<T>.Instance.Converter.Write(ref scratch, in value);
            if (!CanonicalCodec<T>.IsSimpleType)
            {
                var copy = CanonicalCodec<T>.Instance.Decode(scratch.Written); // if a constructor rejects the value, fail here and not on every member
                if (codec is { MayHaveComparers: true })
                    RoundTripVerifier.VerifyComparers(value, copy);
            }

            _writer.WriteBytes(scratch.Written);
        }
        finally
        {
            scratch.Dispose();
        }
    }

    /// <summary>Writes a value in its collection's format, or in postcard if there is no codec.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public void WriteValue<T>(T value, ValueCodec<T>? codec)
    {
        if (codec is null || codec.Format.IsPostcard)
            WritePostcard(value, codec); // avoids allocating an array
        else
            _writer.WriteBytes(codec.Encode(value, _writer.MaxBytes ?? int.MaxValue));
    }

    public void WriteBytes(byte[] value) => _writer.WriteBytes(value);

    /// <summary>
    /// Marks the expected value of a compare-exchange as complete: this writer has not dropped unknown trailing fields, which another
    /// application version may have stored. Without a normalizer, replicas compare only raw bytes, so the marker is omitted.
    /// </summary>
    public void WriteCompleteValueMarker(ValueCodec? codec)
    {
        if (codec?.ComparisonNormalizer is not null)
            _writer.WriteRaw([ValueComparison.CompleteValueMarker]);
    }

    /// <summary>Writes one part of a stored item, such as its key or value, without re-encoding it.</summary>
    public void WritePart(StoredItem item, int partIndex) => _writer.WriteBytes(item.GetPart(partIndex));

    /// <summary>Writes a part of an item as an option, which is empty if the item is null.</summary>
    public void WriteOptionalPart(StoredItem? item, int partIndex)
    {
        _writer.WriteOption(item is not null);
        if (item is not null)
            WritePart(item, partIndex);
    }

    public void WriteOptionalBytes(byte[]? value)
    {
        _writer.WriteOption(value is not null);
        if (value is not null)
            _writer.WriteBytes(value);
    }

    /// <summary>The request's time is truncated to milliseconds.</summary>
    public void WriteSnapshotRequest(SnapshotRequest request)
    {
        _writer.WriteRaw(request.Requester.AsSpan());
        var ticks = request.RequestedAt.UtcTicks;
        var time = new DateTimeOffset(ticks - (ticks % TimeSpan.TicksPerMillisecond), TimeSpan.Zero);
        CanonicalCodec<DateTimeOffset>.Instance.Converter.Write(ref _writer, in time);
    }

    public void WriteVarint(long number) => _writer.WriteUInt64((ulong)number);

    [SkipLocalsInit]
    private static byte[] Encode<T>(ReadOnlySpan<byte> prefix, uint tag, T arguments, FieldWriter<T> writeFields)
    {
        var writer = new CommandWriter(stackalloc byte[StackBufferSize], Limit + prefix.Length);
        try
        {
            writer._writer.WriteRaw(prefix);
            writer._writer.WriteVariant(tag);
            writeFields(ref writer, arguments);
            return writer._writer.Written.ToArray();
        }
        finally
        {
            writer.Dispose();
        }
    }
}

internal delegate void FieldWriter<T>(ref CommandWriter writer, T arguments);
