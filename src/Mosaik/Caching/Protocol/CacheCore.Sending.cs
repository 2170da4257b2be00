namespace Mosaik.Caching.Protocol;

/// <content>Builds outgoing messages. Messages are not queued: each is built from the current cache entries just before it is sent.</content>
/// <remarks>
/// <para>Each node has its own copy of the cache, called a <i>writer</i>. <see cref="BuildNextMessage"/> builds one of three messages:</para>
/// <list type="bullet">
/// <item>A broadcast, with this node's writes (from <c>_log</c>) and its requests, such as lookups of keys that missed the local cache.</item>
/// <item>One chunk of a large value.</item>
/// <item>A reply to one node, with lookup responses and, if that node is copying the whole cache (a <i>refill</i>), a page of entries.</item>
/// </list>
/// <para>A writer numbers its writes, and a <i>watermark</i> is a position in that sequence. A heartbeat lists one watermark per writer, as
/// in "I have processed A's writes up to 17 and B's up to 4", or only a digest of that list while all nodes agree. Other messages omit the list
/// if they can.</para>
/// </remarks>
internal sealed partial class CacheCore
{
    /// <summary>Only this many of the latest writes are resent with their values. Older ones only invalidate their keys.</summary>
    private const int MaxResentValues = 1024;

    /// <summary>
    /// The maximum age of a value, in 100 ns ticks, in a message that omits the watermarks. An older value may have been overwritten by a
    /// write that the receiver no longer stores. The receiver needs the watermarks to rule that out.
    /// </summary>
    private const long MaxAgeWithoutWatermarks = 100 * TimeSpan.TicksPerMillisecond;

    private readonly Queue<RemoteWriter> _replyQueue = [];
    private readonly Queue<CacheRenewal> _renewals = [];
    private int _lookupRequestCount, _lookupRequestBytes; // the other nodes' lookups that await a response
    private bool _isHeartbeatDue = true;
    private bool _shouldRequestAcks;
    private bool _wasLastMessageBroadcast;
    private long _lastHeartbeatTick;
    private ulong _lastHeartbeatDigest;
    private int _idleHeartbeatIntervalTicks = CacheSettings.HeartbeatIntervalTicks;
    private int _briefHeartbeatCount; // the consecutive heartbeats that had only a digest
    private int _messageNumber; // lets AddWrites mark the entries that are already in the current message

    public bool HasMessageToSend => HasBroadcast || HasUnicast;

    /// <summary>Whether a write has never been sent. In contrast, <c>_log.HasUnsent</c> also includes writes that must be resent.</summary>
    public bool HasUnsentWrites => _log.HighestSentSequence < _log.WrittenWatermark.Sequence;

    public bool HasWritten => _log.WrittenWatermark.Sequence > 0;

    private bool HasBroadcast =>
        _isHeartbeatDue || _log.HasUnsent || _lookups.HasRequestsToSend || _renewals.Count > 0 || _refill.PendingRequest is not null;

    private bool HasUnicast => _replyQueue.Count > 0 || _chunkSender.HasChunkToSend || _refillServer.NextRecipient is not null;

    /// <summary>
    /// Queues a renewal, which extends an entry's sliding expiration on the other nodes. Call it when <see cref="CacheEntry.RecordRead"/>
    /// returns true.
    /// </summary>
    public void QueueRenewal(CacheEntry entry, TimeSpan now)
    {
        if (entry.AnnouncedUsedAt >= now || _renewals.Count >= CacheSettings.MaxPendingCount)
            return;
        entry.AnnouncedUsedAt = now;
        _renewals.Enqueue(new CacheRenewal(entry.Key, entry.Version));
    }

    /// <summary>Builds the next message, or returns null if there is nothing to send.</summary>
    public CacheMessage? BuildNextMessage(TimeSpan now)
    {
        if (!HasMessageToSend)
            return null;
        var message = new CacheMessage
        {
            SenderId = WriterId,
            Timestamp = _clock.IssueTimestamp(now),
            ValueCount = Table.ValidValueCount,
            DiscardedWatermark = _log.DiscardedWatermark,
            WatermarkBeforeWrites = _log.SentWatermark,
            WatermarkAfterWrites = _log.SentWatermark, // FillBroadcast advances it
        };

        // Alternate between broadcasts and unicast replies, so that a burst of local writes does not delay the callers on other nodes.
        var isBroadcast = HasBroadcast && !(_wasLastMessageBroadcast && HasUnicast);
        _wasLastMessageBroadcast = isBroadcast;
        var isHeartbeat = isBroadcast && _isHeartbeatDue;
        RemoteWriter? recipient = null; // null addresses all nodes
        if (isBroadcast)
        {
            FillBroadcast(message, now);
        }
        else if (_replyQueue.Count == 0 && _chunkSender.HasChunkToSend)
        {
            recipient = _chunkSender.Recipient;
            _chunkSender.AddChunk(message, _tick, now);
            _chunkSender.AdvanceWindow();
        }
        else
        {
            // If no reply is queued, HasUnicast implies that a refill is waiting for a page.
            recipient = _replyQueue.TryDequeue(out var next) ? next : _refillServer.NextRecipient!;
            recipient.IsReplyQueued = false;
            recipient.NeedsAck = false;
            AddLookupResponses(message, recipient, now);
            message.Page = _refillServer.BuildRequestedPage(recipient, now);
        }

        if (recipient is not null)
        {
            message.RecipientId = recipient.Id;
            message.RecipientPeer = recipient.Node;
            message.AckedTimestamp = recipient.LastMessageTimestamp;
        }

        message.IsTransferring = !_chunkSender.IsIdle;
        AddWatermarks(message, recipient, isHeartbeat);
        return message;
    }

