using System.Collections.Immutable;
using System.Diagnostics;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>The mutable catalog of the discovery core. It handles upserts, unsigned entries, departures and expiry.</summary>
/// <remarks>
/// <para>The class reads no clock and never blocks. Every operation appends to <see cref="Changes"/>, and <see cref="Publish"/> creates an
/// immutable snapshot in constant time.</para> <para>An expired entry is purged before any other operation on its peer, so each peer's
/// changes always follow the order added, updated, removed.</para> <para>Signatures are not checked here, because every signed entry
/// instance has already been verified.</para>
/// </remarks>
internal sealed class CatalogStore
{
    /// <summary>The limit for signed entries, and separately for unsigned entries.</summary>
    public const int MaxEntries = 10_000;

    /// <summary>An entry received within this time is never evicted for a new peer.</summary>
    private const long EvictionAgeMs = 60_000;

    private readonly DiscoveryOptions _options;
    private readonly Lifetimes _lifetimes;
    private readonly ImmutableSortedDictionary<PeerId, SignedPeerEntry>.Builder _signed;
    private readonly ImmutableSortedDictionary<PeerId, UnsignedPeer>.Builder _unsigned;
    private readonly ImmutableSortedDictionary<PeerId, long>.Builder _oddExpiries; // only entries with a nonstandard expiry
    private readonly Tombstones _tombstones = new();
    private readonly ImmutableSortedDictionary<PeerId, RttEstimate>.Builder _rtts;
    private readonly CatalogIndex<StreamId> _streams = new();
    private readonly CatalogIndex<GroupId> _groups = new();
    private readonly ExpiryHeap _expiries = new();
    private readonly ReceiptOrder _signedReceipts = new();
    private readonly ReceiptOrder _unsignedReceipts = new();
    private readonly HashSet<CatalogPlace> _places = new(new CatalogPlace.ById()); // also removed peers that are still in the expiry heap
    private readonly HashSet<CatalogPlace>.AlternateLookup<PeerId> _placeOf;
    private readonly HashSet<PeerId> _hidden = [];
    private readonly int _maxEntries;
    private bool _dirty;

    public CatalogStore(NetworkId network, PeerId self, DiscoveryOptions options, int maxEntries = MaxEntries)
    {
        _options = options;
        _lifetimes = new Lifetimes(options);
        _maxEntries = maxEntries;
        _placeOf = _places.GetAlternateLookup<PeerId>();
        State = new CatalogState { Network = network, Self = self, Options = options };
        _signed = State.Signed.ToBuilder();
        _unsigned = State.Unsigned.ToBuilder();
        _oddExpiries = State.Expiries.ToBuilder();
        _rtts = State.Rtts.ToBuilder();
    }

    /// <summary>The state published last.</summary>
    public CatalogState State { get; private set; }

    /// <summary>The changes since the caller last cleared this list.</summary>
    public List<PeerChange> Changes { get; } = [];

    /// <summary>A lower bound for all expiry times, or <see cref="long.MaxValue"/> if there are none.</summary>
    public long EarliestExpiryMs => _expiries.EarliestMs;

    /// <summary>Signed entries removed by departure, purge or eviction since the start.</summary>
    public long SignedDepartures { get; private set; }

    /// <summary>How many signed entries there are.</summary>
    public int Count => _signed.Count;

    public bool Contains(PeerId id) => Find(id) is not null;

    /// <summary>The signed entry of a peer, fresh or not; null if there is none.</summary>
    public SignedPeerEntry? GetSigned(PeerId id) => Find(id)?.Signed;

    /// <summary>Returns the signed entries whose keep-alives have become overdue since the last call.</summary>
    public List<SignedPeerEntry> TakeOverdue(long nowMs)
    {
        var overdue = new List<SignedPeerEntry>();
        foreach (var place in _signedReceipts.Until(Saturating.Subtract(nowMs, _lifetimes.ShortestPatienceMs)))
        {
            if (place.IsOverdue || nowMs - place.ReceivedMs < _lifetimes.PatienceWith(place))
                continue;
            place.IsOverdue = true;
            overdue.Add(place.Signed!); // not null in this list
        }
        return overdue;
    }

    public bool IsFreshSigned(PeerId id, long nowMs) => Find(id) is { Signed: not null } place && nowMs <= ExpiryOf(place);

    public bool IsFresh(PeerId id, long nowMs) => Find(id) is { } place && nowMs <= ExpiryOf(place);

