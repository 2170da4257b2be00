using Mosaik.Primitives;

namespace Mosaik.Caching.Protocol;

/// <content>
/// Handles incoming messages. A writer is one instance of the cache on a node, and numbers its writes sequentially. A write is announced
/// once this node learns that it exists, and known once this node has applied or skipped it.
/// </content>
internal sealed partial class CacheCore
{
    public void Receive(PeerId node, CacheMessage message, TimeSpan now)
    {
        if (message.From == _id || (message.To != 0 && message.To != _id))
            return;
        var sentAt = now - _clock.Observe(message.Clock, now);
        var sender = RecordAnnounced(message.From, message.Before);
        var isNewMember = UpdateSender(sender, node, message);
        foreach (var status in message.Writers)
            RecordAnnouncedIndirectly(status.Id, status.Known, status.Known.Timestamp, now);
        if (sender.Known.Number < message.Lost.Number)
            SkipWrites(sender, message.Lost);

        var arrival = new Arrival(message, sentAt, now);
        foreach (var record in message.Writes)
            Merge(record, arrival);
        if (message.Invalidations.Count > 0)
            Invalidate(message.Invalidations);
        if (message.Assembled is { } assembled)
            Merge(assembled, arrival);
        AdvanceKnown(sender, message);
        foreach (var renewal in message.Renewals)
            Renew(renewal, arrival);
        HandleResponses(sender, arrival);
        HandleRequests(sender, message);
        if (isNewMember)
            _lookups.OnMembersChanged(now);
        Advance();
    }

    private Writer RecordAnnounced(ulong id, WriteWatermark writes)
    {
        if (_writers.Find(id) is not { } writer)
        {
            // Writes that predate all local values cannot have changed those values, so there is no need to request a resend.
            writer = _writers.Add(id);
            if (writes.Number > 0 && writes.Timestamp < Table.EarliestTimestamp)
                SkipWrites(writer, writes);
        }

        if (writes.Number > writer.Announced.Number)
            writer.Announced = writes;
        return writer;
    }

    /// <summary>
    /// Records writes that a message reports for a writer other than its sender. Reports about this node are ignored. Old writes of an
    /// unknown writer are also ignored, because that writer may already have been pruned.
    /// </summary>
    private void RecordAnnouncedIndirectly(ulong id, WriteWatermark writes, long writtenAt, TimeSpan now)
    {
        if (id != _id && writes.Number > 0 && (_writers.Find(id) is not null || WriterSet.IsRecent(writtenAt, _clock.Read(now))))
            RecordAnnounced(id, writes);
    }

    /// <summary>Updates the sender's state from a message.</summary>
    /// <returns>Whether the sender has just become a member.</returns>
    private bool UpdateSender(Writer sender, PeerId node, CacheMessage message)
    {
        var wasMember = sender.IsMember;
        if (sender.Node is null)
            _writers.Disconnect(other => other == node, hasLeft: true); // a new writer id on a known node means a restart
        var localStatus = message.StatusOf(_id);
        _isHeartbeatDue |= sender.LastReceivedAt is null;

        // After a long partition, this node may reject the sender's resent values, because they predate tombstones that have expired
        // locally. Check again whether a full copy (refill) is needed.
        if (message.Clock - sender.Clock > TombstoneRetention)
            sender.IsRefillChecked = false;
        (sender.Node, sender.LastReceivedAt, sender.HasLeft, sender.ValueCount) = (node, _tick, false, message.ValueCount);
        (sender.IsExtended, sender.IsTransferring, sender.Clock) = (message.IsExtended, message.IsTransferring, Math.Max(sender.Clock, message.Clock));
        if (!message.OmitsWatermarks || message.To != 0)
            sender.ReceivesFromUs = localStatus.IsReceiving;

        // The sender is making progress if it acknowledges new messages. Incoming data also counts as progress, because the sender's
        // acknowledgements may be queued behind that data.
        if (localStatus.Known.Number > sender.Confirmed || message.Echo > sender.Echo || message.HasData)
            sender.ProgressAt = _tick;
        (sender.Confirmed, sender.Echo) = (Math.Max(sender.Confirmed, localStatus.Known.Number), Math.Max(sender.Echo, message.Echo));
        sender.HasUnacknowledged |= message.After != message.Before;
        if (message.WantsAck || message.LookupRequests.Count > 0)
            ScheduleReply(sender);
        if (sender.IsMember && !sender.IsRefillChecked && message.ValueCount > Table.ValidValues)
            _refill.Schedule();
        sender.IsRefillChecked |= sender.IsMember;
        sender.WasMember |= sender.IsMember;
        return sender.IsMember && !wasMember;
    }

