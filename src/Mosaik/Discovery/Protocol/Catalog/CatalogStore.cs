using System.Collections.Immutable;
using System.Diagnostics;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>
/// The mutable store behind the catalog, this node's list of known peers. Each peer gossips a signed entry (its addresses, streams and groups),
/// refreshes the entry as a keep-alive, and sends a departure message when it leaves. The store has one slot per peer, which holds either
/// that signed entry or an unsigned entry that the local application inserted.
/// </summary>
/// <remarks>
/// <para>The class reads no clock and never blocks. Every operation appends to <see cref="Changes"/>, and <see cref="Publish"/> creates an
/// immutable snapshot in constant time. Signatures have already been verified.</para>
/// <para>An entry is fresh until it expires. An expired entry is purged before any other operation on its peer, so each peer's changes
/// follow the order added, updated, removed. A tombstone keeps delayed copies of a removed entry from being added again.</para>
/// <para>Times are Unix milliseconds. This includes <c>Version.Update</c>, the timestamp that a peer puts on its own entry.</para>
/// </remarks>
internal sealed class CatalogStore
{
    /// <summary>The maximum number of signed entries. The same limit applies separately to unsigned entries.</summary>
    public const int MaxEntries = 10_000;

    /// <summary>An entry received within this time is never evicted for a new peer.</summary>
    private const long MinEvictionAgeMs = 60_000;

    private readonly DiscoveryOptions _options;
    private readonly PeerExpiryPolicy _expiryPolicy;
    private readonly ImmutableSortedDictionary<PeerId, SignedPeerEntry>.Builder _signedEntries;
    private readonly ImmutableSortedDictionary<PeerId, UnsignedPeer>.Builder _unsignedEntries;
    private readonly ImmutableSortedDictionary<PeerId, long>.Builder _expiryOverrides; // expiries other than last update + PurgeAfter
    private readonly ImmutableSortedDictionary<PeerId, long>.Builder _clockLags;
    private readonly TombstoneTable _tombstones = new();
    private readonly ImmutableSortedDictionary<PeerId, RttEstimate>.Builder _rtts;
    private readonly CatalogIndex<StreamId> _producersByStream = new();
    private readonly CatalogIndex<GroupId> _membersByGroup = new();
    private readonly CatalogIndex<UniqueId> _handlersByFunction = new();
    private readonly ExpiryHeap _expiries = new();
    private readonly ReceiveOrderList _signedByReceiveTime = new();
    private readonly ReceiveOrderList _unsignedByReceiveTime = new();
    private readonly HashSet<CatalogSlot> _slots = new(new CatalogSlot.IdComparer()); // includes removed peers that are still in the expiry heap
    private readonly HashSet<CatalogSlot>.AlternateLookup<PeerId> _slotById;
    private readonly HashSet<PeerId> _slowPeers = []; // peers whose round-trip time exceeds MaxRtt
    private readonly int _maxEntries;
    private bool _isDirty;

    public CatalogStore(NetworkId network, PeerId localId, DiscoveryOptions options, int maxEntries = MaxEntries)
    {
        _options = options;
        _expiryPolicy = new PeerExpiryPolicy(options);
        _maxEntries = maxEntries;
        _slotById = _slots.GetAlternateLookup<PeerId>();
        State = new CatalogState { Network = network, LocalId = localId, Options = options };
        _signedEntries = State.SignedEntries.ToBuilder();
        _unsignedEntries = State.UnsignedEntries.ToBuilder();
        _expiryOverrides = State.ExpiryOverrides.ToBuilder();
        _clockLags = State.ClockLags.ToBuilder();
        _rtts = State.Rtts.ToBuilder();
    }

    /// <summary>The most recently published snapshot.</summary>
    public CatalogState State { get; private set; }

    /// <summary>The changes since the caller last cleared this list.</summary>
    public List<PeerChange> Changes { get; } = [];

    /// <summary>A lower bound for all expiry times, or <see cref="long.MaxValue"/> if there are none.</summary>
    public long EarliestExpiryMs => _expiries.EarliestMs;

