namespace Mosaik.DistributedLock.Protocol;

// Builds the command batches that this process (one session) sends to the replicated lock table, and protects locks against overload.
// A Claim is the local state of one acquire call, and its request number identifies it in the table. _unsentRequests has the numbers of
// the claims whose acquire or release must still be sent.
//
// A claim is abandoned when its caller stops waiting. If the table still grants the lock, the grant is wasted: the lock is blocked until the
// release is committed. Under overload, every waiter could time out just before its turn. A wasted grant therefore marks the lock as
// congested. For a congested lock, the session sends only a few new waiters, and gives them the queue positions of abandoned claims.
// The table itself does not do this, because changing its rules would prevent rolling back an upgrade (docs/protocol/locks.md#overload).
internal sealed partial class LockSessionCore
{
    private const int MaxBatchSize = 1024;

    /// <summary>
    /// After this many wasted grants, a queue position is released instead of reused. Otherwise, callers that all time out within a round
    /// trip could occupy the position forever and starve all other waiters.
    /// </summary>
    private const int MaxWastedGrants = 4;

    /// <summary>For a congested lock, this node keeps one recent waiter per permit in the queue, plus this many.</summary>
    private const int ExtraWaiterCount = 4;

    private static readonly TimeSpan CongestionDuration = TimeSpan.FromSeconds(1);

    // The key is Claim.Target: the name of an exclusive lock, or the AccessRequest for a semaphore or reader-writer lock.
    private readonly Dictionary<object, TimeSpan> _congestedUntil = [];

    /// <summary>Returns the next batch of commands. May also reject try-acquire requests, and reports them in <see cref="Events"/>.</summary>
    public List<LockCommand> TakeCommands()
    {
        var throttledClaims = _congestedUntil.Count > 0 ? RelieveCongestion() : null;
        List<LockCommand> commands = [];
        List<Claim> rejectedClaims = [];

        // The queue length of each semaphore and reader-writer lock, including the requests in this batch so far.
        var plannedCounts = new Dictionary<string, (int Total, int NonReaders)>(StringComparer.Ordinal);
        var needsRoundTrip = Now >= RenewalAt; // an acquire or release renews the session's lease too, so only an empty batch needs a Renew
        foreach (var claim in _unsentRequests.TakeWhile(_ => commands.Count < MaxBatchSize).Select(number => _claims[number]))
        {
            if (throttledClaims is not null && throttledClaims.Contains(claim))
                continue;
            // A try-acquire of a semaphore or reader-writer lock is sent only if the local table shows that it can succeed.
            if (claim is { CanWait: false, WasSent: false, AccessRequest: { } access } && !_accessQueues.TryReserve(access, plannedCounts))
            {
                // The local table may be stale, so defer the request once before rejecting it. After a round trip, the table reflects every
                // release that preceded the acquire call.
                if (claim.IsDeferred)
                    rejectedClaims.Add(claim);
                else
                    needsRoundTrip = true;
                claim.IsDeferred = true;
                continue;
            }

            var acquireVerb = claim.CanWait ? LockVerb.Acquire : LockVerb.TryAcquire;
            commands.Add(claim.Phase == ClaimPhase.Releasing
                ? new LockCommand(LockVerb.Release, localSessionId, Now, _lease, claim.RequestNumber, Name: "")
                : new LockCommand(acquireVerb, localSessionId, Now, _lease, claim.RequestNumber, claim.Name));
            claim.WasSent = true;
        }

        commands.ForEach(command => _unsentRequests.Remove(command.Request));
        rejectedClaims.ForEach(claim => Remove(claim, ClaimEvent.Unavailable));
        if (commands.Count == 0 && needsRoundTrip)
            commands.Add(new LockCommand(LockVerb.Renew, localSessionId, Now, _lease));

        // Also ask the table to remove the sessions whose leases have expired.
        commands.AddRange(_leases.GetExpired(Now).Select(static lease => new LockCommand(LockVerb.Expire, lease.Holder, lease.Renewal)));
        return commands;
    }

    /// <summary>Returns the command to send on a retry. An acquire whose caller has stopped waiting becomes a lease renewal.</summary>
    public LockCommand RebuildForRetry(LockCommand command) =>
        command.Verb is LockVerb.Acquire or LockVerb.TryAcquire
        && _claims.GetValueOrDefault(command.Request) is null or { Phase: ClaimPhase.Releasing }
            ? new LockCommand(LockVerb.Renew, localSessionId, command.RenewedAt, _lease)
            : command;

    private void RecordGrantToAbandonedClaim(Claim claim)
    {
        claim.WastedGrantCount++;
        if (_congestedUntil.Count < MaxBatchSize) // bounds the dictionary's size
            _congestedUntil[claim.Target] = Now + CongestionDuration;
    }

    /// <summary>Limits the new waiters of each congested lock, and gives them the queue positions of abandoned claims.</summary>
    /// <returns>The new waiters that this batch omits, because their commands would only delay the releases.</returns>
    private HashSet<Claim> RelieveCongestion()
    {
        HashSet<Claim> throttledClaims = [];

        // Per lock, the claims that were sent and are still waiting.
        var queuedCounts = _claims.Values
            .Where(static claim => claim is { WasSent: true, Phase: ClaimPhase.Requested or ClaimPhase.AwaitingAdmission })
            .CountBy(static claim => claim.Target).ToDictionary();
        var unsentByTarget = _unsentRequests.Select(number => _claims[number]).ToLookup(static claim => claim.Target);
        foreach (var claims in unsentByTarget.Where(claims => _congestedUntil.GetValueOrDefault(claims.Key) > Now))
        {
            // Fill the free slots with the newest waiters, which have the most time left. Also send the oldest waiter, so that a caller with
            // a long timeout does not starve.
            var waiters = claims.Where(static claim => claim is { CanWait: true, WasSent: false }).ToList();
            var freeSlots = Math.Max(0, GetPermitCount(claims.Key) + ExtraWaiterCount - queuedCounts.GetValueOrDefault(claims.Key));
            throttledClaims.UnionWith(waiters.Skip(1).SkipLast(freeSlots));
            if (waiters.Count > freeSlots + 1) // some waiters were throttled
                _congestedUntil[claims.Key] = Now + CongestionDuration;
            var abandonedClaims = claims.Where(static claim => claim is { IsAbandoned: true, WastedGrantCount: < MaxWastedGrants });
            foreach (var (abandonedClaim, successor) in abandonedClaims.Zip(waiters.TakeLast(freeSlots)))
                TransferQueuePosition(abandonedClaim, successor);
        }

        foreach (var (target, _) in _congestedUntil.Where(entry => entry.Value <= Now))
            _congestedUntil.Remove(target);
        return throttledClaims;
    }

    private static int GetPermitCount(object target) => target switch
    {
        AccessRequest { Kind: AccessKind.Read } => MaxBatchSize, // readers do not exclude each other
        AccessRequest access => Math.Clamp(access.MaxPermits, 1, MaxBatchSize),
        _ => 1,
    };

    /// <summary>The successor adopts the abandoned request's number and resends it, so that the table repeats any grant it has made.</summary>
    private void TransferQueuePosition(Claim abandonedClaim, Claim successor)
    {
        Remove(abandonedClaim, ClaimEvent.Released);
        _claims.Remove(successor.RequestNumber);
        _unsentRequests.Remove(successor.RequestNumber);
        successor.TakeOverQueuePosition(abandonedClaim);
        _claims.Add(successor.RequestNumber, successor);
        _unsentRequests.Add(successor.RequestNumber);
    }
}
