using System.Collections.Immutable;
using System.Diagnostics;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>
/// The mutable store behind the peer catalog. It adds and updates peer entries, and removes them when peers leave or entries expire.
/// </summary>
/// <remarks>
/// <para>The class reads no clock and never blocks. Every operation appends to <see cref="Changes"/>, and <see cref="Publish"/> creates an
/// immutable snapshot in constant time.</para> <para>An expired entry is purged before any other operation on its peer, so each peer's
/// changes always follow the order added, updated, removed.</para> <para>Signatures are not checked here, because every signed entry
/// instance has already been verified.</para>
/// </remarks>
internal sealed class CatalogStore
{
    /// <summary>The maximum number of signed entries. The same limit applies separately to unsigned entries.</summary>
    public const int MaxEntries = 10_000;

    /// <summary>An entry received within this time is never evicted for a new peer.</summary>
    private const long EvictionAgeMs = 60_000;

    private readonly DiscoveryOptions _options;
    private readonly Lifetimes _lifetimes;
    private readonly ImmutableSortedDictionary<PeerId, SignedPeerEntry>.Builder _signed;
    private readonly ImmutableSortedDictionary<PeerId, UnsignedPeer>.Builder _unsigned;
    private readonly ImmutableSortedDictionary<PeerId, long>.Builder _expiryOverrides; // only entries with a nonstandard expiry
    private readonly Tombstones _tombstones = new();
    private readonly ImmutableSortedDictionary<PeerId, RttEstimate>.Builder _rtts;
    private readonly CatalogIndex<StreamId> _streams = new();
    private readonly CatalogIndex<GroupId> _groups = new();
    private readonly ExpiryHeap _expiries = new();
    private readonly ReceiptOrder _signedReceipts = new();
    private readonly ReceiptOrder _unsignedReceipts = new();
    private readonly HashSet<CatalogSlot> _slots = new(new CatalogSlot.ById()); // includes removed peers that are still in the expiry heap
    private readonly HashSet<CatalogSlot>.AlternateLookup<PeerId> _slotById;
    private readonly HashSet<PeerId> _hidden = [];
    private readonly int _maxEntries;
    private bool _dirty;

    public CatalogStore(NetworkId network, PeerId self, DiscoveryOptions options, int maxEntries = MaxEntries)
    {
        _options = options;
        _lifetimes = new Lifetimes(options);
        _maxEntries = maxEntries;
        _slotById = _slots.GetAlternateLookup<PeerId>();
        State = new CatalogState { Network = network, Self = self, Options = options };
        _signed = State.Signed.ToBuilder();
        _unsigned = State.Unsigned.ToBuilder();
        _expiryOverrides = State.ExpiryOverrides.ToBuilder();
        _rtts = State.Rtts.ToBuilder();
    }

    /// <summary>The most recently published snapshot.</summary>
    public CatalogState State { get; private set; }

    /// <summary>The changes since the caller last cleared this list.</summary>
    public List<PeerChange> Changes { get; } = [];

    /// <summary>A lower bound for all expiry times, or <see cref="long.MaxValue"/> if there are none.</summary>
    public long EarliestExpiryMs => _expiries.EarliestMs;

    /// <summary>
    /// The total number of signed entries that were removed because the peer left, or because the entry expired or was evicted.
    /// </summary>
    public long SignedDepartures { get; private set; }

    public int Count => _signed.Count;

    public bool Contains(PeerId id) => Find(id) is not null;

    /// <summary>Returns a peer's signed entry even if it has expired, or null if there is none.</summary>
    public SignedPeerEntry? GetSigned(PeerId id) => Find(id)?.Signed;

