using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Caching.Protocol;

/// <summary>
/// Keeps this node's copy of a cache up to date, although any node can write and messages can be lost, delayed, duplicated or reordered. The last
/// write to a key wins (docs/protocol/cache.md). This file handles local writes and timeouts; <c>CacheDriver</c> performs the I/O.
/// </summary>
/// <remarks>
/// <para>To make losses detectable, each node's cache (a <i>writer</i>) numbers the writes that it broadcasts. Suppose that writer A reports 7 writes
/// (its <c>AnnouncedWatermark</c>), but this node has processed only 5 (<c>KnownWatermark</c>). This node asks A to resend 6 and 7, and
/// <i>skips</i> them if they do not arrive in time. It cannot know which keys they changed, so it treats every value up to the time of write 7 as
/// possibly stale: it offers them to no other node, expires them early, and <i>refills</i> its cache by copying another node's entries.</para>
/// <para>Late messages must not restore old values either. Suppose that write 5 changed x from 1 to 2, and this node has since evicted x. If node B
/// now sends x = 1, no entry is left to show that it is outdated. <see cref="RemoteWriterSet.OnWriteDropped"/> therefore records write 5, and older
/// values are accepted only from nodes that have applied or skipped it, which no longer offer x = 1. Skips and removals by prefix leave no entry
/// either, and are recorded in the same way.</para>
/// <para>Calls wait for acknowledgements and answers only from <i>members</i>: the writers with which messages flow in both directions.</para>
/// </remarks>
internal sealed partial class CacheCore
{
    /// <summary>How long a removed key keeps an entry without a value (a tombstone) to reject older writes, in 100 ns units.</summary>
    private const long TombstoneRetention = 10 * TimeSpan.TicksPerSecond;

    private readonly CacheSettings _settings;
    private readonly CacheClock _clock;
    private readonly RemoteWriterSet _writers;
    private readonly WriteLog _log; // the local writes, kept for sending and resending
    private readonly LookupSet _lookups; // the queries to other nodes after local misses
    private readonly AckTracker _acks;
    private readonly Refill _refill;
    private readonly RefillServer _refillServer; // serves the refills of other nodes
    private readonly ChunkSender _chunkSender; // sends large values in chunks
    private long _tick; // counts OnTick calls. The protocol's Tick and Ticks members use this unit; timestamps use TimeSpan's 100 ns ticks.

    /// <summary>Creates an empty cache. Pass a new random writer id. The offset is wall time minus monotonic time, in 100 ns units.</summary>
    public CacheCore(ulong writerId, CacheSettings settings, long wallClockOffset)
    {
        WriterId = writerId;
        _settings = settings;
        _clock = new CacheClock(wallClockOffset);
        _writers = new RemoteWriterSet(writerId);
        Table = new CacheTable(settings.MaxBytes, _writers.OnWriteDropped);
        _log = new WriteLog(settings.MaxLoggedWrites);
        _lookups = new LookupSet(writerId, settings, _writers, _clock);
        _acks = new AckTracker(settings, _writers);
        _refill = new Refill(settings, _writers, Table);
        _chunkSender = new ChunkSender(settings, Table, _writers);
        _refillServer = new RefillServer(settings, Table, _chunkSender);
    }

    public ulong WriterId { get; }

    public CacheTable Table { get; }

    /// <inheritdoc cref="ChunkSender.OldestWriteSequence"/>
    public long OldestTransferringWrite => _chunkSender.OldestWriteSequence;

    /// <summary>Lookups that have a result. <c>CacheDriver</c>, which performs the I/O, drains this queue.</summary>
    public Queue<Lookup> CompletedLookups => _lookups.CompletedLookups;

    /// <inheritdoc cref="AckTracker.AckedWriteCount"/>
    public long AckedWriteCount => _acks.AckedWriteCount;

    /// <summary>Whether the peers discovered at startup have connected or timed out. Until then, asynchronous calls wait.</summary>
    public bool AreKnownPeersConnected => _lookups.AreKnownPeersConnected;

    /// <summary>Whether peer discovery has also finished or timed out, so that no further members are expected.</summary>
    public bool HasFoundAllMembers { get; private set; }

    /// <summary>Whether this node has found all members and copied their entries, or has timed out. Once true, it stays true.</summary>
    public bool IsWarm { get; private set; }

