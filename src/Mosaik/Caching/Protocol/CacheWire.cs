using System.Buffers;
using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Codecs.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Caching.Protocol;

/// <summary>Encodes and decodes a <see cref="CacheMessage"/> (docs/protocol/cache.md).</summary>
internal static class CacheWire
{
    /// <summary>The limit on the length of one list in a message. Senders stay far below it.</summary>
    private const int MaxItems = 65_536;

    private delegate void ItemWriter<T>(ref Output output, T item);

    private delegate T ItemReader<T>(ref Input input);

    public static void Encode(CacheMessage message, IBufferWriter<byte> writer)
    {
        var output = new Output(message.Clock);
        try
        {
            output.Reserve(message.Writes.Sum(static record => record.Bytes));
            output.Id(message.From);
            output.Number(message.Clock);
            output.Number(message.ValueCount);
            output.Flag(message.WantsAck);

            // Older nodes cannot read invalidations, so the base fields report these writes as lost. An older node then treats all entries
            // that the writes may have changed as stale. The actual watermarks are sent in the extension fields.
            var hasInvalidations = message.Invalidations.Count > 0;
            output.Watermark(hasInvalidations ? message.After : message.Lost);
            output.Watermark(hasInvalidations ? message.After : message.Before);
            output.Watermark(message.After);
            output.List(message.Writers, static (ref o, status) =>
            {
                o.Id(status.Id);
                o.Watermark(status.Known);
                o.Flag(status.IsReceiving);
            });
            output.List(message.Writes, static (ref o, record) => o.Record(record));
            output.List(message.Renewals, static (ref o, renewal) =>
            {
                o.Bytes(renewal.Key);
                o.Version(renewal.Version);
            });
            output.List(message.LookupRequests, static (ref o, lookup) =>
            {
                o.Number(lookup.Id);
                o.Bytes(lookup.Key);
                o.Timestamp(lookup.ClaimTimestamp);
            });
            output.List(message.LookupResponses, static (ref o, response) =>
            {
                o.Id(response.To);
                o.Number(response.Id);
                o.Flag(response.IsBusy);
                o.Flag(response.Record is not null);
                if (response.Record is { } record)
                    o.Record(record);
            });
            output.List(message.Requests, static (ref o, request) =>
            {
                o.Id(request.To);
                o.Flag(request.IsForPage);
                o.Number(request.Number);
            });
            output.Flag(message.Page is not null);
            if (message.Page is { } page)
            {
                output.Id(page.To);
                output.Number(page.Number);
                output.Flag(page.IsLast);
                output.List(page.Records, static (ref o, record) => o.Record(record));
            }

            if (message.IsExtended)
                WriteExtension(ref output, message);
            writer.Write(output.Written);
        }
        finally
        {
            output.Dispose();
        }
    }

    /// <summary>Decodes a message. Trailing bytes are ignored, for forward compatibility.</summary>
    /// <param name="bytes">The received bytes.</param>
    /// <param name="values">
    /// The codec that validates values. A value that fails validation is omitted from its record. If the codec is null, all values are
    /// omitted.
    /// </param>
    /// <param name="message">The message.</param>
    /// <param name="rejectedValues">The number of values that were omitted.</param>
    public static bool TryDecode(ReadOnlySpan<byte> bytes, ValueCodec? values, [NotNullWhen(true)] out CacheMessage? message, out int rejectedValues)
    {
        var input = new Input(bytes, values);
        message = new CacheMessage
        {
            From = input.Id(),
            Clock = input.Clock(),
            ValueCount = (int)input.Number(int.MaxValue),
            WantsAck = input.Flag(),
            Lost = input.Watermark(),
            Before = input.Watermark(),
            After = input.Watermark(),
        };
        input.List(message.Writers, static (ref i) => new WriterStatus(i.Id(), i.Watermark(), i.Flag()), WriterSet.MaxWriters);
        input.List(message.Writes, static (ref i) => i.Record());
        input.List(message.Renewals, static (ref i) => new CacheRenewal(i.Key(), i.Version()));
        input.List(message.LookupRequests, static (ref i) => new LookupRequest(i.Number(), i.Key(), i.Timestamp()));
        input.List(message.LookupResponses, static (ref i) => new LookupResponse(i.Id(), i.Number(), i.Flag(), i.Flag() ? i.Record() : null));
        input.List(message.Requests, static (ref i) => new CacheRequest(i.Id(), i.Flag(), i.Number()), WriterSet.MaxWriters + 1);
        if (input.Flag())
        {
            message.Page = new CachePage(input.Id(), input.Number(), input.Flag(), []);
            input.List(message.Page.Records, static (ref i) => i.Record());
        }

        if (!input.IsAtEnd)
            ReadExtension(ref input, message);
        rejectedValues = input.RejectedValues;
        if (input.HasFailed || message.Lost.Number > message.Before.Number || message.Before.Number > message.After.Number)
            message = null;
        return message is not null;
    }

    private static void WriteExtension(ref Output output, CacheMessage message)
    {
        output.Flag(message.OmitsWatermarks);
        output.Flag(message.IsTransferring);
        output.Flag(message.To != 0);
        if (message.To != 0)
        {
            output.Id(message.To);
            output.Timestamp(message.Echo);
        }

        output.List(message.Invalidations, static (ref o, invalidation) =>
        {
            o.Flag(invalidation.Match == KeyMatch.Prefix);
            o.Bytes(invalidation.Pattern);
            o.Version(invalidation.Version);
        });
        if (message.Invalidations.Count > 0)
        {
            output.Watermark(message.Lost);
            output.Watermark(message.Before);
        }

        output.Flag(message.Chunk is not null);
        if (message.Chunk is not { } chunk)
            return;
        output.Record(chunk.Record);
        output.Number(chunk.Offset);
        output.Number(chunk.Length);
    }

