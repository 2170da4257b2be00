using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Collections.Protocol.Caching;

/// <summary>The cache protocol on one node (docs/protocol/cache.md). It tolerates lost, delayed, duplicated and reordered messages.</summary>
/// <remarks>
/// Invariant: a value that is not marked as possibly stale is at least as new as every write of its key that the node reports as known. A
/// receiver can therefore decide from the sender's known writes whether to trust the sender's values.
/// </remarks>
internal sealed partial class CacheCore
{
    /// <summary>How long a tombstone is kept unless it is evicted. By then the other nodes have usually received its write.</summary>
    private const long TraceKeptFor = 10 * TimeSpan.TicksPerSecond;

    private readonly ulong _id;
    private readonly CacheSettings _settings;
    private readonly CacheClock _clock;
    private readonly WriterSet _writers;
    private readonly WriteLog _log;
    private readonly LookupSet _lookups;
    private readonly Receipts _receipts;
    private readonly Refill _refill;
    private readonly Copies _copies;
    private readonly Transfers _transfers;
    private long _beat;

    /// <summary>Creates an empty cache.</summary>
    /// <param name="id">A new random writer id.</param>
    /// <param name="settings">The limits and timeouts.</param>
    /// <param name="epoch">The wall-clock ticks at monotonic time zero.</param>
    public CacheCore(ulong id, CacheSettings settings, long epoch)
    {
        (_id, _settings, _clock, _writers) = (id, settings, new CacheClock(epoch), new WriterSet(id));
        Table = new CacheTable(settings.MaxBytes, _writers.OnDropped);
        _log = new WriteLog(settings.LoggedWrites);
        _lookups = new LookupSet(id, settings, _writers, _clock);
        _receipts = new Receipts(settings, _writers);
        _refill = new Refill(settings, _writers, Table);
        _transfers = new Transfers(settings, Table, _writers);
        _copies = new Copies(settings, Table, _transfers);
    }

    /// <summary>This node's id as a writer.</summary>
    public ulong Id => _id;

    public CacheTable Table { get; }

    /// <inheritdoc cref="Transfers.OldestWrite"/>
    public long OldestTransfer => _transfers.OldestWrite;

    /// <summary>Lookups that have a result. The driver drains this queue.</summary>
    public Queue<Lookup> Decided => _lookups.Decided;

    /// <inheritdoc cref="Receipts.Delivered"/>
    public long Delivered => _receipts.Delivered;

    /// <inheritdoc cref="LookupSet.IsSettled"/>
    public bool IsSettled => _lookups.IsSettled;

    /// <summary>Whether no further members are expected to appear.</summary>
    public bool HasMetAll { get; private set; }

    /// <summary>Whether this node has found all members and copied their entries, or has timed out. Once true, it stays true.</summary>
    public bool IsWarm { get; private set; }

    public bool IsRefilling => !_refill.IsIdle;

    /// <summary>The nodes that exchange messages with this node in both directions.</summary>
    public IEnumerable<PeerId> Members => _writers.All.Where(static w => w.IsMember).Select(static w => w.Node.GetValueOrDefault());

    /// <summary>The members that are silent for longer than a heartbeat allows, or that make no progress while a call waits.</summary>
    public IEnumerable<PeerId> QuietMembers => _writers.All
        .Where(w => w.IsMember && (_beat - w.HeardAt > CacheSettings.HeartbeatBeats || (IsWaiting && _beat > w.ProgressAt)))
        .Select(static w => w.Node.GetValueOrDefault());

    private bool IsWaiting => _receipts.AreAwaited || _lookups.IsAsking || !_transfers.IsIdle;

    /// <summary>Reports a bulk transfer to or from a node, whose messages are therefore delayed and not lost.</summary>
    public void OnTransferring(PeerId node)
    {
        foreach (var writer in _writers.All)
        {
            if (writer.IsMember && writer.Node == node)
                (writer.HeardAt, writer.ProgressAt, writer.StalledFor) = (_beat, _beat, 0);
        }
    }

