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
            output.WriteId(message.From);
            output.WriteNumber(message.Clock);
            output.WriteNumber(message.ValueCount);
            output.WriteFlag(message.WantsAck);

            // Older nodes cannot read invalidations, so the base fields report these writes as lost. An older node then treats all entries
            // that the writes may have changed as stale. The actual watermarks are sent in the extension fields.
            var hasInvalidations = message.Invalidations.Count > 0;
            output.WriteWatermark(hasInvalidations ? message.After : message.Lost);
            output.WriteWatermark(hasInvalidations ? message.After : message.Before);
            output.WriteWatermark(message.After);
            output.WriteList(message.Writers, static (ref o, status) =>
            {
                o.WriteId(status.Id);
                o.WriteWatermark(status.Known);
                o.WriteFlag(status.IsReceiving);
            });
            output.WriteList(message.Writes, static (ref o, record) => o.WriteRecord(record));
            output.WriteList(message.Renewals, static (ref o, renewal) =>
            {
                o.Bytes(renewal.Key);
                o.WriteVersion(renewal.Version);
            });
            output.WriteList(message.LookupRequests, static (ref o, lookup) =>
            {
                o.WriteNumber(lookup.Id);
                o.Bytes(lookup.Key);
                o.WriteTimestamp(lookup.ClaimTimestamp);
            });
            output.WriteList(message.LookupResponses, static (ref o, response) =>
            {
                o.WriteId(response.To);
                o.WriteNumber(response.Id);
                o.WriteFlag(response.IsBusy);
                o.WriteFlag(response.Record is not null);
                if (response.Record is { } record)
                    o.WriteRecord(record);
            });
            output.WriteList(message.Requests, static (ref o, request) =>
            {
                o.WriteId(request.To);
                o.WriteFlag(request.IsForPage);
                o.WriteNumber(request.Number);
            });
            output.WriteFlag(message.Page is not null);
            if (message.Page is { } page)
            {
                output.WriteId(page.To);
                output.WriteNumber(page.Number);
                output.WriteFlag(page.IsLast);
                output.WriteList(page.Records, static (ref o, record) => o.WriteRecord(record));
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
            From = input.ReadId(),
            Clock = input.Clock(),
            ValueCount = (int)input.ReadNumber(int.MaxValue),
            WantsAck = input.ReadFlag(),
            Lost = input.ReadWatermark(),
            Before = input.ReadWatermark(),
            After = input.ReadWatermark(),
        };
        input.ReadList(message.Writers, static (ref i) => new WriterStatus(i.ReadId(), i.ReadWatermark(), i.ReadFlag()), WriterSet.MaxWriters);
        input.ReadList(message.Writes, static (ref i) => i.ReadRecord());
        input.ReadList(message.Renewals, static (ref i) => new CacheRenewal(i.Key(), i.ReadVersion()));
        input.ReadList(message.LookupRequests, static (ref i) => new LookupRequest(i.ReadNumber(), i.Key(), i.ReadTimestamp()));
        input.ReadList(message.LookupResponses, static (ref i) => new LookupResponse(i.ReadId(), i.ReadNumber(), i.ReadFlag(), i.ReadFlag() ? i.ReadRecord() : null));
        input.ReadList(message.Requests, static (ref i) => new CacheRequest(i.ReadId(), i.ReadFlag(), i.ReadNumber()), WriterSet.MaxWriters + 1);
        if (input.ReadFlag())
        {
            message.Page = new CachePage(input.ReadId(), input.ReadNumber(), input.ReadFlag(), []);
            input.ReadList(message.Page.Records, static (ref i) => i.ReadRecord());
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
        output.WriteFlag(message.OmitsWatermarks);
        output.WriteFlag(message.IsTransferring);
        output.WriteFlag(message.To != 0);
        if (message.To != 0)
        {
            output.WriteId(message.To);
            output.WriteTimestamp(message.Echo);
        }

        output.WriteList(message.Invalidations, static (ref o, invalidation) =>
        {
            o.WriteFlag(invalidation.Match == KeyMatch.Prefix);
            o.Bytes(invalidation.Pattern);
            o.WriteVersion(invalidation.Version);
        });
        if (message.Invalidations.Count > 0)
        {
            output.WriteWatermark(message.Lost);
            output.WriteWatermark(message.Before);
        }

        output.WriteFlag(message.Chunk is not null);
        if (message.Chunk is not { } chunk)
            return;
        output.WriteRecord(chunk.Record);
        output.WriteNumber(chunk.Offset);
        output.WriteNumber(chunk.Length);
    }

    private static void ReadExtension(ref Input input, CacheMessage message)
    {
        (message.IsExtended, message.OmitsWatermarks, message.IsTransferring) = (true, input.ReadFlag(), input.ReadFlag());
        if (input.ReadFlag())
            (message.To, message.Echo) = (input.ReadId(), input.ReadTimestamp());
        input.ReadList(
            message.Invalidations,
            static (ref i) => new CacheInvalidation(i.ReadFlag() ? KeyMatch.Prefix : KeyMatch.Digest, i.Key(), i.ReadVersion()),
            CacheInvalidation.MaxPerMessage);
        if (message.Invalidations.Count > 0)
            (message.Lost, message.Before) = (input.ReadWatermark(), input.ReadWatermark());
        if (!input.ReadFlag())
            return;
        var chunk = message.Chunk = new CacheChunk(
            input.ReadRecord(isChunk: true), (int)input.ReadNumber(CacheSettings.MaxValueBytes), (int)input.ReadNumber(CacheSettings.MaxValueBytes));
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

        public void WriteId(ulong id) => BinaryPrimitives.WriteUInt64LittleEndian(_writer.Take(sizeof(ulong)), id);

        public void WriteNumber(long number) => _writer.WriteUInt64((ulong)number);

        public void WriteFlag(bool flag) => _writer.WriteBool(flag);

        public void Bytes(byte[] bytes) => _writer.WriteBytes(bytes);

        public void WriteTimestamp(long timestamp) => WriteNumber(clock - timestamp);

        public void WriteWatermark(WriteWatermark mark)
        {
            WriteNumber(mark.Number);
            WriteTimestamp(mark.Timestamp);
        }

        public void WriteVersion(CacheVersion version)
        {
            WriteTimestamp(version.Timestamp);
            WriteId(version.Writer);
            WriteNumber(version.Number);
        }

        public void WriteRecord(CacheRecord record)
        {
            Bytes(record.Key);
            WriteVersion(record.Version);
            WriteFlag(record.Value is not null);
            if (record.Value is null)
                return;
            Bytes(record.Value);
            WriteNumber(record.Lifetime.Ticks);
            WriteNumber(record.Sliding.Ticks);
            WriteNumber(record.Idle.Ticks);
        }

        public void WriteList<T>(List<T> items, ItemWriter<T> write)
        {
            WriteNumber(items.Count);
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

        public ulong ReadId() => Check(_reader.TryReadRaw(sizeof(ulong), out var id)) ? BinaryPrimitives.ReadUInt64LittleEndian(id) : 0;

        public long ReadNumber(long max = CacheClock.MaxTimestamp) => Check(_reader.TryReadUInt64(out var number) && number <= (ulong)max) ? (long)number : 0;

        public bool ReadFlag() => Check(_reader.TryReadBool(out var flag)) && flag;

        public long Clock() => _clock = ReadNumber();

        public long ReadTimestamp() => _clock - ReadNumber(_clock);

        public byte[] Key() => Check(_reader.TryReadBytes(CacheSettings.MaxKeyBytes, out var key)) ? key.ToArray() : [];

        public WriteWatermark ReadWatermark() => new(ReadNumber(), ReadTimestamp());

        public CacheVersion ReadVersion() => new(ReadTimestamp(), ReadId(), ReadNumber());

        public CacheRecord ReadRecord(bool isChunk = false)
        {
            var withoutValue = new CacheRecord(Key(), ReadVersion());
            if (!ReadFlag() || !Check(_reader.TryReadBytes(CacheSettings.MaxValueBytes, out var value)))
                return withoutValue;
            var (lifetime, sliding, idle) = (Time(), Time(), Time());
            if (values is not null && (isChunk || values.CanDecode(value)))
                return withoutValue with { Value = value.ToArray(), Lifetime = lifetime, Sliding = sliding, Idle = idle };
            RejectedValues++;
            return withoutValue;
        }

        public void ReadList<T>(List<T> items, ItemReader<T> read, int max = MaxItems)
        {
            for (var left = ReadNumber(max); left > 0 && !HasFailed; left--)
                items.Add(read(ref this));
        }

        public bool Check(bool isValid) => !(HasFailed |= !isValid);

        private TimeSpan Time() => TimeSpan.FromTicks(ReadNumber(CacheSettings.Forever.Ticks));
    }
}