    public bool IsRefilling => !_refill.IsIdle;

    public IEnumerable<PeerId> Members => _writers.All.Where(static w => w.IsMember).Select(static w => w.Node.GetValueOrDefault());

    /// <summary>The members that seem unresponsive. The driver calls <see cref="OnTransferring"/> for those that are merely busy.</summary>
    public IEnumerable<PeerId> QuietMembers => _writers.All.Where(w => w.IsMember && IsQuiet(w)).Select(static w => w.Node.GetValueOrDefault());

    private bool HasPendingCalls => _acks.IsAwaitingAcks || _lookups.HasPending || !_chunkSender.IsIdle;

    private bool IsQuiet(RemoteWriter member)
    {
        // A member whose writes are missing is not idle, and its transfer must be detected before this node skips those writes.
        var intervalTicks = member.HasMissingWrites ? CacheSettings.HeartbeatIntervalTicks : _idleHeartbeatIntervalTicks;
        return _tick - member.LastReceivedTick > intervalTicks || (HasPendingCalls && _tick > member.LastProgressTick);
    }

    /// <summary>Resets a node's timeouts during a bulk transfer to or from that node, because the transfer delays its messages.</summary>
    public void OnTransferring(PeerId node)
    {
        foreach (var writer in _writers.All)
        {
            if (!writer.IsMember || writer.Node != node)
                continue;
            writer.LastReceivedTick = _tick;
            writer.LastProgressTick = _tick;
            writer.StalledTicks = 0;
        }
    }

    /// <summary>Sets the value of a key, or removes the key if the value is null.</summary>
    /// <returns>The sequence number of the write.</returns>
    /// <remarks>
    /// If <paramref name="isAwaited"/> is true, the caller waits until <see cref="AckedWriteCount"/> reaches the returned sequence number.
    /// </remarks>
    public long Write(byte[] key, byte[]? value, Expiry expiry, TimeSpan now, bool isAwaited = false) =>
        Write(key, value, expiry, _clock.IssueTimestamp(now), now, isAwaited);

    /// <summary>
    /// Removes all values whose keys match a <see cref="KeyMatch.Prefix">prefix</see>, including values that only other nodes have.
    /// </summary>
    /// <returns>The sequence number of the write. The caller waits until <see cref="AckedWriteCount"/> reaches it.</returns>
    public long RemoveByPrefix(byte[] prefix, TimeSpan now)
    {
        var version = new CacheVersion(_clock.IssueTimestamp(now), WriterId, _log.WrittenWatermark.Sequence + 1);
        _log.Append(prefix, version, version.Timestamp, KeyMatch.Prefix, isAwaited: true);
        Invalidate([new CacheInvalidation(KeyMatch.Prefix, prefix, version)]);
        TrackAcksOfLastWrite();
        return version.Sequence;
    }

    /// <summary>Returns a node that has not acknowledged a completed write but may still be running, or null if there is no such node.</summary>
    public PeerId? FindPeerWithoutAck(long sequenceNumber) => _acks.FindWriterWithoutAck(sequenceNumber)?.Node;

    /// <summary>
    /// Asks the members for a key after a local miss. With <paramref name="hasFactory"/>, also asks to compute the value if no member has it.
    /// </summary>
    public Lookup StartLookup(byte[] key, bool hasFactory, TimeSpan now) => _lookups.Start(key, hasFactory, _tick, now);

    /// <summary>Stores the result of a value factory, unless the key was written in the meantime.</summary>
    public void OnComputed(Lookup lookup, byte[] value, Expiry expiry, TimeSpan now)
    {
        _lookups.Remove(lookup);

        // The value is backdated to the start of the factory, so that any write made during the computation wins.
        if (lookup.State == LookupState.Computing)
            Write(lookup.Key, value, expiry, lookup.FactoryStartTimestamp, now, isAwaited: false);
    }

    /// <summary>Drops a lookup that has no more waiters, or whose value factory has failed.</summary>
    public void AbandonLookup(Lookup lookup) => _lookups.Remove(lookup);

    /// <summary>Records that all peers discovered so far have connected, so that calls no longer wait for peers to connect.</summary>
    public void OnKnownPeersConnected(bool hasFoundAllMembers, TimeSpan now)
    {
        HasFoundAllMembers |= hasFoundAllMembers;
        if (!AreKnownPeersConnected)
        {
            _lookups.AreKnownPeersConnected = true;
            _lookups.OnMembersChanged(now);
        }

        AdvancePendingWork();
    }

