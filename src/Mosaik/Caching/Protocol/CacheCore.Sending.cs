namespace Mosaik.Caching.Protocol;

/// <content>Builds outgoing messages. Messages are not queued: each is built from the current cache entries just before it is sent.</content>
internal sealed partial class CacheCore
{
    /// <summary>
    /// Only this many of the most recent writes are resent with their values. Older writes are resent as keys, which the receiver
    /// invalidates.
    /// </summary>
    private const int MaxResentValues = 1024;

    /// <summary>
    /// The maximum age of a value in a message that omits the sender's write watermarks (<see cref="CacheMessage.OmitsWatermarks"/>). An older
    /// value may have been overwritten by a write that the receiver no longer stores. The receiver needs the watermarks to rule that out.
    /// </summary>
    private const long MaxAgeWithoutWatermarks = 100 * TimeSpan.TicksPerMillisecond;

    private readonly Queue<Writer> _replyQueue = [];
    private readonly Queue<CacheRenewal> _renewals = [];
    private int _lookupRequestCount, _lookupRequestBytes;
    private bool _isHeartbeatDue = true;
    private bool _requestsAcks;
    private bool _prefersUnicast;
    private long _sentAt;
    private int _messageNumber;

    public bool HasMessage => HasBroadcast || HasUnicast;

    public bool HasUnsentWrites => _log.HighestSent < _log.Written.Number;

    public bool HasWritten => _log.Written.Number > 0;

    private bool HasBroadcast => _isHeartbeatDue || _log.HasUnsent || _lookups.HasDue || _renewals.Count > 0 || _refill.Request is not null;

    private bool HasUnicast => _replyQueue.Count > 0 || _transfers.HasDue || _refillServer.Recipient is not null;

    /// <summary>
    /// Queues a renewal, which extends an entry's sliding expiration on the other nodes. Call it when <see cref="CacheEntry.RecordRead"/>
    /// returns true.
    /// </summary>
    public void QueueRenewal(CacheEntry entry, TimeSpan now)
    {
        if (entry.AnnouncedUsedAt >= now || _renewals.Count >= CacheSettings.MaxPending)
            return;
        entry.AnnouncedUsedAt = now;
        _renewals.Enqueue(new CacheRenewal(entry.Key, entry.Version));
    }

    /// <summary>Builds the next message, or returns null if there is nothing to send.</summary>
    public CacheMessage? TakeMessage(TimeSpan now)
    {
        if (!HasMessage)
            return null;
        var message = new CacheMessage
        {
            From = _id,
            Clock = _clock.Next(now),
            ValueCount = Table.ValidValues,
            Lost = _log.Lost,
            Before = _log.Sent,
            After = _log.Sent,
            IsExtended = true,
        };

        // Alternate between broadcasts and replies, so that a burst of local writes does not delay the callers on other nodes.
        _prefersUnicast = HasBroadcast && !(_prefersUnicast && HasUnicast);
        var isHeartbeat = _prefersUnicast && _isHeartbeatDue;
        Writer? to = null;
        if (_prefersUnicast)
        {
            FillBroadcast(message, now);
        }
        else if (_replyQueue.Count == 0 && _transfers.HasDue)
        {
            to = _transfers.Recipient;
            _transfers.AddChunk(message, _tick, now);
            _transfers.Advance();
        }
        else
        {
            to = _replyQueue.TryDequeue(out var next) ? next : _refillServer.Recipient!; // without a queued reply, a refill page must be due
            (to.IsReplyQueued, to.HasUnacknowledged) = (false, false);
            AddLookupResponses(message, to, now);
            message.Page = _refillServer.TakeDue(to, now);
        }

        if (to is not null)
            (message.To, message.Recipient, message.Echo) = (to.Id, to.Node, to.Clock);
        message.IsTransferring = !_transfers.IsIdle;
        message.OmitsWatermarks = !isHeartbeat && !NeedsWatermarks(message) && _writers.AreAllExtended;
        if (!message.OmitsWatermarks)
            _writers.AddStatuses(message.Writers, message.Clock);
        else if (to is not null)
            message.Writers.Add(new WriterStatus(to.Id, to.Known, to.LastReceivedAt is not null));
        if (to is null && !message.OmitsWatermarks)
            _sentAt = _tick;
        return message;
    }

    /// <summary>
    /// Whether a message must include the sender's write watermarks, because the receiver may have to validate its values with
    /// <see cref="WriterSet.IsSenderUpToDate"/>.
    /// </summary>
    private static bool NeedsWatermarks(CacheMessage message)
    {
        foreach (var record in message.Writes)
        {
            if (record.Value is not null && message.Clock - record.Version.Timestamp > MaxAgeWithoutWatermarks)
                return true;
        }

        return message.Page is not null || message.Chunk is not null || message.LookupResponses.Exists(static a => a.Record is not null);
    }