    /// <summary>Offers a verified entry.</summary>
    public UpsertResult Upsert(SignedPeerEntry entry, long nowMs)
    {
        var id = entry.Id;
        var place = Find(id);
        if (Precheck(place, entry, nowMs) is { } refused)
            return refused;
        if (place is not null && PurgeIfExpired(place, nowMs))
            place = null;
        if (place is { Signed: { } known })
        {
            place.NoteInterval(nowMs);
            _signed[id] = place.Signed = entry;
            Reindex(known.Entry, entry.Entry);
            Changes.Add(PeerChange.Updated(known.Entry, entry.Entry, entry));
            OnStored(place, _signedReceipts, nowMs);
            return UpsertResult.Updated;
        }
        if (_signed.Count >= _maxEntries && !TryEvict(_signedReceipts, nowMs))
            return UpsertResult.Full;
        if (place is { Unsigned: { } unsigned })
        {
            _unsigned.Remove(id);
            _unsignedReceipts.Remove(place);
            place.Unsigned = null;
            Reindex(unsigned.Entry, entry.Entry);
            Changes.Add(PeerChange.Updated(unsigned.Entry, entry.Entry, entry));
        }
        else
        {
            Reindex(null, entry.Entry);
            Changes.Add(PeerChange.Added(entry.Entry, entry));
        }
        place ??= PlaceOf(id);
        _signed[id] = place.Signed = entry;
        _tombstones.Remove(id); // any tombstone belongs to an earlier run
        OnStored(place, _signedReceipts, nowMs);
        return UpsertResult.New;
    }

    /// <summary>Inserts an unsigned entry. Returns false if it is rejected.</summary>
    public bool Insert(PeerEntry entry, long nowMs)
    {
        var id = entry.Id;
        if (id == State.Self || entry.NetworkId != State.Network)
            return false;
        var place = Find(id);
        if (place is not null && PurgeIfExpired(place, nowMs))
            place = null;
        if (place is { Signed: not null })
            return false;
        var old = place?.Unsigned?.Entry;
        if (place is null && _unsigned.Count >= _maxEntries && !TryEvict(_unsignedReceipts, nowMs))
            return false;
        place ??= PlaceOf(id);
        _unsigned[id] = place.Unsigned = new UnsignedPeer(entry, nowMs);
        Reindex(old, entry);
        if (old is null)
            Changes.Add(PeerChange.Added(entry, null));
        else if (!old.Equals(entry))
            Changes.Add(PeerChange.Updated(old, entry, null));
        OnStored(place, _unsignedReceipts, nowMs);
        return true;
    }

    /// <summary>Removes an unsigned entry; false when there is none.</summary>
    public bool RemoveUnsigned(PeerId id)
    {
        if (Find(id) is not { Unsigned: not null } place)
            return false;
        Drop(place);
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
        var place = Find(id);
        var known = place?.Signed;
        var decision = UpsertRules.Depart(last, timestampMs, known?.Version, State.TimesAt(nowMs));
        if (decision is DepartureDecision.Dropped or DepartureDecision.Ignored)
            return decision;
        _dirty |= _tombstones.Add(id, Tombstone.OfDeparture(last, nowMs, Saturating.Add(nowMs, _options.PurgeAfterMs)), nowMs);
        if (_rtts.Remove(id))
            UpdateHidden(id);
        if (known is not null)
            Drop(place!); // not null: it has a signed entry
        return decision;
    }

    /// <summary>Removes expired entries and tombstones.</summary>
    public void Purge(long nowMs)
    {
        while (_expiries.TryTakeExpired(nowMs, out var place))
        {
            if (place.Entry is null)
                _places.Remove(place);
            else if (!PurgeIfExpired(place, nowMs))
                _expiries.Watch(place, ExpiryOf(place));
        }
        _dirty |= _tombstones.Purge(nowMs);
    }

    /// <summary>Shifts all locally recorded timestamps after a wall clock jump.</summary>
    public void OnClockSet(long byMs, long nowMs)
    {
        _tombstones.OnClockSet(byMs);
        foreach (var place in _places.OrderBy(static p => p.Id))
        {
            place.ReceivedMs = Saturating.Add(place.ReceivedMs, byMs);
            if (place.Unsigned is { } unsigned)
                _unsigned[place.Id] = place.Unsigned = unsigned with { InsertedMs = Saturating.Add(unsigned.InsertedMs, byMs) };
            if (place.Entry is not null)
                WatchExpiry(place);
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

    /// <summary>Publishes the working maps; false when nothing changed since the last time.</summary>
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
            Expiries = _oddExpiries.ToImmutable(),
            Rtts = _rtts.ToImmutable(),
            ByStream = _streams.ToImmutable(),
            ByGroup = _groups.ToImmutable(),
            HiddenCount = _hidden.Count,
            EarliestExpiryMs = _expiries.EarliestMs,
        };
        return true;
    }

