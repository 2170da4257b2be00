using Mosaik.Primitives;

namespace Mosaik.Caching.Protocol;

/// <content>
/// <para>Every node holds a copy of the cache. As a <i>writer</i>, it numbers its writes and sends them to the others. This part applies
/// incoming messages and detects missed writes.</para>
/// <para>A <i>watermark</i> is the sequence number and timestamp of a write. Suppose that a message from writer A carries writes 8 and 9. Its
/// <c>WatermarkBeforeWrites</c> is then 7, and A's <c>AnnouncedWatermark</c> becomes 9. If this node has processed only 5 writes (A's
/// <c>KnownWatermark</c>), it asks A to resend the rest. If A has already discarded them, this node skips them, and marks every older value
/// as possibly stale.</para>
/// </content>
internal sealed partial class CacheCore
{
    private const ulong BroadcastRecipientId = 0;

    public void Receive(PeerId node, CacheMessage message, TimeSpan now)
    {
        if (message.SenderId == WriterId || (message.RecipientId != BroadcastRecipientId && message.RecipientId != WriterId))
            return;
        var transitTime = _clock.Observe(message.Timestamp, now);

        // Learn which writes exist.
        var sender = RecordAnnouncedWrites(message.SenderId, message.WatermarkBeforeWrites);
        var isNewMember = UpdateSender(sender, node, message);
        foreach (var status in message.WriterStatuses)
            RecordThirdPartyWrites(status.Id, status.KnownWatermark, status.KnownWatermark.Timestamp, now);
        if (sender.KnownWatermark.Sequence < message.DiscardedWatermark.Sequence)
            SkipWrites(sender, message.DiscardedWatermark); // the sender can no longer resend these writes

        // Apply the writes in this message.
        var incoming = new ReceivedMessage(message, SentAt: now - transitTime, now);
        foreach (var record in message.Writes)
            Merge(record, incoming);
        if (message.Invalidations.Count > 0)
            Invalidate(message.Invalidations);
        if (message.AssembledRecord is { } assembledRecord) // a large value whose last chunk is in this message
            Merge(assembledRecord, incoming);
        AdvanceKnownWatermark(sender, message);

        foreach (var renewal in message.Renewals)
            Renew(renewal, incoming);
        HandleResponses(sender, incoming);
        HandleRequests(sender, message);
        if (isNewMember)
            _lookups.OnMembersChanged(now);
        AdvancePendingWork();
    }

    private RemoteWriter RecordAnnouncedWrites(ulong id, WriteWatermark watermark)
    {
        if (_writers.Find(id) is not { } writer)
        {
            // Writes that predate all local values cannot have changed those values, so there is no need to request a resend.
            writer = _writers.Add(id);
            if (watermark.Sequence > 0 && watermark.Timestamp < Table.EarliestTimestamp)
                SkipWrites(writer, watermark);
        }

        if (watermark.Sequence > writer.AnnouncedWatermark.Sequence)
            writer.AnnouncedWatermark = watermark;
        return writer;
    }

    /// <summary>
    /// Records writes that a message reports for a writer other than its sender. Reports about this node are ignored. Old writes of an
    /// unknown writer are also ignored, because they could bring back a writer that this node has already removed from its list.
    /// </summary>
    private void RecordThirdPartyWrites(ulong id, WriteWatermark watermark, long writtenAt, TimeSpan now)
    {
        if (id == WriterId || watermark.Sequence <= 0)
            return;
        if (_writers.Find(id) is not null || RemoteWriterSet.IsRecent(writtenAt, _clock.Read(now)))
            RecordAnnouncedWrites(id, watermark);
    }