    private void AdvanceKnown(Writer sender, CacheMessage message)
    {
        RecordAnnounced(sender.Id, message.After);
        if (sender.Known.Number < message.Before.Number)
            RequestResend(sender);
        else if (sender.Known.Number < message.After.Number)
            MarkKnown(sender, message.After);
    }

    private void Renew(CacheRenewal renewal, Arrival arrival)
    {
        if (Table.Find(renewal.Key) is not { } entry || entry.Version != renewal.Version || entry.UsedAt >= arrival.SentAt)
            return;
        entry.UsedAt = entry.AnnouncedUsedAt = arrival.SentAt;
        _lookups.OnEntry(entry, arrival.Now); // the renewal may revive an entry that seemed expired
    }

    private void HandleResponses(Writer sender, Arrival arrival)
    {
        foreach (var response in arrival.Message.LookupResponses)
        {
            if (response.To != _id)
                continue;
            if (response.Record is { } record)
                Merge(record, arrival);
            _lookups.OnResponse(sender.Id, response.Id, response.IsBusy, arrival.Now);
        }

        if (arrival.Message.Page is not { } page || page.To != _id || !_refill.OnPage(sender, page, IsSenderUpToDate(arrival), _tick))
            return;
        foreach (var record in page.Records)
            Merge(record, arrival);
    }

    private void HandleRequests(Writer sender, CacheMessage message)
    {
        foreach (var lookup in message.LookupRequests)
        {
            if (_lookupRequestCount < CacheSettings.MaxPending && _lookupRequestBytes < CacheSettings.MaxValueBytes)
            {
                sender.LookupRequests.Enqueue(lookup);
                _lookupRequestCount++;
                _lookupRequestBytes += lookup.Key.Length;
            }
        }

        foreach (var request in message.Requests)
        {
            if (request.To != _id)
                continue;
            if (request.IsForPage)
            {
                _refillServer.OnRequest(sender, request.Number, _tick);
                continue;
            }

            _log.Rewind(request.Number);
            _isHeartbeatDue = true;
        }
    }

    /// <summary>
    /// Applies a received record if it is newer than the local entry (last write wins). If the versions are equal, the record is applied
    /// only if the local entry has no valid value.
    /// </summary>
    private void Merge(CacheRecord record, Arrival arrival)
    {
        var (version, now) = (record.Version, arrival.Now);
        if (version.Writer != arrival.Message.From)
            RecordAnnouncedIndirectly(version.Writer, new WriteWatermark(version.Number, arrival.Message.Clock), version.Timestamp, now);
        var current = Table.Find(record.Key);
        var isLater = current is null || version.IsAfter(current.Version);
        if (!isLater && (version != current!.Version || Table.CanServe(current, now))) // if current were null, isLater would be true
            return;

        var key = current?.Key ?? record.Key;
        var usedAt = arrival.SentAt - record.Idle;
        var entry = new CacheEntry(key, version, record.Value)
        {
            ExpiresAt = arrival.SentAt + record.Lifetime,
            Sliding = record.Sliding,
            UsedAt = usedAt,
            AnnouncedUsedAt = usedAt,
        };
        if (entry.IsLiveAt(now) && key.Length + record.Value!.Length <= _settings.MaxEntryBytes // a live entry has a value
            && (version.Timestamp > _writers.LatestDroppedTimestamp || IsSenderUpToDate(arrival)))
        {
            Put(entry, current, now);
        }
        else if (isLater)
        {
            Put(new CacheEntry(key, version, null), current, now);
        }
    }

    private bool IsSenderUpToDate(Arrival arrival) => _writers.IsSenderUpToDate(arrival.Message, _clock.Read(arrival.Now));

    /// <summary>A received message, with its send and arrival times on this node's clock.</summary>
    private readonly record struct Arrival(CacheMessage Message, TimeSpan SentAt, TimeSpan Now);
}