    private void ScheduleReply(Writer writer)
    {
        if (!writer.IsReplyQueued)
            _replyQueue.Enqueue(writer);
        writer.IsReplyQueued = true;
    }

    private void FillBroadcast(CacheMessage message, TimeSpan now)
    {
        AddInvalidations(message);
        if (message.Invalidations.Count == 0)
            AddWrites(message, now);
        message.After = _log.Sent;
        for (var bytes = 0; bytes < _settings.MessageBytes && _renewals.TryDequeue(out var renewal); bytes += renewal.Key.Length + CacheRecord.Overhead)
            message.Renewals.Add(renewal);
        _lookups.TakeDue(message.LookupRequests);
        AddRequests(message);

        // Do not request an acknowledgement in every message. Otherwise, two nodes that are both waiting for a third node would exchange
        // acknowledgements endlessly.
        message.WantsAck = _requestsAcks || (_acks.AreAwaited && message.After != message.Before);
        (_isHeartbeatDue, _requestsAcks) = (false, false);
    }

    private void AddInvalidations(CacheMessage message)
    {
        for (var bytes = 0; bytes < 4 * _settings.MessageBytes && _log.HasUnsent && message.Invalidations.Count < CacheInvalidation.MaxPerMessage;)
        {
            var match = _log.NextMatch;
            if (match == KeyMatch.Exact)
                break;
            var (pattern, timestamp, number) = _log.Take();
            message.Invalidations.Add(new CacheInvalidation(match, pattern, new CacheVersion(timestamp, _id, number)));
            bytes += pattern.Length + CacheRecord.Overhead;
        }
    }

    /// <summary>
    /// Adds the unsent writes to a message. Each write carries its key's current entry, which may be newer than the write itself.
    /// </summary>
    private void AddWrites(CacheMessage message, TimeSpan now)
    {
        _messageNumber = _messageNumber == int.MaxValue ? 1 : _messageNumber + 1;
        for (var bytes = 0; bytes < _settings.MessageBytes && _log.HasUnsent && _log.NextMatch == KeyMatch.Exact; bytes += CacheRecord.Overhead)
        {
            var isResend = _log.Sent.Number < _log.HighestSent;
            var (key, timestamp, number) = _log.Take();
            var entry = Table.Find(key);
            if (entry?.SentIn == _messageNumber)
                continue;
            var record = new CacheRecord(key, new CacheVersion(timestamp, _id, number));
            if (entry is not null && !record.Version.IsAfter(entry.Version))
            {
                var hasValue = number > _log.HighestSent - MaxResentValues && Table.CanServe(entry, now);

                // For a large value, send only the key and version now, which invalidates the old value. The new value follows in chunks.
                if (hasValue && entry.Value?.Length > _settings.ChunkBytes && _writers.AreAllExtended)
                    hasValue = !_transfers.TryAdd(null, entry, write: isResend ? 0 : number);
                record = hasValue ? CacheRecord.Of(entry, now) : new CacheRecord(key, entry.Version);
                entry.SentIn = hasValue ? _messageNumber : 0;
            }

            message.Writes.Add(record);
            bytes += record.Bytes;
        }
    }

    private void AddLookupResponses(CacheMessage message, Writer to, TimeSpan now)
    {
        for (var bytes = 0; bytes < _settings.MessageBytes && to.LookupRequests.TryDequeue(out var request); bytes += CacheRecord.Overhead)
        {
            var (id, key, claim) = request;
            (_lookupRequestCount, _lookupRequestBytes) = (_lookupRequestCount - 1, _lookupRequestBytes - key.Length);
            CacheRecord? record = null;
            if (Table.Find(key) is { } entry && Table.CanServe(entry, now))
            {
                // A large value is sent in chunks instead of in the response. The requesting node repeats its lookup until all chunks have
                // arrived.
                if (entry.Value?.Length > _settings.ChunkBytes && to.IsExtended
                    && (_transfers.Contains(to, entry.Version) || _transfers.TryAdd(to, entry, lookupId: id)))
                {
                    continue;
                }

                record = CacheRecord.Of(entry, now);
            }

            message.LookupResponses.Add(new LookupResponse(to.Id, id, _lookups.HasPriority(key, claim, to.Id), record));
            bytes += record?.Bytes ?? 0;
        }

        if (to.LookupRequests.Count > 0)
            ScheduleReply(to);
    }

    private void AddRequests(CacheMessage message)
    {
        foreach (var writer in _writers.All)
        {
            if (writer.NeedsResendRequest)
                message.Requests.Add(new CacheRequest(writer.Id, IsForPage: false, writer.Known.Number));
            writer.NeedsResendRequest = false;
        }

        if (_refill.Request is { } request)
            message.Requests.Add(request);
        _refill.Request = null;
    }
}
