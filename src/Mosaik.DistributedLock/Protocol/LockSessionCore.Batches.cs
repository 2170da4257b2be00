namespace Mosaik.DistributedLock.Protocol;

// Builds the command batches. An abandoned request blocks its lock until its release is committed, so under overload such requests could
// block it permanently. The session prevents this locally, because a new rule in the table would make an upgrade irreversible
// (docs/web/locks.md#overload).
internal sealed partial class LockSessionCore
{
    private const int MaxBatch = 1024;

    /// <summary>Callers that all give up within a round trip would otherwise pass a lock among themselves forever, and starve all other waiters.</summary>
    private const int MaxWastedGrants = 4;

    /// <summary>How many more new waiters than it has permits a congested target gets in one batch.</summary>
    private const int SpareWaiters = 4;

    private static readonly TimeSpan CongestionTime = TimeSpan.FromSeconds(1);

    // The targets that were recently granted to a caller that had given up, and until when they count as congested.
    private readonly Dictionary<object, TimeSpan> _congested = [];

    /// <summary>Returns the next batch. It may also refuse claims, which adds to <see cref="Events"/>.</summary>
    public List<LockCommand> TakeCommands()
    {
        var postponed = _congested.Count > 0 ? RelieveCongestion() : null;
        List<LockCommand> commands = [];
        List<Claim> refused = [];
        var planned = new Dictionary<string, (int All, int NotReading)>(StringComparer.Ordinal);
        var needsRoundTrip = Now >= RenewalAt;
        foreach (var claim in _unsent.TakeWhile(_ => commands.Count < MaxBatch).Select(number => _claims[number]))
        {
            if (postponed?.Contains(claim) == true)
                continue;
            if (claim is { Waits: false, WasSent: false, Ticket: { } ticket } && !_tickets.TryPlan(ticket, planned))
            {
                // This node's table may lag. Once this batch is applied, the table has every release that preceded the call.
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

    /// <summary>Returns a command for a retry. An acquisition whose caller no longer waits becomes a renewal.</summary>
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
    /// In an overloaded queue, the first waiter is always the one that is just timing out. New callers therefore take over such places. Their
    /// request repeats the original one, so the table reports a grant again if it has already made one.
    /// </summary>
    /// <returns>The new waiters that this batch omits, because their commands would only delay the releases.</returns>
    private HashSet<Claim> RelieveCongestion()
    {
        HashSet<Claim> postponed = [];
        foreach (var claims in _unsent.Select(number => _claims[number]).ToLookup(static claim => claim.Target).Where(claims => _congested.GetValueOrDefault(claims.Key) > Now))
        {
            // The newest waiters have the most time left. The oldest is sent too, so that a patient caller does not starve.
            var waiters = claims.Where(static claim => claim is { Waits: true, WasSent: false }).ToList();
            var permits = claims.Key is Ticket ticket ? ticket.Kind == TicketKind.Read ? MaxBatch : ticket.Permits : 1;
            var limit = Math.Clamp(permits, 1, MaxBatch) + SpareWaiters;
            postponed.UnionWith(waiters.Skip(1).SkipLast(limit));
            if (waiters.Count > limit + 1)
                _congested[claims.Key] = Now + CongestionTime;
            var places = claims.Where(static claim => claim is { HasGivenUp: true, WastedGrants: < MaxWastedGrants });
            foreach (var (abandoned, successor) in places.Zip(waiters.TakeLast(limit)))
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
