using System.Runtime.CompilerServices;
using Mosaik.Codecs.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Collections.Protocol;

/// <summary>Serializes a collection command: a tag, then its fields. The application's keys and values are length-prefixed.</summary>
internal ref struct CommandWriter : IDisposable
{
    private const int StackBuffer = 256;

    private PostcardWriter _writer;

    private CommandWriter(Span<byte> buffer) => _writer = new PostcardWriter(buffer);

    public static byte[] Encode(uint variant) => Encode(variant, 0, static (ref _, _) => { });

    /// <summary>Encodes a command.</summary>
    /// <param name="variant">The command's tag.</param>
    /// <param name="arguments">The caller's arguments.</param>
    /// <param name="writeFields">Writes the arguments.</param>
    [SkipLocalsInit]
    public static byte[] Encode<T>(uint variant, T arguments, FieldWriter<T> writeFields)
    {
        var writer = new CommandWriter(stackalloc byte[StackBuffer]);
        try
        {
            writer._writer.WriteVariant(variant);
            writeFields(ref writer, arguments);
            return writer._writer.Written.ToArray();
        }
        finally
        {
            writer.Dispose();
        }
    }

    /// <summary>Encodes a command with a list.</summary>
    /// <param name="variant">The command's tag.</param>
    /// <param name="items">The items.</param>
    /// <param name="writeItem">Writes one item.</param>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static byte[] EncodeMany<T>(uint variant, IReadOnlyList<T> items, FieldWriter<T> writeItem) =>
        Encode(variant, (items, writeItem), static (ref writer, list) =>
        {
            writer.Number(list.items.Count);
            foreach (var item in list.items)
                list.writeItem(ref writer, item);
        });

    /// <summary>Encodes a command with a list whose items contain values.</summary>
    /// <param name="variant">The command's tag.</param>
    /// <param name="items">The items.</param>
    /// <param name="codec">The codec of the values.</param>
    /// <param name="writeItem">Writes one of the items.</param>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static byte[] EncodeMany<T, TValue>(
        uint variant, IReadOnlyList<T> items, ValueCodec<TValue>? codec, FieldWriter<(T, ValueCodec<TValue>?)> writeItem) =>
        Encode(variant, (items, codec, writeItem), static (ref writer, list) =>
        {
            writer.Number(list.items.Count);
            foreach (var item in list.items)
                list.writeItem(ref writer, (item, list.codec));
        });

    public void Dispose() => _writer.Dispose();

    /// <summary>Writes a key, a priority or a value in postcard.</summary>
    [SkipLocalsInit]
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public void Value<T>(T value)
    {
        var scratch = new PostcardWriter(stackalloc byte[StackBuffer]);
        try
        {
            ValueForm<T>.Instance.Converter.Write(ref scratch, in value);
            if (!ValueForm<T>.IsPlain)
                ValueForm<T>.Instance.Decode(scratch.Written); // if a constructor rejects the value, fail here and not on every member
            _writer.WriteBytes(scratch.Written);
        }
        finally
        {
            scratch.Dispose();
        }
    }

    /// <summary>Writes a value in its collection's format, or in postcard if there is no codec.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public void Value<T>(T value, ValueCodec<T>? codec)
    {
        if (codec is null || codec.Format.IsPostcard)
            Value(value); // avoids allocating an array
        else
            _writer.WriteBytes(codec.Encode(value));
    }

    public void Bytes(byte[] value) => _writer.WriteBytes(value);

    /// <summary>
    /// Appends <see cref="ValueComparison.CompleteMark"/> to a compare-exchange, to indicate that no trailing fields were dropped from the
    /// expected value. The byte is omitted for value types that replicas compare only as raw bytes.
    /// </summary>
    public void MarkComplete(ValueCodec? codec)
    {
        if (codec?.ComparedForm is not null)
            _writer.WriteRaw([ValueComparison.CompleteMark]);
    }

    /// <summary>Writes one part of a stored item, such as its key or value, without re-encoding it.</summary>
    public void Part(StoredItem item, int part) => _writer.WriteBytes(item.Part(part));

    /// <summary>Writes a part of an item as an option, which is empty if the item is null.</summary>
    public void OptionalPart(StoredItem? item, int part)
    {
        _writer.WriteOption(item is not null);
        if (item is not null)
            Part(item, part);
    }

    public void OptionalBytes(byte[]? value)
    {
        _writer.WriteOption(value is not null);
        if (value is not null)
            _writer.WriteBytes(value);
    }

    /// <summary>The request's time is truncated to milliseconds.</summary>
    public void Request(SnapshotRequest request)
    {
        _writer.WriteRaw(request.Requester.AsSpan());
        var ticks = request.RequestedAt.UtcTicks;
        var time = new DateTimeOffset(ticks - (ticks % TimeSpan.TicksPerMillisecond), TimeSpan.Zero);
        ValueForm<DateTimeOffset>.Instance.Converter.Write(ref _writer, in time);
    }

    public void Number(long number) => _writer.WriteUInt64((ulong)number);
}

/// <summary>Writes fields of a command.</summary>
/// <typeparam name="T">The type of the arguments.</typeparam>
/// <param name="writer">The destination.</param>
/// <param name="arguments">The arguments to write.</param>
internal delegate void FieldWriter<T>(ref CommandWriter writer, T arguments);