    /// <summary>The total number of signed entries that were removed by a departure, expiry or eviction.</summary>
    public long RemovedSignedCount { get; private set; }

    public int SignedCount => _signedEntries.Count;

    public bool Contains(PeerId id) => Find(id) is not null;

    /// <summary>Returns a peer's signed entry even if it has expired, or null if there is none.</summary>
    public SignedPeerEntry? GetSigned(PeerId id) => Find(id)?.Signed;

    /// <summary>Returns the signed entries that have missed a keep-alive since the last call. They stay in the catalog until they expire.</summary>
    public List<SignedPeerEntry> TakeOverdue(long nowMs)
    {
        var overdueEntries = new List<SignedPeerEntry>();
        foreach (var slot in _signedByReceiveTime.EnumerateReceivedUntil(Saturating.Subtract(nowMs, _expiryPolicy.MinKeepAliveTimeoutMs)))
        {
            if (slot.IsOverdue || nowMs - slot.ReceivedMs < _expiryPolicy.GetKeepAliveTimeoutMs(slot))
                continue;
            slot.IsOverdue = true;
            overdueEntries.Add(slot.Signed!); // not null: this list contains only signed entries
        }
        return overdueEntries;
    }

    public bool IsFreshSigned(PeerId id, long nowMs) => Find(id) is { Signed: not null } slot && nowMs <= GetExpiryMs(slot);

    public bool IsFresh(PeerId id, long nowMs) => Find(id) is { } slot && nowMs <= GetExpiryMs(slot);

    /// <summary>Adds or updates a verified entry, if the catalog's rules accept it.</summary>
    /// <param name="entry">The entry.</param>
    /// <param name="nowMs">The current time.</param>
    /// <param name="measuredLagMs">How far the author's clock is behind, if the entry answers a ping that has measured that.</param>
    public UpsertResult Upsert(SignedPeerEntry entry, long nowMs, long? measuredLagMs = null)
    {
        var id = entry.Id;
        var slot = Find(id);

        // A lag never exceeds the age of an entry at its arrival, so it shrinks when either clock is corrected.
        var lagMs = Math.Min(measuredLagMs ?? _clockLags.GetValueOrDefault(id), Math.Max(0, Saturating.Subtract(nowMs, entry.Version.Update)));
        if (FindRejectionReason(slot, entry, nowMs, lagMs) is { } rejection)
            return rejection;
        if (slot is not null && PurgeIfExpired(slot, nowMs))
            slot = null;
        if (slot is { Signed: { } existing })
        {
            slot.RecordRefresh(nowMs);
            _signedEntries[id] = slot.Signed = entry;
            Reindex(existing.Entry, entry.Entry);
            Changes.Add(PeerChange.Updated(existing.Entry, entry.Entry, entry));
            SetClockLag(id, lagMs);
            OnStored(slot, _signedByReceiveTime, nowMs);
            return UpsertResult.Updated;
        }

        // This is the peer's first signed entry. It replaces an unsigned entry, if there is one.
        if (_signedEntries.Count >= _maxEntries && !TryEvict(_signedByReceiveTime, nowMs))
            return UpsertResult.Full;
        if (slot is { Unsigned: { } unsigned })
        {
            _unsignedEntries.Remove(id);
            _unsignedByReceiveTime.Remove(slot);
            slot.Unsigned = null;
            Reindex(unsigned.Entry, entry.Entry);
            Changes.Add(PeerChange.Updated(unsigned.Entry, entry.Entry, entry));
        }
        else
        {
            Reindex(oldEntry: null, entry.Entry);
            Changes.Add(PeerChange.Added(entry.Entry, entry));
        }
        slot ??= GetOrAddSlot(id);
        _signedEntries[id] = slot.Signed = entry;
        _tombstones.Remove(id); // the entry was accepted, so any tombstone is obsolete
        SetClockLag(id, lagMs);
        OnStored(slot, _signedByReceiveTime, nowMs);
        return UpsertResult.New;
    }

