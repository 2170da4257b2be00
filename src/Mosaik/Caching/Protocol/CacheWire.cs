using System.Buffers;
using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Codecs.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Caching.Protocol;

/// <summary>Encodes and decodes the one message type that the nodes of a distributed cache exchange (docs/protocol/cache.md).</summary>
/// <remarks>
/// <para>Each node (a writer) numbers its own writes, and a watermark is a position in that sequence. A message has three parts:</para>
/// <list type="number">
/// <item>A header with the sender's watermarks before and after this message's writes. A third one, the discarded watermark, marks the last
/// write that the sender can no longer resend.</item>
/// <item>Lists of writes, lookups and other items, and an optional page of entries for a node that is copying the whole cache.</item>
/// <item>An extension, which includes invalidations (removals by key prefix or hash) and a chunk of a large value.</item>
/// </list>
/// </remarks>
internal static class CacheWire
{
    /// <summary>The limit on the length of one list in a message. Senders stay far below it.</summary>
    private const int MaxItems = 65_536;

    private const int EstimatedHeaderBytes = 128, MaxPreallocatedItems = 64;

    private delegate void ItemWriter<T>(ref CacheFieldWriter output, T item);

    private delegate T ItemReader<T>(ref CacheFieldReader input);

    public static void Encode(CacheMessage message, IBufferWriter<byte> writer)
    {
        var output = new CacheFieldWriter(message.Timestamp, writer, EstimatedHeaderBytes + message.Writes.Sum(static record => record.Bytes));
        try
        {
            output.WriteId(message.SenderId);
            output.WriteNumber(message.Timestamp);
            output.WriteNumber(message.ValueCount);
            output.WriteFlag(message.IsAckRequested);

            // With invalidations, receivers read the actual watermarks from the extension, and ignore the two fields here.
            var hasInvalidations = message.Invalidations.Count > 0;
            output.WriteWatermark(hasInvalidations ? message.WatermarkAfterWrites : message.DiscardedWatermark);
            output.WriteWatermark(hasInvalidations ? message.WatermarkAfterWrites : message.WatermarkBeforeWrites);
            output.WriteWatermark(message.WatermarkAfterWrites);
            output.WriteList(message.WriterStatuses, static (ref o, status) => // acknowledgements of the other writers' writes
            {
                o.WriteId(status.Id);
                o.WriteWatermark(status.KnownWatermark);
                o.WriteFlag(status.IsReceiving);
            });
            output.WriteList(message.Writes, static (ref o, record) => o.WriteRecord(record));
            output.WriteList(message.Renewals, static (ref o, renewal) => // extensions of sliding expirations
            {
                o.WriteBytes(renewal.Key);
                o.WriteVersion(renewal.Version);
            });
            output.WriteList(message.LookupRequests, static (ref o, lookup) =>
            {
                o.WriteNumber(lookup.Id);
                o.WriteBytes(lookup.Key);
                o.WriteTimestamp(lookup.ClaimTimestamp); // if no node has the value, the node with the earliest claim computes it
            });
            output.WriteList(message.LookupResponses, static (ref o, response) =>
            {
                o.WriteId(response.RecipientId);
                o.WriteNumber(response.Id);
                o.WriteFlag(response.IsBusy); // the responder is computing the value, or has the earlier claim
                o.WriteFlag(response.Record is not null);
                if (response.Record is { } record)
                    o.WriteRecord(record);
            });
            output.WriteList(message.Requests, static (ref o, request) =>
            {
                o.WriteId(request.RecipientId);
                o.WriteFlag(request.IsForPage);
                o.WriteNumber(request.Number); // the page to send, or else the write after which to resend
            });
            output.WriteFlag(message.Page is not null);
            if (message.Page is { } page)
            {
                output.WriteId(page.RecipientId);
                output.WriteNumber(page.Number);
                output.WriteFlag(page.IsLast);
                output.WriteList(page.Records, static (ref o, record) => o.WriteRecord(record));
            }

            WriteExtension(ref output, message);
            output.Complete();
        }
        finally
        {
            output.Dispose();
        }
    }

