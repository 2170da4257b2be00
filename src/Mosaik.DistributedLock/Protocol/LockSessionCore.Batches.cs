namespace Mosaik.DistributedLock.Protocol;

// Builds the command batches. A request whose caller has stopped waiting blocks the lock until the request's release is committed. Under
// overload, a steady flow of such requests could block the lock permanently. The session prevents this locally, because changing the rules
// of the replicated table would make it impossible to roll back an upgrade (docs/protocol/locks.md#overload).
internal sealed partial class LockSessionCore
{
    private const int MaxBatch = 1024;

    /// <summary>
    /// A grant is wasted if the caller has already stopped waiting. After this many wasted grants, a queue position is released instead of
    /// reused. Otherwise, callers that all time out within a round trip could occupy the position forever and starve all other waiters.
    /// </summary>
    private const int MaxWastedGrants = 4;

    /// <summary>For a congested lock, this node keeps one recent waiter per permit in the queue, plus this many.</summary>
    private const int ExtraWaiters = 4;

    private static readonly TimeSpan CongestionTime = TimeSpan.FromSeconds(1);

    // Maps each congested lock or semaphore (Claim.Target) to the time until which it is treated as congested. A wasted grant marks the
    // target as congested.
    private readonly Dictionary<object, TimeSpan> _congested = [];

    /// <summary>
    /// Returns the next batch of commands. This method may also reject requests, and reports each rejection in <see cref="Events"/>.
    /// </summary>
    public List<LockCommand> TakeCommands()
    {
        var postponed = _congested.Count > 0 ? RelieveCongestion() : null;
        List<LockCommand> commands = [];
        List<Claim> refused = [];
        var planned = new Dictionary<string, (int Total, int NonReaders)>(StringComparer.Ordinal);
        var needsRoundTrip = Now >= RenewalAt;
        foreach (var claim in _unsent.TakeWhile(_ => commands.Count < MaxBatch).Select(number => _claims[number]))
        {
            if (postponed?.Contains(claim) == true)
                continue;
            if (claim is { Waits: false, WasSent: false, Ticket: { } ticket } && !_tickets.TryPlan(ticket, planned))
            {
                // The local table shows the resource as held, but may be stale. Defer the request once: after this batch is applied, the
                // local table reflects every release that preceded the acquire call. If the resource is still held then, reject the
                // request.
                if (claim.IsDeferred)
                    refused.Add(claim);
                else
                    claim.IsDeferred = needsRoundTrip = true;
                continue;
            }

            var verb = claim.Phase == ClaimPhase.Releasing ? LockVerb.Release : claim.Waits ? LockVerb.Acquire : LockVerb.TryAcquire;
            commands.Add(new LockCommand(verb, self, Now, _lease, claim.Number, verb == LockVerb.Release ? "" : claim.Name));
            claim.WasSent = true;
        }

        commands.ForEach(command => _unsent.Remove(command.Request));
        refused.ForEach(claim => Remove(claim, ClaimEvent.Unavailable));
        if (commands.Count == 0 && needsRoundTrip)
            commands.Add(new LockCommand(LockVerb.Renew, self, Now, _lease));
        commands.AddRange(_leases.GetExpired(Now).Select(static lease => new LockCommand(LockVerb.Expire, lease.Holder, lease.Renewal)));
        return commands;
    }

    /// <summary>
    /// Returns the command to send on a retry. An acquire command whose caller has stopped waiting is replaced by a lease renewal.
    /// </summary>
    public LockCommand Rebuild(LockCommand command) =>
        command.Verb is LockVerb.Acquire or LockVerb.TryAcquire && _claims.GetValueOrDefault(command.Request) is null or { Phase: ClaimPhase.Releasing }
            ? new LockCommand(LockVerb.Renew, self, command.RenewedAt, _lease)
            : command;

    private void RecordWastedGrant(Claim claim)
    {
        claim.WastedGrants++;
        if (_congested.Count < MaxBatch)
            _congested[claim.Target] = Now + CongestionTime;
    }

    /// <summary>
    /// Gives the queue positions of timed-out callers to new callers, because in an overloaded queue a waiter reaches the front just as it
    /// times out. The new caller resends the original request, so the table repeats the grant notification if it has already granted the
    /// lock.
    /// </summary>
    /// <returns>The new waiters that this batch omits, because their commands would only delay the releases.</returns>
    private HashSet<Claim> RelieveCongestion()
    {
        HashSet<Claim> postponed = [];
        var queued = _claims.Values.Where(static claim => claim is { WasSent: true, Phase: ClaimPhase.Requested or ClaimPhase.Queued })
            .CountBy(static claim => claim.Target).ToDictionary();
        foreach (var claims in _unsent.Select(number => _claims[number]).ToLookup(static claim => claim.Target).Where(claims => _congested.GetValueOrDefault(claims.Key) > Now))
        {
            // Send the newest waiters, which have the most time left. Also send the oldest waiter, so that a caller with a long timeout
            // does not starve.
            var waiters = claims.Where(static claim => claim is { Waits: true, WasSent: false }).ToList();
            var permits = claims.Key is Ticket ticket ? ticket.Kind == TicketKind.Read ? MaxBatch : ticket.Permits : 1;
            var limit = Math.Max(0, Math.Clamp(permits, 1, MaxBatch) + ExtraWaiters - queued.GetValueOrDefault(claims.Key));
            postponed.UnionWith(waiters.Skip(1).SkipLast(limit));
            if (waiters.Count > limit + 1)
                _congested[claims.Key] = Now + CongestionTime;
            var abandonedClaims = claims.Where(static claim => claim is { HasGivenUp: true, WastedGrants: < MaxWastedGrants });
            foreach (var (abandoned, successor) in abandonedClaims.Zip(waiters.TakeLast(limit)))
            {
                Remove(abandoned, ClaimEvent.Released);
                _claims.Remove(successor.Number);
                _unsent.Remove(successor.Number);
                successor.TakePlaceOf(abandoned);
                _claims.Add(successor.Number, successor);
                _unsent.Add(successor.Number);
            }
        }

        foreach (var (target, _) in _congested.Where(entry => entry.Value <= Now))
            _congested.Remove(target);
        return postponed;
    }
}