    /// <summary>Returns the signed entries whose keep-alives have become overdue since the last call.</summary>
    public List<SignedPeerEntry> TakeOverdue(long nowMs)
    {
        var overdue = new List<SignedPeerEntry>();
        foreach (var slot in _signedReceipts.Until(Saturating.Subtract(nowMs, _lifetimes.MinKeepAliveTimeoutMs)))
        {
            if (slot.IsOverdue || nowMs - slot.ReceivedMs < _lifetimes.KeepAliveTimeoutOf(slot))
                continue;
            slot.IsOverdue = true;
            overdue.Add(slot.Signed!); // not null: this list contains only signed entries
        }
        return overdue;
    }

    public bool IsFreshSigned(PeerId id, long nowMs) => Find(id) is { Signed: not null } slot && nowMs <= ExpiryOf(slot);

    public bool IsFresh(PeerId id, long nowMs) => Find(id) is { } slot && nowMs <= ExpiryOf(slot);

    /// <summary>Adds or updates a verified entry, if the catalog's rules accept it.</summary>
    public UpsertResult Upsert(SignedPeerEntry entry, long nowMs)
    {
        var id = entry.Id;
        var slot = Find(id);
        if (Precheck(slot, entry, nowMs) is { } refused)
            return refused;
        if (slot is not null && PurgeIfExpired(slot, nowMs))
            slot = null;
        if (slot is { Signed: { } known })
        {
            slot.RecordRefresh(nowMs);
            _signed[id] = slot.Signed = entry;
            Reindex(known.Entry, entry.Entry);
            Changes.Add(PeerChange.Updated(known.Entry, entry.Entry, entry));
            OnStored(slot, _signedReceipts, nowMs);
            return UpsertResult.Updated;
        }
        if (_signed.Count >= _maxEntries && !TryEvict(_signedReceipts, nowMs))
            return UpsertResult.Full;
        if (slot is { Unsigned: { } unsigned })
        {
            _unsigned.Remove(id);
            _unsignedReceipts.Remove(slot);
            slot.Unsigned = null;
            Reindex(unsigned.Entry, entry.Entry);
            Changes.Add(PeerChange.Updated(unsigned.Entry, entry.Entry, entry));
        }
        else
        {
            Reindex(null, entry.Entry);
            Changes.Add(PeerChange.Added(entry.Entry, entry));
        }
        slot ??= GetOrAddSlot(id);
        _signed[id] = slot.Signed = entry;
        _tombstones.Remove(id); // the entry was accepted, so any tombstone is obsolete
        OnStored(slot, _signedReceipts, nowMs);
        return UpsertResult.New;
    }

    /// <summary>Inserts an unsigned entry. Returns false if it is rejected.</summary>
    public bool Insert(PeerEntry entry, long nowMs)
    {
        var id = entry.Id;
        if (id == State.Self || entry.NetworkId != State.Network)
            return false;
        var slot = Find(id);
        if (slot is not null && PurgeIfExpired(slot, nowMs))
            slot = null;
        if (slot is { Signed: not null })
            return false;
        var old = slot?.Unsigned?.Entry;
        if (slot is null && _unsigned.Count >= _maxEntries && !TryEvict(_unsignedReceipts, nowMs))
            return false;
        slot ??= GetOrAddSlot(id);
        _unsigned[id] = slot.Unsigned = new UnsignedPeer(entry, nowMs);
        Reindex(old, entry);
        if (old is null)
            Changes.Add(PeerChange.Added(entry, null));
        else if (!old.Equals(entry))
            Changes.Add(PeerChange.Updated(old, entry, null));
        OnStored(slot, _unsignedReceipts, nowMs);
        return true;
    }

    /// <summary>Removes an unsigned entry; false when there is none.</summary>
    public bool RemoveUnsigned(PeerId id)
    {
        if (Find(id) is not { Unsigned: not null } slot)
            return false;
        Drop(slot);
        return true;
    }

    /// <summary>Removes all unsigned entries; false when there are none.</summary>
    public bool ClearUnsigned()
    {
        PeerId[] ids = [.. _unsigned.Keys];
        foreach (var id in ids)
            RemoveUnsigned(id);
        return ids.Length > 0;
    }

