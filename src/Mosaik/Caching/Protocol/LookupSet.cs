using Mosaik.Collections.Protocol;

namespace Mosaik.Caching.Protocol;

/// <summary>
/// Asks other nodes for a value after a local cache miss, and lets only one node compute a missing value (stampede protection, using the
/// Ricart-Agrawala algorithm).
/// <para>A lookup waits only for <i>members</i>: the nodes with which this node currently exchanges messages in both directions.</para>
/// <para>A lookup is either a plain read or a <i>claim</i>: a timestamped request to run the value factory. Each member sends the value,
/// declines (it has no value), or responds "busy" (it is computing the value or has an earlier claim). Once all members have declined, a read
/// is a miss, and a claim starts computing. A computation is <i>superseded</i> if its key may have been written in the meantime.</para>
/// </summary>
/// <remarks>Enumeration is deterministic, because dictionaries enumerate in slot order, which does not depend on hash codes.</remarks>
internal sealed class LookupSet(ulong localWriterId, CacheSettings settings, RemoteWriterSet remoteWriters, CacheClock clock)
{
    private const long NoClaim = 0; // the claim timestamp of a plain read

    private readonly Dictionary<long, Lookup> _pendingById = [];
    private readonly Dictionary<byte[], Lookup> _readsByKey = new(EncodedKeyComparer.Instance);
    private readonly Dictionary<byte[], Lookup> _claimsByKey = new(EncodedKeyComparer.Instance);
    private readonly Queue<Lookup> _sendQueue = [];
    private long _lastId;

    /// <summary>The lookups that are no longer waiting for responses. The driver drains this queue.</summary>
    public Queue<Lookup> CompletedLookups { get; } = [];

    /// <summary>
    /// Whether this node has connected to the peers discovered so far, or has timed out. Until then, a lookup cannot conclude that no node
    /// has the value.
    /// </summary>
    public bool AreKnownPeersConnected { get; set; }

    public bool HasPending => _pendingById.Count > 0;

    public bool HasRequestsToSend => _sendQueue.Count > 0;

    /// <summary>Starts a lookup, or returns the pending lookup for the key. <paramref name="tick"/> counts periodic timer ticks.</summary>
    public Lookup Start(byte[] key, bool hasFactory, long tick, TimeSpan now)
    {
        var lookupsByKey = hasFactory ? _claimsByKey : _readsByKey;
        if (lookupsByKey.TryGetValue(key, out var lookup))
            return lookup;
        lookup = new Lookup(++_lastId, key, hasFactory ? clock.IssueTimestamp(now) : NoClaim, tick);
        lookupsByKey.Add(key, lookup);
        _pendingById.Add(lookup.Id, lookup);
        if (_pendingById.Count > CacheSettings.MaxPendingCount)
            CompleteAsMiss(lookup, now); // overloaded, so do not ask the members
        else if (!TryCompleteAsMiss(lookup, now))
            QueueRequest(lookup);
        return lookup;
    }

    /// <summary>Removes a lookup that has finished or has no more waiters.</summary>
    public void Remove(Lookup lookup)
    {
        _pendingById.Remove(lookup.Id);
        var lookupsByKey = lookup.ClaimTimestamp == NoClaim ? _readsByKey : _claimsByKey;
        if (lookupsByKey.TryGetValue(lookup.Key, out var current) && current == lookup)
            lookupsByKey.Remove(lookup.Key);
    }

    /// <summary>Whether this node's claim on a key has priority over another node's claim, whose timestamp is <paramref name="claim"/>.</summary>
    public bool HasPriority(byte[] key, long claim, ulong claimantId)
    {
        if (claim == NoClaim || !_claimsByKey.TryGetValue(key, out var localClaim))
            return false;
        var isEarlier = localClaim.ClaimTimestamp == claim ? localWriterId < claimantId : localClaim.ClaimTimestamp < claim;
        return localClaim.State == LookupState.Computing || isEarlier;
    }

    /// <summary>
    /// Handles a new entry: completes the lookups that wait for its key, or marks a running computation for that key as superseded.
    /// </summary>
    public void OnEntry(CacheEntry entry, TimeSpan now)
    {
        if (_readsByKey.Count > 0 && _readsByKey.TryGetValue(entry.Key, out var read) && entry.IsLiveAt(now))
            CompleteWithEntry(read, entry);
        if (_claimsByKey.Count == 0 || !_claimsByKey.TryGetValue(entry.Key, out var claim))
            return;
        if (claim.State == LookupState.Computing)
            SupersedeUnlessWriteIsOlder(claim, entry.Version.Timestamp);
        else if (entry.IsLiveAt(now))
            CompleteWithEntry(claim, entry);
    }

    /// <summary>
    /// Handles missed writes up to <paramref name="timestamp"/>. Their keys are unknown, so all computations that had started by then are
    /// marked as superseded.
    /// </summary>
    public void OnMissedWrites(long timestamp)
    {
        foreach (var claim in _claimsByKey.Values)
        {
            if (claim.State == LookupState.Computing)
                SupersedeUnlessWriteIsOlder(claim, timestamp);
        }
    }