    /// <summary>Updates the sender's state from a message.</summary>
    /// <returns>Whether the sender has just become a member, which means that messages flow in both directions.</returns>
    private bool UpdateSender(RemoteWriter sender, PeerId node, CacheMessage message)
    {
        var wasMember = sender.IsMember;

        // This is the writer's first message. If its node had another writer id before, the cache on that node has restarted.
        if (sender.Node is null)
            _writers.OnRestarted(node);

        // Let a new or reconnected sender know that its messages arrive. Only a new sender gets a unicast reply: when many nodes start
        // together, a heartbeat for each of them would have a cubic cost. A reconnected sender needs a heartbeat to learn what it has missed.
        if (sender.Node is null)
        {
            // The sender must learn which writes exist before it copies values. It would otherwise accept a removed value from a lagging node.
            sender.NeedsAllWatermarks = _writers.All.Exists(static w => w.KnownWatermark.Sequence > 0);
            ScheduleReply(sender);
        }
        else if (sender.LastReceivedTick is null)
        {
            (_isHeartbeatDue, sender.StatusDigest) = (true, null);
        }

        // After a partition that outlasted the tombstones, resent values may be rejected (see MayHaveBeenOverwritten). Check again below
        // whether this node needs a refill, which is a page-by-page copy of another node's cache.
        if (message.Timestamp - sender.LastMessageTimestamp > TombstoneRetention)
            sender.IsRefillChecked = false;
        sender.Node = node;
        sender.LastReceivedTick = _tick;
        sender.HasLeft = false;
        sender.ValidValueCount = message.ValueCount;
        sender.IsTransferring = message.IsTransferring;
        sender.StatusDigest = message.StatusDigest ?? sender.StatusDigest;
        sender.LastMessageTimestamp = Math.Max(sender.LastMessageTimestamp, message.Timestamp);
        UpdateAcknowledgements(sender, message);
        if (!sender.IsMember)
            return false;

        if (!sender.IsRefillChecked && message.ValueCount > Table.ValidValueCount) // the sender has values that this node lacks
            _refill.Schedule();
        sender.IsRefillChecked = true;
        sender.WasEverMember = true;
        return !wasMember;
    }

    /// <summary>Records what the sender has received from this node, and whether this node owes the sender a reply.</summary>
    private void UpdateAcknowledgements(RemoteWriter sender, CacheMessage message)
    {
        var localStatus = message.GetStatusOrDefault(WriterId); // the sender's view of this node

        // To stay small, a message may omit the status of all writers except its recipient. Such a broadcast says nothing about this node,
        // unless it has the same digest as this node.
        var includesLocalStatus = !message.OmitsWatermarks || message.RecipientId != BroadcastRecipientId;
        if (!includesLocalStatus && message.StatusDigest is { } digest && digest == _writers.ComputeDigest(_log.SentWatermark.Sequence, message.Timestamp))
            (includesLocalStatus, localStatus) = (true, new WriterStatus(WriterId, _log.SentWatermark, IsReceiving: true));
        if (includesLocalStatus)
            sender.IsReceivingOurMessages = localStatus.IsReceiving;

        // The sender is making progress if it acknowledges new messages. Incoming data also counts as progress, because the sender's
        // acknowledgements may be queued behind that data.
        if (localStatus.KnownWatermark.Sequence > sender.AckedWriteCount || message.AckedTimestamp > sender.AckedTimestamp || message.HasData)
            sender.LastProgressTick = _tick;
        sender.AckedWriteCount = Math.Max(sender.AckedWriteCount, localStatus.KnownWatermark.Sequence);
        sender.AckedTimestamp = Math.Max(sender.AckedTimestamp, message.AckedTimestamp);
        var hasWrites = message.WatermarkAfterWrites != message.WatermarkBeforeWrites;
        sender.NeedsAck |= hasWrites;
        if (message.IsAckRequested || message.LookupRequests.Count > 0)
            ScheduleReply(sender);
    }

    private void AdvanceKnownWatermark(RemoteWriter sender, CacheMessage message)
    {
        RecordAnnouncedWrites(sender.Id, message.WatermarkAfterWrites);
        if (sender.KnownWatermark.Sequence < message.WatermarkBeforeWrites.Sequence)
            RequestResend(sender);
        else if (sender.KnownWatermark.Sequence < message.WatermarkAfterWrites.Sequence)
            MarkKnown(sender, message.WatermarkAfterWrites);
    }

    /// <summary>Extends the sliding expiration of an entry that the sender has read.</summary>
    private void Renew(CacheRenewal renewal, ReceivedMessage incoming)
    {
        if (Table.Find(renewal.Key) is not { } entry || entry.Version != renewal.Version || entry.UsedAt >= incoming.SentAt)
            return;
        entry.UsedAt = entry.AnnouncedUsedAt = incoming.SentAt;
        _lookups.OnEntry(entry, incoming.Now); // the renewal may revive an entry that seemed expired
    }