    /// <summary>Inserts an unsigned entry. Returns false if it is rejected.</summary>
    public bool InsertUnsigned(PeerEntry entry, long nowMs)
    {
        var id = entry.Id;
        if (id == State.LocalId || entry.NetworkId != State.Network)
            return false;
        var slot = Find(id);
        if (slot is not null && PurgeIfExpired(slot, nowMs))
            slot = null;
        if (slot is { Signed: not null })
            return false;
        var oldEntry = slot?.Unsigned?.Entry;
        if (slot is null && _unsignedEntries.Count >= _maxEntries && !TryEvict(_unsignedByReceiveTime, nowMs))
            return false;
        slot ??= GetOrAddSlot(id);
        _unsignedEntries[id] = slot.Unsigned = new UnsignedPeer(entry, nowMs);
        Reindex(oldEntry, entry);
        if (oldEntry is null)
            Changes.Add(PeerChange.Added(entry, signedEntry: null));
        else if (!oldEntry.Equals(entry))
            Changes.Add(PeerChange.Updated(oldEntry, entry, signedEntry: null));
        OnStored(slot, _unsignedByReceiveTime, nowMs);
        return true;
    }

    /// <summary>Returns why <see cref="Upsert"/> would reject an entry, or null if the entry is current.</summary>
    public UpsertResult? FindRejectionReason(SignedPeerEntry entry, long nowMs) => FindRejectionReason(Find(entry.Id), entry, nowMs, lagMs: 0);

    public void RemoveSigned(PeerId id)
    {
        if (Find(id) is { Signed: not null } slot)
            RemoveEntry(slot);
    }

    public bool RemoveUnsigned(PeerId id)
    {
        if (Find(id) is not { Unsigned: not null } slot)
            return false;
        RemoveEntry(slot);
        return true;
    }

    public bool ClearUnsigned()
    {
        PeerId[] ids = [.. _unsignedEntries.Keys];
        foreach (var id in ids)
            RemoveUnsigned(id);
        return ids.Length > 0;
    }

    /// <summary>Applies a departure whose signature is valid.</summary>
    public DepartureDecision ApplyDeparture(PeerId id, PeerVersion lastVersion, long timestampMs, long nowMs)
    {
        if (id == State.LocalId)
            return DepartureDecision.Dropped;
        var slot = Find(id);
        var existing = slot?.Signed;
        var decision = UpsertRules.EvaluateDeparture(lastVersion, timestampMs, existing?.Version, State.GetTimeLimits(nowMs));
        if (decision is DepartureDecision.Dropped or DepartureDecision.Ignored)
            return decision; // the departure's timestamp is implausible (Dropped), or its version is outdated (Ignored)
        _isDirty |= _tombstones.Add(id, Tombstone.FromDeparture(lastVersion, nowMs, Saturating.Add(nowMs, _options.PurgeAfterMs)), nowMs);
        if (_rtts.Remove(id))
            UpdateSlowPeers(id);
        if (existing is not null)
            RemoveEntry(slot!); // not null: it has a signed entry
        return decision;
    }

    /// <summary>Removes expired entries and tombstones.</summary>
    public void Purge(long nowMs)
    {
        while (_expiries.TryTakeDue(nowMs, out var slot))
        {
            if (slot.Entry is null)
                _slots.Remove(slot);
            else if (!PurgeIfExpired(slot, nowMs))
                _expiries.Schedule(slot, GetExpiryMs(slot));
        }
        _isDirty |= _tombstones.Purge(nowMs);
    }

    /// <summary>Shifts all locally recorded timestamps after a wall clock jump.</summary>
    public void OnClockJump(long jumpMs, long nowMs)
    {
        _tombstones.OnClockJump(jumpMs);
        foreach (var slot in _slots.OrderBy(static p => p.Id))
        {
            slot.ReceivedMs = Saturating.Add(slot.ReceivedMs, jumpMs);
            if (slot.Unsigned is { } unsigned)
                _unsignedEntries[slot.Id] = slot.Unsigned = unsigned with { InsertedMs = Saturating.Add(unsigned.InsertedMs, jumpMs) };
            if (slot.Entry is not null)
                ScheduleExpiry(slot);
        }
        Purge(nowMs);
        _isDirty = true;
    }