    private bool HasHeartbeatIntervalElapsed(long currentTimestamp)
    {
        var elapsedTicks = _tick - _lastHeartbeatTick;
        if (elapsedTicks < CacheSettings.HeartbeatIntervalTicks)
            return false;
        return elapsedTicks >= _idleHeartbeatIntervalTicks || !_writers.AllAgreeOn(_lastHeartbeatDigest)
            || _writers.ComputeDigest(_log.SentWatermark.Sequence, currentTimestamp) != _lastHeartbeatDigest;
    }

    /// <summary>Adds the watermarks of all writers if needed. A reply always has the recipient's watermark, which acknowledges its writes.</summary>
    private void AddWatermarks(CacheMessage message, RemoteWriter? recipient, bool isHeartbeat)
    {
        message.OmitsWatermarks = recipient is not { NeedsAllWatermarks: true } && !NeedsWatermarks(message);
        if (recipient is not null)
            recipient.NeedsAllWatermarks = false;
        if (recipient is null && (isHeartbeat || !message.OmitsWatermarks)) // any broadcast with all watermarks serves as a heartbeat
        {
            // A node that this one has never heard cannot report its digest. It gets the list at an interval that keeps the cost per node constant.
            var digest = _writers.ComputeDigest(_log.SentWatermark.Sequence, message.Timestamp);
            message.OmitsWatermarks &= _briefHeartbeatCount < _writers.All.Count && _writers.AllAgreeOn(digest);
            message.StatusDigest = digest;
            _briefHeartbeatCount = message.OmitsWatermarks ? _briefHeartbeatCount + 1 : 0;
            (_lastHeartbeatTick, _lastHeartbeatDigest) = (_tick, digest);
        }

        if (!message.OmitsWatermarks)
            _writers.AddStatuses(message.WriterStatuses, message.Timestamp);
        else if (recipient is not null)
            message.WriterStatuses.Add(new WriterStatus(recipient.Id, recipient.KnownWatermark, IsReceiving: recipient.LastReceivedTick is not null));
    }

    /// <summary>
    /// Whether a message must include the sender's write watermarks, because the receiver may have to validate its values with
    /// <see cref="RemoteWriterSet.IsSenderUpToDate"/>.
    /// </summary>
    private static bool NeedsWatermarks(CacheMessage message)
    {
        foreach (var record in message.Writes)
        {
            if (record.Value is not null && message.Timestamp - record.Version.Timestamp > MaxAgeWithoutWatermarks)
                return true;
        }

        return message.Page is not null || message.Chunk is not null || message.LookupResponses.Exists(static a => a.Record is not null);
    }

    private void ScheduleReply(RemoteWriter writer)
    {
        if (!writer.IsReplyQueued)
            _replyQueue.Enqueue(writer);
        writer.IsReplyQueued = true;
    }

    private void FillBroadcast(CacheMessage message, TimeSpan now)
    {
        AddInvalidations(message);
        if (message.Invalidations.Count == 0) // a message never contains both invalidations and writes
            AddWrites(message, now);
        message.WatermarkAfterWrites = _log.SentWatermark;
        var renewalBytes = 0;
        while (renewalBytes < _settings.TargetMessageBytes && _renewals.TryDequeue(out var renewal))
        {
            message.Renewals.Add(renewal);
            renewalBytes += renewal.Key.Length + CacheRecord.OverheadBytes;
        }

        _lookups.DequeueRequests(message.LookupRequests);
        AddResendAndPageRequests(message);

        // Do not request an acknowledgement in every message. Otherwise, two nodes that are both waiting for a third node would exchange
        // acknowledgements endlessly.
        var hasNewWrites = message.WatermarkAfterWrites != message.WatermarkBeforeWrites;
        message.IsAckRequested = _shouldRequestAcks || (_acks.IsAwaitingAcks && hasNewWrites);
        _isHeartbeatDue = false;
        _shouldRequestAcks = false;
    }