    /// <summary>Sets the value of a key, or removes the key if the value is null.</summary>
    /// <returns>The number of the write.</returns>
    /// <remarks>If <paramref name="isAwaited"/> is true, the caller waits until <see cref="Delivered"/> reaches that number.</remarks>
    public long Write(byte[] key, byte[]? value, Expiry expiry, TimeSpan now, bool isAwaited = false) =>
        Write(key, value, expiry, _clock.Next(now), now, isAwaited);

    /// <summary>Removes all values whose keys match a <see cref="KeyMatch.Prefix">prefix</see>, also those that only other nodes have.</summary>
    /// <returns>The number of the write, for which the caller waits.</returns>
    public long RemoveByPrefix(byte[] prefix, TimeSpan now)
    {
        var version = new CacheVersion(_clock.Next(now), _id, _log.Written.Number + 1);
        _log.Append(prefix, version, version.Stamp, KeyMatch.Prefix, isAwaited: true);
        Invalidate([new CacheInvalidation(KeyMatch.Prefix, prefix, version)]);
        AwaitReceipts();
        return version.Number;
    }

    /// <summary>Returns a node that may be running and has not acknowledged a delivered write, or null if all have.</summary>
    public PeerId? FindUnconfirmed(long number) => _receipts.FindUnconfirmed(number)?.Node;

    /// <summary>Starts a lookup on the other nodes after a local miss.</summary>
    /// <param name="key">The key.</param>
    /// <param name="makes">Whether this node runs a value factory if no node has the value.</param>
    /// <param name="now">The time.</param>
    public Lookup Ask(byte[] key, bool makes, TimeSpan now) => _lookups.Begin(key, makes, _beat, now);

    /// <summary>Stores the result of a value factory, unless the key was written in the meantime.</summary>
    public void OnMade(Lookup lookup, byte[] value, Expiry expiry, TimeSpan now)
    {
        _lookups.End(lookup);
        if (lookup.State == LookupState.Making)
            Write(lookup.Key, value, expiry, lookup.MakingSince, now, isAwaited: false);
    }

    /// <summary>Drops a lookup that has no more waiters, or whose value factory has failed.</summary>
    public void Abandon(Lookup lookup) => _lookups.End(lookup);

    /// <summary>Records that all known peers are members, so that calls stop waiting for more.</summary>
    /// <param name="hasMetAll">Whether no unknown peers are expected either.</param>
    /// <param name="now">The time.</param>
    public void Settle(bool hasMetAll, TimeSpan now)
    {
        HasMetAll |= hasMetAll;
        if (!IsSettled)
        {
            _lookups.IsSettled = true;
            _lookups.Review(now);
        }

        Advance();
    }

    /// <summary>Stops waiting for nodes that have left or disconnected, until their next message.</summary>
    public void Part(Func<PeerId, bool> isGone, bool hasLeft, TimeSpan now)
    {
        if (!_writers.Part(isGone, hasLeft))
            return;
        _lookups.Review(now);
        Advance();
    }

    /// <summary>The timer tick. Call it once per <see cref="CacheSettings.Beat"/>.</summary>
    /// <returns>The number of values that were scheduled for invalidation because of missed writes.</returns>
    public int OnBeat(TimeSpan now)
    {
        var clock = _clock.Read(now);
        if (++_beat == _settings.AnswerBeats || _beat == CacheSettings.MeetingBeats)
            Settle(hasMetAll: _beat == CacheSettings.MeetingBeats, now);
        foreach (var writer in _writers.All)
            Watch(writer, clock);
        _writers.Prune(clock);
        var forgotten = Table.Forget(now, _settings.ForgetWithin);
        if (forgotten > 0)
            _refill.Want();
        Table.Sweep(now, clock - TraceKeptFor);
        if (IsSettled)
            _receipts.OnBeat(_beat);
        _log.Trim();
        _transfers.OnBeat(_beat);
        _lookups.OnBeat(_beat, now);
        _copies.OnBeat(_beat);
        _asksForReceipts = _receipts.AreAwaited || !_transfers.IsIdle;
        _isDue |= !HasMetAll || _asksForReceipts || _beat - _sentAt >= CacheSettings.HeartbeatBeats;
        Advance();
        return forgotten;
    }