    /// <summary>
    /// Records that a member is busy, or has declined (it offers no value and does not object). If the response had a usable value,
    /// <see cref="OnEntry"/> has already completed the lookup.
    /// </summary>
    public void OnResponse(ulong senderId, long id, bool isBusy, TimeSpan now)
    {
        if (!_pendingById.TryGetValue(id, out var lookup) || lookup.DecliningMembers.Contains(senderId))
            return;
        var responders = isBusy && lookup.ClaimTimestamp != NoClaim ? lookup.BusyMembers : lookup.DecliningMembers;
        if (!responders.Contains(senderId) && responders.Count < RemoteWriterSet.MaxWriters)
            responders.Add(senderId);
        TryCompleteAsMiss(lookup, now);
    }

    /// <summary>
    /// Re-evaluates all lookups after a membership change. If a member has left, all remaining members may already have responded. If a
    /// member has joined, the requests must be sent again.
    /// </summary>
    public void OnMembersChanged(TimeSpan now)
    {
        foreach (var lookup in _pendingById.Values)
        {
            if (!TryCompleteAsMiss(lookup, now))
                QueueRequest(lookup);
        }
    }

    /// <summary>
    /// Resends requests, and enforces two timeouts. Each member must respond once per round, which lasts <c>ResponseTimeoutTicks</c>. A busy
    /// member must deliver the value within <c>FactoryTimeoutTicks</c>.
    /// </summary>
    public void OnTick(long tick, TimeSpan now)
    {
        foreach (var lookup in _pendingById.Values)
        {
            if (!AreKnownPeersConnected)
                lookup.RoundStartTick = tick;
            else if (tick - lookup.RoundStartTick > settings.ResponseTimeoutTicks)
                EndResponseRound(lookup, tick);
            var ageInTicks = tick - lookup.StartTick;
            if (lookup.BusyMembers.Count > 0 && ageInTicks > settings.FactoryTimeoutTicks)
                CompleteAsMiss(lookup, now); // stop waiting for the other node's factory, and compute the value here
            else if (!TryCompleteAsMiss(lookup, now) && ageInTicks > 1)
                QueueRequest(lookup); // resend, because at least one full tick has passed
        }
    }

    public void DequeueRequests(List<LookupRequest> requests)
    {
        var bytes = 0;
        while (bytes < settings.TargetMessageBytes && _sendQueue.TryDequeue(out var lookup))
        {
            lookup.IsRequestQueued = false;
            if (!_pendingById.ContainsKey(lookup.Id))
                continue;
            requests.Add(new LookupRequest(lookup.Id, lookup.Key, lookup.ClaimTimestamp));
            bytes += lookup.Key.Length + CacheRecord.OverheadBytes;
        }
    }

    private void EndResponseRound(Lookup lookup, long tick)
    {
        foreach (var writer in remoteWriters.All)
        {
            if (writer.IsMember && !lookup.DecliningMembers.Contains(writer.Id) && !lookup.BusyMembers.Contains(writer.Id))
                writer.DisconnectIfStalled(tick, settings.ResponseTimeoutTicks);
        }

        lookup.BusyMembers.Clear(); // they must respond again in the next round
        lookup.RoundStartTick = tick;
    }

    private void QueueRequest(Lookup lookup)
    {
        if (lookup.IsRequestQueued || _sendQueue.Count >= CacheSettings.MaxPendingCount)
            return;
        lookup.IsRequestQueued = true;
        _sendQueue.Enqueue(lookup);
    }

    private bool TryCompleteAsMiss(Lookup lookup, TimeSpan now)
    {
        if (!AreKnownPeersConnected || remoteWriters.All.Any(w => w.IsMember && !lookup.DecliningMembers.Contains(w.Id)))
            return false;
        CompleteAsMiss(lookup, now);
        return true;
    }

    /// <summary>Stops waiting for the members. A read returns no value, and a claim may now run its value factory.</summary>
    private void CompleteAsMiss(Lookup lookup, TimeSpan now)
    {
        if (lookup.ClaimTimestamp == NoClaim)
        {
            lookup.State = LookupState.Missing;
            Remove(lookup);
        }
        else
        {
            lookup.FactoryStartTimestamp = clock.IssueTimestamp(now);
            lookup.State = LookupState.Computing;
            _pendingById.Remove(lookup.Id); // the claim stays in _claimsByKey while the factory runs
        }

        CompletedLookups.Enqueue(lookup);
    }

    private void CompleteWithEntry(Lookup lookup, CacheEntry entry)
    {
        lookup.State = LookupState.Found;
        lookup.FoundEntry = entry;
        Remove(lookup);
        CompletedLookups.Enqueue(lookup);
    }

    private void SupersedeUnlessWriteIsOlder(Lookup lookup, long writeTimestamp)
    {
        if (writeTimestamp < lookup.FactoryStartTimestamp)
            return;
        lookup.State = LookupState.Superseded;
        Remove(lookup); // later callers must not receive the possibly stale value
    }
}
