namespace Mosaik.DistributedLock.Protocol;

// Builds the command batches from the claims (this session's lock requests). A request whose caller has stopped waiting blocks the lock
// until its release is committed. Under overload, a steady flow of such requests could block the lock permanently. The session prevents
// this locally, because changing the replicated table's rules would prevent rolling back an upgrade (docs/protocol/locks.md#overload).
internal sealed partial class LockSessionCore
{
    private const int MaxBatchSize = 1024;

    /// <summary>
    /// A grant is wasted if the caller has already stopped waiting. After this many wasted grants, a queue position is released instead of
    /// reused. Otherwise, callers that all time out within a round trip could occupy the position forever and starve all other waiters.
    /// </summary>
    private const int MaxWastedGrants = 4;

    /// <summary>For a congested lock, this node keeps one recent waiter per permit in the queue, plus this many.</summary>
    private const int ExtraWaiterCount = 4;

    private static readonly TimeSpan CongestionDuration = TimeSpan.FromSeconds(1);

    // Maps each congested lock or semaphore (Claim.Target) to the time until which it is treated as congested. A wasted grant marks the
    // target as congested.
    private readonly Dictionary<object, TimeSpan> _congestedUntil = [];

    /// <summary>
    /// Returns the next batch of commands. This method may also reject requests, and reports each rejection in <see cref="Events"/>.
    /// </summary>
    public List<LockCommand> TakeCommands()
    {
        var throttledClaims = _congestedUntil.Count > 0 ? RelieveCongestion() : null;
        List<LockCommand> commands = [];
        List<Claim> rejectedClaims = [];
        var plannedCounts = new Dictionary<string, (int Total, int NonReaders)>(StringComparer.Ordinal);
        var needsRoundTrip = Now >= RenewalAt;
        foreach (var claim in _unsentRequests.TakeWhile(_ => commands.Count < MaxBatchSize).Select(number => _claims[number]))
        {
            if (throttledClaims?.Contains(claim) == true)
                continue;
            // Only claims on a semaphore or a reader-writer lock have an AccessRequest.
            if (claim is { CanWait: false, WasSent: false, AccessRequest: { } access } && !_accessQueues.TryReserve(access, plannedCounts))
            {
                // The local table shows the resource as held, but may be stale. Defer the request once: after this batch is applied, the
                // local table reflects every release that preceded the acquire call. If the resource is still held then, reject the
                // request.
                if (claim.IsDeferred)
                    rejectedClaims.Add(claim);
                else
                    claim.IsDeferred = needsRoundTrip = true;
                continue;
            }

            var verb = claim.Phase == ClaimPhase.Releasing ? LockVerb.Release : claim.CanWait ? LockVerb.Acquire : LockVerb.TryAcquire;
            commands.Add(new LockCommand(verb, localSessionId, Now, _lease, claim.RequestNumber, verb == LockVerb.Release ? "" : claim.Name));
            claim.WasSent = true;
        }

        commands.ForEach(command => _unsentRequests.Remove(command.Request));
        rejectedClaims.ForEach(claim => Remove(claim, ClaimEvent.Unavailable));
        if (commands.Count == 0 && needsRoundTrip)
            commands.Add(new LockCommand(LockVerb.Renew, localSessionId, Now, _lease));
        commands.AddRange(_leases.GetExpired(Now).Select(static lease => new LockCommand(LockVerb.Expire, lease.Holder, lease.Renewal)));
        return commands;
    }

    /// <summary>
    /// Returns the command to send on a retry. An acquire command whose caller has stopped waiting is replaced by a lease renewal.
    /// </summary>
    public LockCommand RebuildForRetry(LockCommand command) =>
        command.Verb is LockVerb.Acquire or LockVerb.TryAcquire && _claims.GetValueOrDefault(command.Request) is null or { Phase: ClaimPhase.Releasing }
            ? new LockCommand(LockVerb.Renew, localSessionId, command.RenewedAt, _lease)
            : command;

    private void RecordGrantToAbandonedClaim(Claim claim)
    {
        claim.WastedGrantCount++;
        if (_congestedUntil.Count < MaxBatchSize)
            _congestedUntil[claim.Target] = Now + CongestionDuration;
    }

    /// <summary>
    /// Gives the queue positions of timed-out callers to new callers, because in an overloaded queue a waiter reaches the front just as it
    /// times out. The new caller resends the original request, so the table repeats the grant notification if it has already granted the
    /// lock.
    /// </summary>
    /// <returns>The new waiters that this batch omits, because their commands would only delay the releases.</returns>
    private HashSet<Claim> RelieveCongestion()
    {
        HashSet<Claim> throttledClaims = [];
        var queuedCounts = _claims.Values.Where(static claim => claim is { WasSent: true, Phase: ClaimPhase.Requested or ClaimPhase.AwaitingAdmission })
            .CountBy(static claim => claim.Target).ToDictionary();
        foreach (var claims in _unsentRequests.Select(number => _claims[number]).ToLookup(static claim => claim.Target).Where(claims => _congestedUntil.GetValueOrDefault(claims.Key) > Now))
        {
            // Send the newest waiters, which have the most time left. Also send the oldest waiter, so that a caller with a long timeout
            // does not starve.
            var waiters = claims.Where(static claim => claim is { CanWait: true, WasSent: false }).ToList();
            var permits = claims.Key is AccessRequest access ? access.Kind == AccessKind.Read ? MaxBatchSize : access.MaxPermits : 1;
            var limit = Math.Max(0, Math.Clamp(permits, 1, MaxBatchSize) + ExtraWaiterCount - queuedCounts.GetValueOrDefault(claims.Key));
            throttledClaims.UnionWith(waiters.Skip(1).SkipLast(limit));
            if (waiters.Count > limit + 1)
                _congestedUntil[claims.Key] = Now + CongestionDuration;
            var abandonedClaims = claims.Where(static claim => claim is { IsAbandoned: true, WastedGrantCount: < MaxWastedGrants });
            foreach (var (abandonedClaim, successor) in abandonedClaims.Zip(waiters.TakeLast(limit)))
            {
                Remove(abandonedClaim, ClaimEvent.Released);
                _claims.Remove(successor.RequestNumber);
                _unsentRequests.Remove(successor.RequestNumber);
                successor.TakeOverQueuePosition(abandonedClaim);
                _claims.Add(successor.RequestNumber, successor);
                _unsentRequests.Add(successor.RequestNumber);
            }
        }

        foreach (var (target, _) in _congestedUntil.Where(entry => entry.Value <= Now))
            _congestedUntil.Remove(target);
        return throttledClaims;
    }
}