    /// <summary>Records an RTT sample for a known peer. Returns true if the smoothed value changed.</summary>
    public bool RecordRttSample(PeerId id, TimeSpan rtt)
    {
        if (rtt <= TimeSpan.Zero || !Contains(id))
            return false;
        var sample = rtt.Ticks * TimeSpan.NanosecondsPerTick;
        var hadEstimate = _rtts.TryGetValue(id, out var oldEstimate);
        var newEstimate = hadEstimate ? oldEstimate.WithSample(sample) : RttEstimate.FromFirstSample(sample);
        _rtts[id] = newEstimate;
        UpdateSlowPeers(id);
        _isDirty = true;
        return !hadEstimate || newEstimate.Smoothed != oldEstimate.Smoothed;
    }

    /// <summary>Updates <see cref="State"/> with a new snapshot. Returns false if nothing has changed since the last snapshot.</summary>
    public bool Publish()
    {
        if (!_isDirty && Changes.Count == 0)
            return false;
        _isDirty = false;
        State = State with
        {
            SignedEntries = _signedEntries.ToImmutable(),
            UnsignedEntries = _unsignedEntries.ToImmutable(),
            Tombstones = _tombstones.ToImmutable(),
            ExpiryOverrides = _expiryOverrides.ToImmutable(),
            ClockLags = _clockLags.ToImmutable(),
            Rtts = _rtts.ToImmutable(),
            ProducersByStream = _producersByStream.ToImmutable(),
            MembersByGroup = _membersByGroup.ToImmutable(),
            HandlersByFunction = _handlersByFunction.ToImmutable(),
            SlowPeerCount = _slowPeers.Count,
            EarliestExpiryMs = _expiries.EarliestMs,
        };
        return true;
    }

    /// <summary>Checks the invariants that must hold once all changes have been published.</summary>
    [Conditional("CHECKED")]
    public void CheckInvariants()
    {
        var entryCount = _signedEntries.Count + _unsignedEntries.Count;
        Invariant.Holds(!_isDirty && Changes.Count == 0);
        Invariant.Holds(State.SignedEntries.Count == _signedEntries.Count && State.UnsignedEntries.Count == _unsignedEntries.Count);
        Invariant.Holds(_signedEntries.Count <= _maxEntries && _unsignedEntries.Count <= _maxEntries && entryCount <= _slots.Count);
        Invariant.Holds(_slowPeers.Count <= _rtts.Count && _rtts.Count <= entryCount && _expiryOverrides.Count <= _signedEntries.Count);
        Invariant.Holds(entryCount == 0 || EarliestExpiryMs != long.MaxValue, "every entry is watched for its expiry");
        Invariant.Holds(!Contains(State.LocalId));
    }

    /// <summary>Returns a peer's slot if it contains an entry.</summary>
    private CatalogSlot? Find(PeerId id) =>
        _slotById.TryGetValue(id, out var slot) && slot.Entry is not null ? slot : null;

    private CatalogSlot GetOrAddSlot(PeerId id)
    {
        if (_slotById.TryGetValue(id, out var slot))
            return slot;
        _slots.GrowIfFull();
        slot = new CatalogSlot(id);
        _slots.Add(slot);
        return slot;
    }

    private UpsertResult? FindRejectionReason(CatalogSlot? slot, SignedPeerEntry entry, long nowMs, long lagMs) => UpsertRules.Precheck(
        isSameNetwork: entry.NetworkId == State.Network,
        isSelf: entry.Id == State.LocalId,
        newVersion: entry.Version,
        storedVersion: slot?.Signed?.Version,
        _tombstones.Find(entry.Id, nowMs),
        State.GetTimeLimits(nowMs, entry.Entry.IsRustPeer, lagMs));

    private void SetClockLag(PeerId id, long lagMs)
    {
        if (lagMs > 0)
            _clockLags[id] = lagMs;
        else
            _clockLags.Remove(id);
    }