    private static void ReadExtension(ref Input input, CacheMessage message)
    {
        (message.IsExtended, message.OmitsWatermarks, message.IsTransferring) = (true, input.Flag(), input.Flag());
        if (input.Flag())
            (message.To, message.Echo) = (input.Id(), input.Timestamp());
        input.List(
            message.Invalidations,
            static (ref i) => new CacheInvalidation(i.Flag() ? KeyMatch.Prefix : KeyMatch.Digest, i.Key(), i.Version()),
            CacheInvalidation.MaxPerMessage);
        if (message.Invalidations.Count > 0)
            (message.Lost, message.Before) = (input.Watermark(), input.Watermark());
        if (!input.Flag())
            return;
        var chunk = message.Chunk = new CacheChunk(
            input.Record(isChunk: true), (int)input.Number(CacheSettings.MaxValueBytes), (int)input.Number(CacheSettings.MaxValueBytes));
        input.Check(chunk.Offset + (chunk.Record.Value?.Length ?? 0) <= chunk.Length);
    }

    /// <summary>
    /// Writes the fields of a message. A timestamp is encoded as its age at the message's send time. This is compact, and rules out
    /// timestamps later than the send time.
    /// </summary>
    private ref struct Output(long clock) : IDisposable
    {
        private PostcardWriter _writer = new([]);

        public readonly ReadOnlySpan<byte> Written => _writer.Written;

        public void Dispose() => _writer.Dispose();

        public void Reserve(int bytes) => _writer.Reserve(bytes);

        public void Id(ulong id) => BinaryPrimitives.WriteUInt64LittleEndian(_writer.Take(sizeof(ulong)), id);

        public void Number(long number) => _writer.WriteUInt64((ulong)number);

        public void Flag(bool flag) => _writer.WriteBool(flag);

        public void Bytes(byte[] bytes) => _writer.WriteBytes(bytes);

        public void Timestamp(long timestamp) => Number(clock - timestamp);

        public void Watermark(WriteWatermark mark)
        {
            Number(mark.Number);
            Timestamp(mark.Timestamp);
        }

        public void Version(CacheVersion version)
        {
            Timestamp(version.Timestamp);
            Id(version.Writer);
            Number(version.Number);
        }

        public void Record(CacheRecord record)
        {
            Bytes(record.Key);
            Version(record.Version);
            Flag(record.Value is not null);
            if (record.Value is null)
                return;
            Bytes(record.Value);
            Number(record.Lifetime.Ticks);
            Number(record.Sliding.Ticks);
            Number(record.Idle.Ticks);
        }

        public void List<T>(List<T> items, ItemWriter<T> write)
        {
            Number(items.Count);
            foreach (var item in items)
                write(ref this, item);
        }
    }

    /// <summary>
    /// Reads the fields of a message. After the first error, all reads return default values and no further list items are read.
    /// </summary>
    private ref struct Input(ReadOnlySpan<byte> bytes, ValueCodec? values)
    {
        private PostcardReader _reader = new(bytes);
        private long _clock;

        public bool HasFailed { get; private set; }

        public readonly bool IsAtEnd => _reader.IsAtEnd;

        public int RejectedValues { get; private set; }

        public ulong Id() => Check(_reader.TryReadRaw(sizeof(ulong), out var id)) ? BinaryPrimitives.ReadUInt64LittleEndian(id) : 0;

        public long Number(long max = CacheClock.MaxTimestamp) => Check(_reader.TryReadUInt64(out var number) && number <= (ulong)max) ? (long)number : 0;

        public bool Flag() => Check(_reader.TryReadBool(out var flag)) && flag;

        public long Clock() => _clock = Number();

        public long Timestamp() => _clock - Number(_clock);

        public byte[] Key() => Check(_reader.TryReadBytes(CacheSettings.MaxKeyBytes, out var key)) ? key.ToArray() : [];

        public WriteWatermark Watermark() => new(Number(), Timestamp());

        public CacheVersion Version() => new(Timestamp(), Id(), Number());

        public CacheRecord Record(bool isChunk = false)
        {
            var withoutValue = new CacheRecord(Key(), Version());
            if (!Flag() || !Check(_reader.TryReadBytes(CacheSettings.MaxValueBytes, out var value)))
                return withoutValue;
            var (lifetime, sliding, idle) = (Time(), Time(), Time());
            if (values is not null && (isChunk || values.CanDecode(value)))
                return withoutValue with { Value = value.ToArray(), Lifetime = lifetime, Sliding = sliding, Idle = idle };
            RejectedValues++;
            return withoutValue;
        }

        public void List<T>(List<T> items, ItemReader<T> read, int max = MaxItems)
        {
            for (var left = Number(max); left > 0 && !HasFailed; left--)
                items.Add(read(ref this));
        }

        public bool Check(bool isValid) => !(HasFailed |= !isValid);

        private TimeSpan Time() => TimeSpan.FromTicks(Number(CacheSettings.Forever.Ticks));
    }
}