    /// <summary>
    /// Decodes a message. Trailing bytes are ignored, for forward compatibility. Values that <paramref name="valueCodec"/> rejects (all
    /// values, if it is null) are omitted from their records and counted in <paramref name="rejectedValueCount"/>.
    /// </summary>
    public static bool TryDecode(
        ReadOnlySpan<byte> bytes, ValueCodec? valueCodec, [NotNullWhen(true)] out CacheMessage? message, out int rejectedValueCount)
    {
        var input = new CacheFieldReader(bytes, valueCodec);
        message = new CacheMessage
        {
            SenderId = input.ReadId(),
            Timestamp = input.ReadSendTime(),
            ValueCount = (int)input.ReadNumber(int.MaxValue),
            IsAckRequested = input.ReadFlag(),
            DiscardedWatermark = input.ReadWatermark(),
            WatermarkBeforeWrites = input.ReadWatermark(),
            WatermarkAfterWrites = input.ReadWatermark(),
        };
        input.ReadList(
            message.WriterStatuses,
            static (ref i) => new WriterStatus(i.ReadId(), i.ReadWatermark(), IsReceiving: i.ReadFlag()),
            RemoteWriterSet.MaxWriters);
        input.ReadList(message.Writes, static (ref i) => i.ReadRecord());
        input.ReadList(message.Renewals, static (ref i) => new CacheRenewal(i.ReadKey(), i.ReadVersion()));
        input.ReadList(message.LookupRequests, static (ref i) => new LookupRequest(i.ReadNumber(), i.ReadKey(), i.ReadTimestamp()));
        input.ReadList(
            message.LookupResponses,
            static (ref i) => new LookupResponse(i.ReadId(), i.ReadNumber(), IsBusy: i.ReadFlag(), Record: i.ReadFlag() ? i.ReadRecord() : null));
        input.ReadList(
            message.Requests,
            static (ref i) => new CacheRequest(i.ReadId(), IsForPage: i.ReadFlag(), i.ReadNumber()),
            RemoteWriterSet.MaxWriters + 1); // one resend request per writer, and one page request
        if (input.ReadFlag())
        {
            message.Page = new CachePage(input.ReadId(), input.ReadNumber(), IsLast: input.ReadFlag(), Records: []);
            input.ReadList(message.Page.Records, static (ref i) => i.ReadRecord());
        }

        ReadExtension(ref input, message);
        rejectedValueCount = input.RejectedValueCount;
        var areWatermarksOrdered = message.DiscardedWatermark.Sequence <= message.WatermarkBeforeWrites.Sequence
            && message.WatermarkBeforeWrites.Sequence <= message.WatermarkAfterWrites.Sequence;
        if (input.HasFailed || !areWatermarksOrdered)
            message = null;
        return message is not null;
    }

    private static void WriteExtension(ref CacheFieldWriter output, CacheMessage message)
    {
        output.WriteFlag(message.OmitsWatermarks); // WriterStatuses lists at most the recipient
        output.WriteFlag(message.IsTransferring); // the sender is sending large values in chunks
        output.WriteFlag(message.RecipientId != 0); // 0 for a broadcast
        if (message.RecipientId != 0)
        {
            output.WriteId(message.RecipientId);
            output.WriteTimestamp(message.AckedTimestamp);
        }

        output.WriteList(message.Invalidations, static (ref o, invalidation) =>
        {
            o.WriteFlag(invalidation.Match == KeyMatch.Prefix);
            o.WriteBytes(invalidation.Pattern);
            o.WriteVersion(invalidation.Version);
        });
        if (message.Invalidations.Count > 0)
        {
            output.WriteWatermark(message.DiscardedWatermark);
            output.WriteWatermark(message.WatermarkBeforeWrites);
        }

        output.WriteFlag(message.Chunk is not null);
        if (message.Chunk is { } chunk)
        {
            output.WriteRecord(chunk.Record);
            output.WriteNumber(chunk.Offset);
            output.WriteNumber(chunk.TotalLength);
        }

        if (message.StatusDigest is { } digest)
            output.WriteId(digest);
    }

    private static void ReadExtension(ref CacheFieldReader input, CacheMessage message)
    {
        message.OmitsWatermarks = input.ReadFlag();
        message.IsTransferring = input.ReadFlag();
        if (input.ReadFlag())
            (message.RecipientId, message.AckedTimestamp) = (input.ReadId(), input.ReadTimestamp());
        input.ReadList(
            message.Invalidations,
            static (ref i) => new CacheInvalidation(i.ReadFlag() ? KeyMatch.Prefix : KeyMatch.Digest, i.ReadKey(), i.ReadVersion()),
            CacheInvalidation.MaxPerMessage);
        if (message.Invalidations.Count > 0)
            (message.DiscardedWatermark, message.WatermarkBeforeWrites) = (input.ReadWatermark(), input.ReadWatermark());
        if (input.ReadFlag())
        {
            var chunk = new CacheChunk(
                input.ReadRecord(isChunk: true),
                Offset: (int)input.ReadNumber(CacheSettings.MaxValueBytes),
                TotalLength: (int)input.ReadNumber(CacheSettings.MaxValueBytes));
            message.Chunk = chunk;
            input.Validate(chunk.Offset + (chunk.Record.Value?.Length ?? 0) <= chunk.TotalLength);
        }

        if (!input.IsAtEnd)
            message.StatusDigest = input.ReadId();
    }