    private long GetExpiryMs(CatalogSlot slot) => slot.Signed is { } signed
        ? _expiryPolicy.GetExpiryMs(slot, signed, _clockLags.GetValueOrDefault(slot.Id))
        : State.GetExpiryMs(slot.Unsigned!); // not null if Signed is null

    private void ScheduleExpiry(CatalogSlot slot)
    {
        var expiry = GetExpiryMs(slot);
        if (slot.Signed is { } signed && expiry != Saturating.Add(signed.Version.Update, _options.PurgeAfterMs))
            _expiryOverrides[slot.Id] = expiry;
        else
            _expiryOverrides.Remove(slot.Id);
        _expiries.Schedule(slot, expiry);
    }

    private bool PurgeIfExpired(CatalogSlot slot, long nowMs)
    {
        if (nowMs <= GetExpiryMs(slot))
            return false;
        // An entry dated in the future expires while its timestamp still looks valid, so only a tombstone keeps it from returning.
        if (slot.Signed is { } signed && _expiryPolicy.IsFutureDated(slot, signed))
            _tombstones.Add(slot.Id, Tombstone.FromExpiry(signed.Version, Saturating.Add(signed.Version.Update, _options.PurgeAfterMs)), nowMs);
        RemoveEntry(slot, isExpired: slot.Signed is not null); // an unsigned entry is reported as an ordinary removal
        return true;
    }

    private void RemoveEntry(CatalogSlot slot, bool isExpired = false)
    {
        var id = slot.Id;
        var entry = slot.Entry!; // not null: a slot is dropped only once
        if (_signedEntries.Remove(id))
        {
            _signedByReceiveTime.Remove(slot);
            _expiryOverrides.Remove(id);
            _clockLags.Remove(id);
            RemovedSignedCount++;
        }
        else
        {
            _unsignedEntries.Remove(id);
            _unsignedByReceiveTime.Remove(slot);
        }
        (slot.Signed, slot.Unsigned) = (null, null);
        // MaxValue means that the slot is not in the expiry heap. Otherwise Purge removes the slot later.
        if (slot.ExpiryCheckMs == long.MaxValue)
            _slots.Remove(slot);
        Reindex(entry, null);
        _rtts.Remove(id);
        UpdateSlowPeers(id);
        Changes.Add(PeerChange.Removed(entry) with { IsExpiry = isExpired });
    }

    private void OnStored(CatalogSlot slot, ReceiveOrderList receiveOrder, long nowMs)
    {
        receiveOrder.Touch(slot, nowMs);
        ScheduleExpiry(slot);
        UpdateSlowPeers(slot.Id);
        _isDirty = true;
    }

    /// <summary>
    /// Evicts the least recently received entry if it is old enough. The age is measured from the local receive time, which a peer cannot
    /// forge.
    /// </summary>
    private bool TryEvict(ReceiveOrderList receiveOrder, long nowMs)
    {
        if (receiveOrder.FindOldestBefore(Saturating.Subtract(nowMs, MinEvictionAgeMs)) is not { } victim)
            return false;
        RemoveEntry(victim);
        return true;
    }

    private void UpdateSlowPeers(PeerId id)
    {
        if (_options.MaxRtt is not { } max)
            return;
        if (Contains(id) && _rtts.TryGetValue(id, out var estimate) && estimate.Smoothed > max)
            _slowPeers.Add(id);
        else
            _slowPeers.Remove(id);
    }

    private void Reindex(PeerEntry? oldEntry, PeerEntry? entry)
    {
        var id = (entry ?? oldEntry)!.Id; // at least one argument is not null
        _producersByStream.Update(id, oldEntry, entry, static l => l.Streams, static raw => StreamId.FromRaw(raw));
        _membersByGroup.Update(id, oldEntry, entry, static l => l.Groups, static raw => GroupId.FromRaw(raw));
        _handlersByFunction.Update(id, oldEntry, entry, static l => l.Functions, static raw => UniqueId.FromRaw(raw));
    }
}
