using Mosaik.Collections.Protocol;

namespace Mosaik.Caching.Protocol;

/// <summary>
/// This node's pending lookups, which query the other members after a local cache miss. The Ricart-Agrawala algorithm selects the one node
/// that runs the value factory. A node that wants to compute a value sends a timestamped claim, and proceeds once all members have declined
/// to compute it. A member responds "busy" instead if it is computing the value or has an earlier claim.
/// </summary>
/// <remarks>Enumeration is deterministic, because dictionaries enumerate in slot order, which does not depend on hash codes.</remarks>
internal sealed class LookupSet(ulong self, CacheSettings settings, WriterSet writers, CacheClock clock)
{
    private readonly Dictionary<long, Lookup> _pending = [];
    private readonly Dictionary<byte[], Lookup> _reads = new(KeyBytes.Comparer);
    private readonly Dictionary<byte[], Lookup> _claims = new(KeyBytes.Comparer);
    private readonly Queue<Lookup> _due = [];
    private long _lastId;

    /// <summary>The lookups that are no longer waiting for responses. The driver drains this queue.</summary>
    public Queue<Lookup> Completed { get; } = [];

    /// <summary>
    /// Whether this node has connected to the peers discovered so far, or has timed out. Until then, a lookup cannot conclude that no node
    /// has the value.
    /// </summary>
    public bool AreKnownPeersConnected { get; set; }

    public bool HasPending => _pending.Count > 0;

    public bool HasDue => _due.Count > 0;

    /// <summary>Starts a lookup, or returns the pending lookup for the key.</summary>
    public Lookup Start(byte[] key, bool hasFactory, long tick, TimeSpan now)
    {
        var table = hasFactory ? _claims : _reads;
        if (table.TryGetValue(key, out var lookup))
            return lookup;
        lookup = new Lookup(++_lastId, key, hasFactory ? clock.Next(now) : 0, tick);
        table.Add(key, lookup);
        _pending.Add(lookup.Id, lookup);
        if (_pending.Count > CacheSettings.MaxPending)
            CompleteAsMiss(lookup, now);
        else if (!TryCompleteAsMiss(lookup, now))
            QueueRequest(lookup);
        return lookup;
    }

    /// <summary>Removes a lookup that has finished or has no more waiters.</summary>
    public void Remove(Lookup lookup)
    {
        _pending.Remove(lookup.Id);
        var table = lookup.ClaimTimestamp == 0 ? _reads : _claims;
        if (table.TryGetValue(lookup.Key, out var current) && current == lookup)
            table.Remove(lookup.Key);
    }

    /// <summary>Whether this node's claim on a key has priority over another node's claim.</summary>
    public bool HasPriority(byte[] key, long claim, ulong claimant) =>
        claim != 0 && _claims.TryGetValue(key, out var own)
        && (own.State == LookupState.Computing || (own.ClaimTimestamp != claim ? own.ClaimTimestamp < claim : self < claimant));

    /// <summary>
    /// Handles a new entry: completes the lookups that wait for its key, or marks a running computation for that key as superseded.
    /// </summary>
    public void OnEntry(CacheEntry entry, TimeSpan now)
    {
        if (_reads.Count > 0 && _reads.TryGetValue(entry.Key, out var read) && entry.IsLiveAt(now))
            CompleteWithEntry(read, entry);
        if (_claims.Count == 0 || !_claims.TryGetValue(entry.Key, out var claim))
            return;
        if (claim.State == LookupState.Computing)
            Supersede(claim, entry.Version.Timestamp);
        else if (entry.IsLiveAt(now))
            CompleteWithEntry(claim, entry);
    }

    /// <summary>
    /// Handles missed writes up to <paramref name="timestamp"/>. Their keys are unknown, so all computations that had started by then are
    /// marked as superseded.
    /// </summary>
    public void OnMissed(long timestamp)
    {
        foreach (var claim in _claims.Values)
        {
            if (claim.State == LookupState.Computing)
                Supersede(claim, timestamp);
        }
    }