    /// <summary>
    /// Writes the fields of a message. A timestamp is encoded as its age at the message's send time. This is compact, and rules out
    /// timestamps later than the send time.
    /// </summary>
    private ref struct CacheFieldWriter(long sendTime, IBufferWriter<byte> destination, int estimatedBytes) : IDisposable
    {
        private PostcardWriter _writer = new(destination.GetSpan(estimatedBytes));

        /// <summary>Commits the message to the destination. The message is copied only if it has outgrown the destination's buffer.</summary>
        public readonly void Complete()
        {
            if (_writer.UsesPooledBuffer)
                destination.Write(_writer.Written);
            else
                destination.Advance(_writer.Position);
        }

        public void Dispose() => _writer.Dispose();

        public void WriteId(ulong id) => BinaryPrimitives.WriteUInt64LittleEndian(_writer.Take(sizeof(ulong)), id);

        public void WriteNumber(long number) => _writer.WriteUInt64((ulong)number);

        public void WriteFlag(bool flag) => _writer.WriteBool(flag);

        public void WriteBytes(byte[] bytes) => _writer.WriteBytes(bytes);

        public void WriteTimestamp(long timestamp) => WriteNumber(sendTime - timestamp);

        public void WriteWatermark(WriteWatermark watermark)
        {
            WriteNumber(watermark.Sequence);
            WriteTimestamp(watermark.Timestamp);
        }

        public void WriteVersion(CacheVersion version)
        {
            WriteTimestamp(version.Timestamp);
            WriteId(version.WriterId);
            WriteNumber(version.Sequence);
        }

        public void WriteRecord(CacheRecord record)
        {
            WriteBytes(record.Key);
            WriteVersion(record.Version);
            WriteFlag(record.Value is not null);
            if (record.Value is null)
                return;
            WriteBytes(record.Value);
            WriteNumber(record.Lifetime.Ticks);
            WriteNumber(record.SlidingExpiration.Ticks);
            WriteNumber(record.IdleTime.Ticks);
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
    private ref struct CacheFieldReader(ReadOnlySpan<byte> bytes, ValueCodec? valueCodec)
    {
        private PostcardReader _reader = new(bytes);
        private long _sendTime;

        public bool HasFailed { get; private set; }

        public readonly bool IsAtEnd => _reader.IsAtEnd;

        public int RejectedValueCount { get; private set; }

        public ulong ReadId() => Validate(_reader.TryReadRaw(sizeof(ulong), out var id)) ? BinaryPrimitives.ReadUInt64LittleEndian(id) : 0;

        public long ReadNumber(long max = CacheClock.MaxTimestamp) =>
            Validate(_reader.TryReadUInt64(out var number) && number <= (ulong)max) ? (long)number : 0;

        public bool ReadFlag() => Validate(_reader.TryReadBool(out var flag)) && flag;

        public long ReadSendTime() => _sendTime = ReadNumber();

        public long ReadTimestamp() => _sendTime - ReadNumber(_sendTime);

        public byte[] ReadKey() => Validate(_reader.TryReadBytes(CacheSettings.MaxKeyBytes, out var key)) ? key.ToArray() : [];

        public WriteWatermark ReadWatermark() => new(ReadNumber(), ReadTimestamp());

        public CacheVersion ReadVersion() => new(ReadTimestamp(), ReadId(), ReadNumber());

        public CacheRecord ReadRecord(bool isChunk = false)
        {
            var recordWithoutValue = new CacheRecord(ReadKey(), ReadVersion());
            if (!ReadFlag() || !Validate(_reader.TryReadBytes(CacheSettings.MaxValueBytes, out var value)))
                return recordWithoutValue;
            var (lifetime, sliding, idle) = (ReadDuration(), ReadDuration(), ReadDuration());
            if (valueCodec is not null && (isChunk || valueCodec.CanDecode(value))) // part of a value cannot be decoded on its own
                return recordWithoutValue with { Value = value.ToArray(), Lifetime = lifetime, SlidingExpiration = sliding, IdleTime = idle };
            RejectedValueCount++;
            return recordWithoutValue;
        }

        public void ReadList<T>(List<T> items, ItemReader<T> read, int max = MaxItems)
        {
            var remainingCount = ReadNumber(max);
            items.Capacity = (int)Math.Min(remainingCount, MaxPreallocatedItems); // EnsureCapacity would allocate at least four items
            for (; remainingCount > 0 && !HasFailed; remainingCount--)
                items.Add(read(ref this));
        }

        public bool Validate(bool isValid)
        {
            HasFailed |= !isValid;
            return !HasFailed;
        }

        private TimeSpan ReadDuration() => TimeSpan.FromTicks(ReadNumber(CacheSettings.InfiniteLifetime.Ticks));
    }
}