    /// <summary>Handles the responses to this node's lookups (queries for one key after a miss) and to its refill.</summary>
    private void HandleResponses(RemoteWriter sender, ReceivedMessage incoming)
    {
        foreach (var response in incoming.Message.LookupResponses)
        {
            if (response.RecipientId != WriterId)
                continue;
            if (response.Record is { } record)
                Merge(record, incoming);
            _lookups.OnResponse(sender.Id, response.Id, response.IsBusy, incoming.Now);
        }

        if (incoming.Message.Page is not { } page || page.RecipientId != WriterId)
            return;
        if (!_refill.TryAcceptPage(sender, page, IsSenderUpToDate(incoming), _tick))
            return;
        foreach (var record in page.Records)
            Merge(record, incoming);
    }

    private void HandleRequests(RemoteWriter sender, CacheMessage message)
    {
        // Requests that exceed the queue's limits are ignored. All queued keys together may be about as large as the largest value.
        foreach (var lookup in message.LookupRequests)
        {
            if (_lookupRequestCount < CacheSettings.MaxPendingCount && _lookupRequestBytes < CacheSettings.MaxValueBytes)
            {
                sender.PendingLookupRequests.Enqueue(lookup);
                _lookupRequestCount++;
                _lookupRequestBytes += lookup.Key.Length;
            }
        }

        foreach (var request in message.Requests)
        {
            if (request.RecipientId != WriterId)
                continue;
            if (request.IsForPage)
            {
                _refillServer.OnRequest(sender, request.Number, _tick); // the sender is copying this cache page by page
            }
            else
            {
                var lastReceivedSequence = request.Number;
                _log.Rewind(lastReceivedSequence); // resends all later local writes
                _isHeartbeatDue = true;
            }
        }
    }

    /// <summary>
    /// Applies a record (a cache entry as it is sent) if it is newer than the local entry: the last write wins. A record of the same version
    /// is applied only if the local entry has no valid value.
    /// </summary>
    private void Merge(CacheRecord record, ReceivedMessage incoming)
    {
        var version = record.Version;
        var now = incoming.Now;

        // A relayed record proves that its writer had made this write by the time that the message was sent.
        if (version.WriterId != incoming.Message.SenderId)
            RecordThirdPartyWrites(version.WriterId, new WriteWatermark(version.Sequence, incoming.Message.Timestamp), version.Timestamp, now);
        var localEntry = Table.Find(record.Key);
        var isLater = localEntry is null || version.IsAfter(localEntry.Version);
        var repairsLocalEntry = !isLater && version == localEntry!.Version && !Table.CanServe(localEntry, now); // a null entry makes isLater true
        if (!isLater && !repairsLocalEntry)
            return;

        var key = localEntry?.Key ?? record.Key;
        var usedAt = incoming.SentAt - record.IdleTime;
        var entry = new CacheEntry(key, version, record.Value)
        {
            ExpiresAt = incoming.SentAt + record.Lifetime,
            SlidingExpiration = record.SlidingExpiration,
            UsedAt = usedAt,
            AnnouncedUsedAt = usedAt,
        };
        var isStorable = entry.IsLiveAt(now) && key.Length + record.Value!.Length <= _settings.MaxEntryBytes; // a live entry has a value
        if (isStorable && !MayHaveBeenOverwritten(version, incoming))
            Put(entry, localEntry, now);
        else if (isLater)
            Put(new CacheEntry(key, version, value: null), localEntry, now); // a tombstone, because any local value is outdated
    }

    /// <summary>
    /// Guards against restoring an old value. Suppose that a key was set to 1 and then to 2, and that this node has evicted the 2. If a
    /// lagging node now sends the 1, there is no version to compare it with. A value is therefore trusted only if it is newer than all writes
    /// that this node no longer stores, or if its sender is up to date, meaning that it has processed all those writes.
    /// </summary>
    private bool MayHaveBeenOverwritten(CacheVersion version, ReceivedMessage incoming) =>
        version.Timestamp <= _writers.LatestDroppedTimestamp && !IsSenderUpToDate(incoming);

    private bool IsSenderUpToDate(ReceivedMessage incoming) => _writers.IsSenderUpToDate(incoming.Message, _clock.Read(incoming.Now));

    /// <summary>A received message, with its send and arrival times on this node's clock.</summary>
    private readonly record struct ReceivedMessage(CacheMessage Message, TimeSpan SentAt, TimeSpan Now);
}