    /// <summary>Applies a departure whose signature is valid.</summary>
    public DepartureDecision Depart(PeerId id, PeerVersion last, long timestampMs, long nowMs)
    {
        if (id == State.Self)
            return DepartureDecision.Dropped;
        var slot = Find(id);
        var known = slot?.Signed;
        var decision = UpsertRules.Depart(last, timestampMs, known?.Version, State.TimesAt(nowMs));
        if (decision is DepartureDecision.Dropped or DepartureDecision.Ignored)
            return decision;
        _dirty |= _tombstones.Add(id, Tombstone.OfDeparture(last, nowMs, Saturating.Add(nowMs, _options.PurgeAfterMs)), nowMs);
        if (_rtts.Remove(id))
            UpdateHidden(id);
        if (known is not null)
            Drop(slot!); // not null: it has a signed entry
        return decision;
    }

    /// <summary>Removes expired entries and tombstones.</summary>
    public void Purge(long nowMs)
    {
        while (_expiries.TryTakeExpired(nowMs, out var slot))
        {
            if (slot.Entry is null)
                _slots.Remove(slot);
            else if (!PurgeIfExpired(slot, nowMs))
                _expiries.Schedule(slot, ExpiryOf(slot));
        }
        _dirty |= _tombstones.Purge(nowMs);
    }

    /// <summary>Shifts all locally recorded timestamps after a wall clock jump.</summary>
    public void OnClockJump(long byMs, long nowMs)
    {
        _tombstones.OnClockJump(byMs);
        foreach (var slot in _slots.OrderBy(static p => p.Id))
        {
            slot.ReceivedMs = Saturating.Add(slot.ReceivedMs, byMs);
            if (slot.Unsigned is { } unsigned)
                _unsigned[slot.Id] = slot.Unsigned = unsigned with { InsertedMs = Saturating.Add(unsigned.InsertedMs, byMs) };
            if (slot.Entry is not null)
                ScheduleExpiry(slot);
        }
        Purge(nowMs);
        _dirty = true;
    }

    /// <summary>Records an RTT sample for a known peer. Returns true if the smoothed value changed.</summary>
    public bool SampleRtt(PeerId id, TimeSpan rtt)
    {
        if (rtt <= TimeSpan.Zero || !Contains(id))
            return false;
        var sample = rtt.Ticks * TimeSpan.NanosecondsPerTick;
        var known = _rtts.TryGetValue(id, out var before);
        var after = known ? before.Next(sample) : RttEstimate.First(sample);
        _rtts[id] = after;
        UpdateHidden(id);
        _dirty = true;
        return !known || after.Smoothed != before.Smoothed;
    }

    /// <summary>Updates <see cref="State"/> with a new snapshot. Returns false if nothing has changed since the last snapshot.</summary>
    public bool Publish()
    {
        if (!_dirty && Changes.Count == 0)
            return false;
        _dirty = false;
        State = State with
        {
            Signed = _signed.ToImmutable(),
            Unsigned = _unsigned.ToImmutable(),
            Tombstones = _tombstones.ToImmutable(),
            ExpiryOverrides = _expiryOverrides.ToImmutable(),
            Rtts = _rtts.ToImmutable(),
            ByStream = _streams.ToImmutable(),
            ByGroup = _groups.ToImmutable(),
            HiddenCount = _hidden.Count,
            EarliestExpiryMs = _expiries.EarliestMs,
        };
        return true;
    }