    /// <summary>
    /// Stops waiting for the nodes that match <paramref name="isGone"/>, until their next message. <paramref name="hasLeft"/> is true if
    /// they have closed their caches, and false if they are only unreachable.
    /// </summary>
    public void Disconnect(Func<PeerId, bool> isGone, bool hasLeft, TimeSpan now)
    {
        if (!_writers.Disconnect(isGone, hasLeft))
            return;
        _lookups.OnMembersChanged(now);
        AdvancePendingWork();
    }

    /// <summary>Handles timeouts, expiration and heartbeats. Call it once per <see cref="CacheSettings.TickInterval"/>.</summary>
    /// <returns>The number of values that were scheduled for invalidation because of missed writes.</returns>
    public int OnTick(TimeSpan now)
    {
        var currentTimestamp = _clock.Read(now);
        _tick++;

        // Limit the waits at startup: for the discovered peers to connect, and for more peers to be discovered.
        var hasDiscoveryTimedOut = _tick == CacheSettings.DiscoveryTimeoutTicks;
        if (_tick == _settings.ResponseTimeoutTicks || hasDiscoveryTimedOut)
            OnKnownPeersConnected(hasFoundAllMembers: hasDiscoveryTimedOut, now);
        foreach (var writer in _writers.All)
            CheckWriter(writer, currentTimestamp);
        _writers.Prune(currentTimestamp);

        // Expire the possibly stale values gradually, and replace them with copies from other nodes.
        var invalidatedCount = Table.ScheduleStaleExpiration(now, _settings.InvalidationSpread);
        if (invalidatedCount > 0)
            _refill.Schedule();
        Table.Sweep(now, currentTimestamp - TombstoneRetention);

        if (AreKnownPeersConnected)
            _acks.OnTick(_tick);
        _log.Trim();
        _chunkSender.OnTick(_tick);
        _lookups.OnTick(_tick, now);
        _refillServer.OnTick(_tick);
        _shouldRequestAcks = _acks.IsAwaitingAcks || !_chunkSender.IsIdle;
        _idleHeartbeatIntervalTicks = _settings.GetIdleHeartbeatIntervalTicks(_writers.All.Count(static w => w.IsMember));
        _isHeartbeatDue |= !HasFoundAllMembers || _shouldRequestAcks || HasHeartbeatIntervalElapsed(currentTimestamp);
        AdvancePendingWork();
        return invalidatedCount;
    }

    private long Write(byte[] key, byte[]? value, Expiry expiry, long timestamp, TimeSpan now, bool isAwaited)
    {
        var current = Table.Find(key);
        var version = new CacheVersion(timestamp, WriterId, _log.WrittenWatermark.Sequence + 1);
        Invariant.Holds(current is null || version.IsAfter(current.Version), "a local write has a later version than the stored entry");
        key = current?.Key ?? key; // share the stored array instead of retaining a second copy
        _log.Append(key, version, _clock.Read(now), KeyMatch.Exact, isAwaited);
        var entry = new CacheEntry(key, version, value)
        {
            ExpiresAt = now + expiry.Lifetime,
            SlidingExpiration = expiry.SlidingExpiration,
            UsedAt = now,
            AnnouncedUsedAt = now, // the last use that other nodes know of, for sliding expiration
        };
        Put(entry, current, now);
        if (isAwaited)
            TrackAcksOfLastWrite();
        return version.Sequence;
    }

    private void TrackAcksOfLastWrite()
    {
        _acks.TrackWrite(_log.WrittenWatermark.Sequence);
        AdvanceAcks();
    }

    private void AdvanceAcks()
    {
        if (!AreKnownPeersConnected)
            return;
        _acks.UpdateAckedWriteCount();
        _log.StopAwaitingUpTo(_acks.AckedWriteCount);
    }

    /// <summary>
    /// Removes the values that match the invalidations, without leaving tombstones. To keep those values from being restored, older values
    /// are then accepted only from nodes that have also processed the invalidations.
    /// </summary>
    private void Invalidate(List<CacheInvalidation> invalidations)
    {
        Table.DropWithoutTombstones(CacheInvalidation.CreateMatcher(invalidations));
        foreach (var invalidation in invalidations)
            _writers.OnWriteDropped(invalidation.Version);

        // A running value factory may have read its data before the invalidation. Do not cache its result, whatever its key.
        _lookups.OnMissedWrites(invalidations.Max(static i => i.Version.Timestamp));
    }