    /// <summary>Records a response that did not contain a value.</summary>
    public void OnResponse(ulong from, long id, bool isBusy, TimeSpan now)
    {
        if (!_pending.TryGetValue(id, out var lookup) || lookup.Declined.Contains(from))
            return;
        var responders = isBusy && lookup.ClaimTimestamp != 0 ? lookup.Busy : lookup.Declined;
        if (!responders.Contains(from) && responders.Count < WriterSet.MaxWriters)
            responders.Add(from);
        TryCompleteAsMiss(lookup, now);
    }

    /// <summary>
    /// Re-evaluates all lookups after a membership change. If a member has left, all remaining members may already have responded. If a
    /// member has joined, the requests must be sent again.
    /// </summary>
    public void OnMembersChanged(TimeSpan now)
    {
        foreach (var lookup in _pending.Values)
        {
            if (!TryCompleteAsMiss(lookup, now))
                QueueRequest(lookup);
        }
    }

    /// <summary>Resends lookup requests, and times out unresponsive members and remote value factories.</summary>
    public void OnTick(long tick, TimeSpan now)
    {
        foreach (var lookup in _pending.Values)
        {
            if (!AreKnownPeersConnected)
                lookup.RoundStartedAt = tick;
            else if (tick - lookup.RoundStartedAt > settings.ResponseTicks)
                EndRound(lookup, tick);
            if (lookup.Busy.Count > 0 && tick - lookup.StartedAt > settings.FactoryTicks)
                CompleteAsMiss(lookup, now);
            else if (!TryCompleteAsMiss(lookup, now) && tick - lookup.StartedAt > 1)
                QueueRequest(lookup);
        }
    }

    public void TakeDue(List<LookupRequest> requests)
    {
        for (var bytes = 0; bytes < settings.MessageBytes && _due.TryDequeue(out var lookup);)
        {
            lookup.IsRequestQueued = false;
            if (!_pending.ContainsKey(lookup.Id))
                continue;
            requests.Add(new LookupRequest(lookup.Id, lookup.Key, lookup.ClaimTimestamp));
            bytes += lookup.Key.Length + CacheRecord.Overhead;
        }
    }

    private void EndRound(Lookup lookup, long tick)
    {
        foreach (var writer in writers.All)
        {
            if (writer.IsMember && !lookup.Declined.Contains(writer.Id) && !lookup.Busy.Contains(writer.Id))
                writer.SuspectIfStalled(tick, settings.ResponseTicks);
        }

        lookup.Busy.Clear();
        lookup.RoundStartedAt = tick;
    }

    private void QueueRequest(Lookup lookup)
    {
        if (lookup.IsRequestQueued || _due.Count >= CacheSettings.MaxPending)
            return;
        lookup.IsRequestQueued = true;
        _due.Enqueue(lookup);
    }

    private bool TryCompleteAsMiss(Lookup lookup, TimeSpan now)
    {
        if (!AreKnownPeersConnected || writers.All.Any(w => w.IsMember && !lookup.Declined.Contains(w.Id)))
            return false;
        CompleteAsMiss(lookup, now);
        return true;
    }

    private void CompleteAsMiss(Lookup lookup, TimeSpan now)
    {
        if (lookup.ClaimTimestamp == 0)
        {
            lookup.State = LookupState.Missing;
            Remove(lookup);
        }
        else
        {
            (lookup.State, lookup.ComputingSince) = (LookupState.Computing, clock.Next(now));
            _pending.Remove(lookup.Id);
        }

        Completed.Enqueue(lookup);
    }

    private void CompleteWithEntry(Lookup lookup, CacheEntry entry)
    {
        (lookup.State, lookup.Entry) = (LookupState.Found, entry);
        Remove(lookup);
        Completed.Enqueue(lookup);
    }

    private void Supersede(Lookup lookup, long timestamp)
    {
        if (timestamp < lookup.ComputingSince)
            return;
        lookup.State = LookupState.Superseded;
        Remove(lookup); // later callers must not receive the possibly stale value
    }
}