    /// <summary>Checks the invariants that must hold once all changes have been published.</summary>
    [Conditional("CHECKED")]
    public void Check()
    {
        var entries = _signed.Count + _unsigned.Count;
        Invariant.Holds(!_dirty && Changes.Count == 0 && State.Signed.Count == _signed.Count && State.Unsigned.Count == _unsigned.Count);
        Invariant.Holds(_signed.Count <= _maxEntries && _unsigned.Count <= _maxEntries && entries <= _slots.Count);
        Invariant.Holds(_hidden.Count <= _rtts.Count && _rtts.Count <= entries && _expiryOverrides.Count <= _signed.Count);
        Invariant.Holds(entries == 0 || EarliestExpiryMs != long.MaxValue, "every entry is watched for its expiry");
        Invariant.Holds(!Contains(State.Self));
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

    private UpsertResult? Precheck(CatalogSlot? slot, SignedPeerEntry entry, long nowMs) => UpsertRules.Precheck(
        entry.NetworkId == State.Network,
        entry.Id == State.Self,
        entry.Version,
        slot?.Signed?.Version,
        _tombstones.Find(entry.Id, nowMs),
        State.TimesAt(nowMs, entry.Entry.IsRustPeer));

    private long ExpiryOf(CatalogSlot slot) =>
        slot.Signed is { } signed ? _lifetimes.ExpiryOf(slot, signed) : State.ExpiryOf(slot.Unsigned!); // not null if Signed is null

    private void ScheduleExpiry(CatalogSlot slot)
    {
        var expiry = ExpiryOf(slot);
        if (slot.Signed is { } signed && expiry != Saturating.Add(signed.Version.Update, _options.PurgeAfterMs))
            _expiryOverrides[slot.Id] = expiry;
        else
            _expiryOverrides.Remove(slot.Id);
        _expiries.Schedule(slot, expiry);
    }

    private bool PurgeIfExpired(CatalogSlot slot, long nowMs)
    {
        if (nowMs <= ExpiryOf(slot))
            return false;
        if (slot.Signed is { } signed && _lifetimes.IsFutureDated(slot, signed))
            _tombstones.Add(slot.Id, Tombstone.OfExpiry(signed.Version, Saturating.Add(signed.Version.Update, _options.PurgeAfterMs)), nowMs);
        Drop(slot, isPurge: slot.Signed is not null);
        return true;
    }

    private void Drop(CatalogSlot slot, bool isPurge = false)
    {
        var id = slot.Id;
        var entry = slot.Entry!; // not null: a slot is dropped only once
        if (_signed.Remove(id))
        {
            _signedReceipts.Remove(slot);
            _expiryOverrides.Remove(id);
            SignedDepartures++;
        }
        else
        {
            _unsigned.Remove(id);
            _unsignedReceipts.Remove(slot);
        }
        (slot.Signed, slot.Unsigned) = (null, null);
        if (slot.ExpiryCheckMs == long.MaxValue)
            _slots.Remove(slot);
        Reindex(entry, null);
        _rtts.Remove(id);
        UpdateHidden(id);
        Changes.Add(PeerChange.Removed(entry) with { IsPurge = isPurge });
    }

    private void OnStored(CatalogSlot slot, ReceiptOrder receipts, long nowMs)
    {
        receipts.Touch(slot, nowMs);
        ScheduleExpiry(slot);
        UpdateHidden(slot.Id);
        _dirty = true;
    }

    /// <summary>
    /// Evicts the least recently received entry if it is old enough. The age is measured from the local receive time, which a peer cannot
    /// forge.
    /// </summary>
    private bool TryEvict(ReceiptOrder receipts, long nowMs)
    {
        if (receipts.Oldest(Saturating.Subtract(nowMs, EvictionAgeMs)) is not { } victim)
            return false;
        Drop(victim);
        return true;
    }

    private void UpdateHidden(PeerId id)
    {
        if (_options.MaxRtt is not { } max)
            return;
        var hidden = Contains(id)
            && _rtts.TryGetValue(id, out var estimate) && estimate.Smoothed > max;
        if (hidden)
            _hidden.Add(id);
        else
            _hidden.Remove(id);
    }

    private void Reindex(PeerEntry? old, PeerEntry? entry)
    {
        var id = (entry ?? old)!.Id; // at least one argument is not null
        _streams.Update(id, old, entry, static l => l.Streams, static raw => StreamId.FromRaw(raw));
        _groups.Update(id, old, entry, static l => l.Groups, static raw => GroupId.FromRaw(raw));
    }
}