    private void Put(CacheEntry entry, CacheEntry? replacedEntry, TimeSpan now)
    {
        Table.Put(entry, replacedEntry, now);
        _lookups.OnEntry(entry, now);
    }

    /// <summary>Times out a silent writer and requests its missing writes. Skips the missing writes if they do not arrive in time.</summary>
    private void CheckWriter(RemoteWriter writer, long currentTimestamp)
    {
        // A longer heartbeat interval must not shorten the time that a heartbeat may be late, which is also the time to detect a transfer.
        var addedIntervalTicks = _idleHeartbeatIntervalTicks - CacheSettings.HeartbeatIntervalTicks;
        if (_tick - writer.LastReceivedTick > _settings.SilenceTimeoutTicks + addedIntervalTicks)
            writer.LastReceivedTick = null; // marks the writer as disconnected

        // The writer has not confirmed that it receives this node's messages. Send a heartbeat on every tick until it does.
        var isConnectedOneWay = writer is { LastReceivedTick: not null, IsReceivingOurMessages: false };
        _isHeartbeatDue |= isConnectedOneWay;
        writer.WasResendRequestedThisTick = false;

        // Acknowledge the writes received so far, even unasked. A writer that awaits write 900 while this node has only reached 300 then sees
        // progress, and does not time out this node.
        if (writer.NeedsAck)
            ScheduleReply(writer);
        if (writer.HasMissingWrites)
            RetryOrSkipMissingWrites(writer, isConnectedOneWay, currentTimestamp);
    }

    private void RetryOrSkipMissingWrites(RemoteWriter writer, bool isConnectedOneWay, long currentTimestamp)
    {
        // Node is null for a writer that is known only from other nodes' reports. Its silence does not indicate a partition.
        var isLongPartition = writer.Node is not null && currentTimestamp - writer.LastMessageTimestamp > TombstoneRetention;

        // After a partition, this node can learn of missing writes before its resend requests can reach the writer. A skip would needlessly
        // invalidate all older values, so the first ReconnectTimeoutTicks of a reconnect do not count toward the timeout (StalledTicks).
        var isReconnecting = isConnectedOneWay || isLongPartition;
        if (isReconnecting && writer.ReconnectingTicks < CacheSettings.ReconnectTimeoutTicks)
            writer.ReconnectingTicks++;
        else
            writer.StalledTicks++;
        if (writer.StalledTicks > _settings.SilenceTimeoutTicks)
            SkipWrites(writer, writer.AnnouncedWatermark);
        else if ((writer.StalledTicks + writer.ReconnectingTicks) % 2 == 0) // retry on every second tick
            RequestResend(writer);
    }

    /// <summary>
    /// Stops waiting for missing writes. Their keys are unknown, so all values up to their latest timestamp are marked as possibly stale.
    /// </summary>
    private void SkipWrites(RemoteWriter writer, WriteWatermark watermark)
    {
        MarkKnown(writer, watermark);
        _writers.OnWriteDropped(new CacheVersion(watermark.Timestamp, writer.Id, watermark.Sequence));
        Table.MarkStaleUpTo(watermark.Timestamp);
        _lookups.OnMissedWrites(watermark.Timestamp);
    }

    private static void MarkKnown(RemoteWriter writer, WriteWatermark watermark)
    {
        writer.KnownWatermark = watermark;
        writer.StalledTicks = writer.ReconnectingTicks = 0;
        writer.NeedsResendRequest = false;
    }

    private void RequestResend(RemoteWriter writer)
    {
        if (writer.WasResendRequestedThisTick)
            return;
        writer.WasResendRequestedThisTick = true;
        writer.NeedsResendRequest = true;
        _isHeartbeatDue = true; // the heartbeat carries the request
    }

    private void AdvancePendingWork()
    {
        _chunkSender.AdvanceWindow();
        if (!AreKnownPeersConnected)
            return;
        AdvanceAcks();
        _refill.StartIfNeeded(_tick);
        IsWarm |= (HasFoundAllMembers && _refill.IsIdle) || _tick >= CacheSettings.WarmupTimeoutTicks;
    }
}