    /// <summary>Checks the invariants that hold after an input's changes are published.</summary>
    [Conditional("CHECKED")]
    public void Check()
    {
        var entries = _signed.Count + _unsigned.Count;
        Invariant.Holds(!_dirty && Changes.Count == 0 && State.Signed.Count == _signed.Count && State.Unsigned.Count == _unsigned.Count);
        Invariant.Holds(_signed.Count <= _maxEntries && _unsigned.Count <= _maxEntries && entries <= _places.Count);
        Invariant.Holds(_hidden.Count <= _rtts.Count && _rtts.Count <= entries && _oddExpiries.Count <= _signed.Count);
        Invariant.Holds(entries == 0 || EarliestExpiryMs != long.MaxValue, "every entry is watched for its expiry");
        Invariant.Holds(!Contains(State.Self));
    }

    /// <summary>Returns a peer's slot if it contains an entry.</summary>
    private CatalogPlace? Find(PeerId id) =>
        _placeOf.TryGetValue(id, out var place) && place.Entry is not null ? place : null;

    private CatalogPlace PlaceOf(PeerId id)
    {
        if (_placeOf.TryGetValue(id, out var place))
            return place;
        _places.GrowFrugally();
        place = new CatalogPlace(id);
        _places.Add(place);
        return place;
    }

    private UpsertResult? Precheck(CatalogPlace? place, SignedPeerEntry entry, long nowMs) => UpsertRules.Precheck(
        entry.NetworkId == State.Network,
        entry.Id == State.Self,
        entry.Version,
        place?.Signed?.Version,
        _tombstones.Find(entry.Id, nowMs),
        State.TimesAt(nowMs, entry.Entry.IsPlain));

    private long ExpiryOf(CatalogPlace place) =>
        place.Signed is { } signed ? _lifetimes.ExpiryOf(place, signed) : State.ExpiryOf(place.Unsigned!); // it has one of the two

    private void WatchExpiry(CatalogPlace place)
    {
        var expiry = ExpiryOf(place);
        if (place.Signed is { } signed && expiry != Saturating.Add(signed.Version.Update, _options.PurgeAfterMs))
            _oddExpiries[place.Id] = expiry;
        else
            _oddExpiries.Remove(place.Id);
        _expiries.Watch(place, expiry);
    }

    private bool PurgeIfExpired(CatalogPlace place, long nowMs)
    {
        if (nowMs <= ExpiryOf(place))
            return false;
        if (place.Signed is { } signed && _lifetimes.IsAhead(place, signed))
            _tombstones.Add(place.Id, Tombstone.OfSilence(signed.Version, Saturating.Add(signed.Version.Update, _options.PurgeAfterMs)), nowMs);
        Drop(place, isPurge: place.Signed is not null);
        return true;
    }

    private void Drop(CatalogPlace place, bool isPurge = false)
    {
        var id = place.Id;
        var entry = place.Entry!; // not null: a slot is dropped only once
        if (_signed.Remove(id))
        {
            _signedReceipts.Remove(place);
            _oddExpiries.Remove(id);
            SignedDepartures++;
        }
        else
        {
            _unsigned.Remove(id);
            _unsignedReceipts.Remove(place);
        }
        (place.Signed, place.Unsigned) = (null, null);
        if (place.WatchedMs == long.MaxValue)
            _places.Remove(place);
        Reindex(entry, null);
        _rtts.Remove(id);
        UpdateHidden(id);
        Changes.Add(PeerChange.Removed(entry) with { IsPurge = isPurge });
    }

    private void OnStored(CatalogPlace place, ReceiptOrder receipts, long nowMs)
    {
        receipts.Touch(place, nowMs);
        WatchExpiry(place);
        UpdateHidden(place.Id);
        _dirty = true;
    }

    /// <summary>
    /// Evicts the least recently received entry if it is old enough. Age is measured by local receipt, which a peer cannot forge.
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
        var id = (entry ?? old)!.Id; // one of them is given
        _streams.Update(id, old, entry, static l => l.Streams, static raw => StreamId.FromRaw(raw));
        _groups.Update(id, old, entry, static l => l.Groups, static raw => GroupId.FromRaw(raw));
    }
}