    private long Write(byte[] key, byte[]? value, Expiry expiry, long stamp, TimeSpan now, bool isAwaited)
    {
        var current = Table.Find(key);
        var version = new CacheVersion(stamp, _id, _log.Written.Number + 1);
        Invariant.Holds(current is null || version.IsAfter(current.Version), "a local write has a later version than "
            + "the stored entry");
        key = current?.Key ?? key;
        _log.Append(key, version, _clock.Read(now), KeyMatch.Exact, isAwaited);
        Put(new CacheEntry(key, version, value) { EndsAt = now + expiry.Lifetime, Sliding = expiry.Sliding, UsedAt = now, ToldUsedAt = now }, current, now);
        if (isAwaited)
            AwaitReceipts();
        return version.Number;
    }

    private void AwaitReceipts()
    {
        _receipts.Await(_log.Written.Number);
        AdvanceReceipts();
    }

    private void AdvanceReceipts()
    {
        if (!IsSettled)
            return;
        _receipts.Advance();
        _log.Release(_receipts.Delivered);
    }

    /// <summary>An invalidation leaves no tombstones, so older values are accepted afterwards only from nodes that know it.</summary>
    private void Invalidate(List<CacheInvalidation> invalidations)
    {
        Table.DropAll(CacheInvalidation.MatcherOf(invalidations));
        foreach (var invalidation in invalidations)
            _writers.OnDropped(invalidation.Version);
        _lookups.OnMissed(invalidations.Max(static i => i.Version.Stamp));
    }

    private void Put(CacheEntry entry, CacheEntry? replaced, TimeSpan now)
    {
        Table.Put(entry, replaced, now);
        _lookups.OnEntry(entry, now);
    }

    /// <summary>Detects that a writer is silent, requests its missing writes, and eventually gives up on them.</summary>
    private void Watch(Writer writer, long clock)
    {
        if (_beat - writer.HeardAt > _settings.SilenceBeats)
            writer.HeardAt = null;
        _isDue |= writer is { HeardAt: not null, HearsUs: false };
        writer.WasAsked = false;

        // The writer may be waiting for a later write that is still queued, and has to see that this node makes progress.
        if (writer.HasUnacknowledged)
            Address(writer);
        if (writer.Announced.Number <= writer.Known.Number)
            return;

        // After a long partition, each direction of each link returns separately, and the writer resends only once requests reach it.
        // Giving up early would make both sides invalidate all their older entries.
        var isReconnecting = writer is { HeardAt: not null, HearsUs: false } || (writer.Node is not null && clock - writer.Clock > TraceKeptFor);
        if (isReconnecting && writer.ReconnectingFor < CacheSettings.ReconnectBeats)
            writer.ReconnectingFor++;
        else
            writer.StalledFor++;
        if (writer.StalledFor > _settings.SilenceBeats)
            Skip(writer, writer.Announced);
        else if ((writer.StalledFor + writer.ReconnectingFor) % 2 == 0)
            AskForWrites(writer);
    }

    /// <summary>Gives up on missing writes. Every value that is not newer than they are may be stale.</summary>
    private void Skip(Writer writer, WriteMark writes)
    {
        Know(writer, writes);
        _writers.OnDropped(new CacheVersion(writes.Stamp, writer.Id, writes.Number));
        Table.Doubt(writes.Stamp);
        _lookups.OnMissed(writes.Stamp);
    }

    private static void Know(Writer writer, WriteMark writes)
    {
        writer.Known = writes;
        writer.StalledFor = writer.ReconnectingFor = 0;
        writer.OwesWrites = false;
    }

    private void AskForWrites(Writer writer)
    {
        if (!writer.WasAsked)
            writer.WasAsked = writer.OwesWrites = _isDue = true;
    }

    private void Advance()
    {
        _transfers.Advance();
        if (!IsSettled)
            return;
        AdvanceReceipts();
        _refill.Advance(_beat);
        IsWarm |= (HasMetAll && _refill.IsIdle) || _beat >= CacheSettings.WarmingBeats;
    }
}