    /// <summary>Adds unsent log entries as long as they are invalidations: removals that match keys by prefix or digest.</summary>
    private void AddInvalidations(CacheMessage message)
    {
        // The receiver scans all its entries once per message with invalidations, so such a message may be larger than usual.
        var maxBytes = 4 * _settings.TargetMessageBytes;
        var bytes = 0;
        while (bytes < maxBytes && _log.HasUnsent && message.Invalidations.Count < CacheInvalidation.MaxPerMessage)
        {
            var match = _log.NextKeyMatch;
            if (match == KeyMatch.Exact)
                break;
            var (pattern, timestamp, sequenceNumber) = _log.TakeNextToSend();
            message.Invalidations.Add(new CacheInvalidation(match, pattern, new CacheVersion(timestamp, WriterId, sequenceNumber)));
            bytes += pattern.Length + CacheRecord.OverheadBytes;
        }
    }

    /// <summary>
    /// Adds the unsent writes to a message. Each write carries its key's current entry, which may be newer than the write itself.
    /// </summary>
    private void AddWrites(CacheMessage message, TimeSpan now)
    {
        _messageNumber = _messageNumber == int.MaxValue ? 1 : _messageNumber + 1; // skips 0, which marks an entry as not sent
        var bytes = 0;
        while (bytes < _settings.TargetMessageBytes && _log.HasUnsent && _log.NextKeyMatch == KeyMatch.Exact)
        {
            bytes += CacheRecord.OverheadBytes;
            var isResend = _log.SentWatermark.Sequence < _log.HighestSentSequence; // a resend request moves SentWatermark back
            var (key, timestamp, sequenceNumber) = _log.TakeNextToSend();
            var entry = Table.Find(key);
            if (entry?.LastSentMessageNumber == _messageNumber)
                continue; // this message already contains the entry

            // If the entry is gone or older than the write, the record has no value, and only invalidates the key.
            var record = new CacheRecord(key, new CacheVersion(timestamp, WriterId, sequenceNumber));
            if (entry is not null && !record.Version.IsAfter(entry.Version))
            {
                var isRecentWrite = sequenceNumber > _log.HighestSentSequence - MaxResentValues;
                var includesValue = isRecentWrite && Table.CanServe(entry, now);

                // For a large value, send only the key and version now, which invalidates the old value. The new value follows in chunks.
                if (includesValue && entry.Value?.Length > _settings.ChunkBytes)
                {
                    // An awaited write waits until its chunks are transferred. Nothing waits for a resend, which the sequence number 0 indicates.
                    var isSentInChunks = _chunkSender.TryAdd(recipient: null, entry, writeSequence: isResend ? 0 : sequenceNumber);
                    includesValue = !isSentInChunks;
                }

                record = includesValue ? CacheRecord.FromEntry(entry, now) : new CacheRecord(key, entry.Version);
                entry.LastSentMessageNumber = includesValue ? _messageNumber : 0;
            }

            message.Writes.Add(record);
            bytes += record.Bytes;
        }
    }

    private void AddLookupResponses(CacheMessage message, RemoteWriter recipient, TimeSpan now)
    {
        var bytes = 0;
        while (bytes < _settings.TargetMessageBytes && recipient.PendingLookupRequests.TryDequeue(out var request))
        {
            bytes += CacheRecord.OverheadBytes;
            var (id, key, claimTimestamp) = request;
            _lookupRequestCount--;
            _lookupRequestBytes -= key.Length;
            CacheRecord? record = null;
            if (Table.Find(key) is { } entry && Table.CanServe(entry, now))
            {
                // A large value is sent in chunks instead of in the response. The requesting node repeats its lookup until all chunks have
                // arrived.
                var usesChunks = entry.Value?.Length > _settings.ChunkBytes;
                if (usesChunks && (_chunkSender.Contains(recipient, entry.Version) || _chunkSender.TryAdd(recipient, entry, lookupId: id)))
                    continue;
                record = CacheRecord.FromEntry(entry, now);
            }

            // If several nodes want to compute a missing value, the node that asked first (the earliest claim timestamp) does so.
            var willComputeLocally = _lookups.HasPriority(key, claimTimestamp, recipient.Id);
            message.LookupResponses.Add(new LookupResponse(recipient.Id, id, IsBusy: willComputeLocally, record));
            bytes += record?.Bytes ?? 0;
        }

        if (recipient.PendingLookupRequests.Count > 0)
            ScheduleReply(recipient);
    }

    private void AddResendAndPageRequests(CacheMessage message)
    {
        foreach (var writer in _writers.All)
        {
            if (writer.NeedsResendRequest)
                message.Requests.Add(new CacheRequest(writer.Id, IsForPage: false, writer.KnownWatermark.Sequence));
            writer.NeedsResendRequest = false;
        }

        if (_refill.PendingRequest is { } request)
            message.Requests.Add(request);
        _refill.PendingRequest = null;
    }
}
