using Mosaik.Groups;
using Mosaik.Waiting;

namespace Mosaik.DistributedLock.Protocol;

/// <summary>
/// The lock session of one process. The session tracks each local request as a <see cref="Claim"/>, turns the requests into commands for
/// the replicated lock table, renews its own lease, and expires the leases of unresponsive processes.
/// </summary>
/// <remarks>
/// Every command renews the session's lease (see <see cref="LeaseTracker"/>). The driver must set <see cref="Now"/> before each call. It
/// executes one batch from <see cref="TakeCommands"/> at a time, and retries the batch until it is applied.
/// </remarks>
/// <param name="self">The session id.</param>
/// <param name="lease">The lease duration.</param>
internal sealed partial class LockSessionCore(ulong self, TimeSpan lease) : ILockObserver
{
    private readonly SortedDictionary<ulong, Claim> _claims = [];
    private readonly SortedSet<ulong> _unsent = [];
    private readonly List<Claim> _granted = [];
    private readonly LeaseTracker _leases = new(self, lease);
    private readonly TicketQueuesCore _tickets = new();
    private readonly TimeSpan _lease = lease;
    private ulong _lastNumber;
    private int _heldCount;

    /// <summary>The monotonic time, starting at zero.</summary>
    public TimeSpan Now { get; set; }

    /// <summary>The events to deliver to callers, in order.</summary>
    public Queue<(Claim Claim, ClaimEvent Event)> Events { get; } = new();

    public int Count => _claims.Count;

    /// <summary>When the held locks are lost unless the lease is renewed. Call <see cref="Advance"/> at that time.</summary>
    public TimeSpan LossDeadline => _heldCount > 0 ? _leases.ValidUntil : TimeSpan.MaxValue;

    /// <summary>When <see cref="TakeCommands"/> next has commands to return.</summary>
    public TimeSpan NextCommandAt => _unsent.Count > 0 ? TimeSpan.Zero : TimeSpan.FromTicks(Math.Min(RenewalAt.Ticks, _leases.NextExpiration.Ticks));

    private TimeSpan RenewalAt => _claims.Count > 0 ? _leases.RenewAt : TimeSpan.MaxValue;

    /// <summary>Requests the exclusive lock <paramref name="name"/>, or the access in <paramref name="ticket"/> if that is not null.</summary>
    public Claim Open(string name, bool waits, object caller, Ticket? ticket = null)
    {
        var number = ++_lastNumber;
        var claim = new Claim(number, ticket?.NameOf(self, number) ?? name, waits, caller) { Ticket = ticket };
        _claims.Add(claim.Number, claim);
        _unsent.Add(claim.Number);
        return claim;
    }

    /// <inheritdoc cref="LeaseTracker.SoleHolder"/>
    public void SetSoleMember(bool isSoleMember) => _leases.SoleHolder = isSoleMember ? self : null;

    /// <summary>Releases the claim's lock, or withdraws its request.</summary>
    public void Close(Claim claim)
    {
        if (claim.Phase is ClaimPhase.Releasing or ClaimPhase.Removed)
            return;
        if (!claim.WasSent)
        {
            Remove(claim, ClaimEvent.Released);
            return;
        }

        claim.HasGivenUp = claim is { Waits: true, Phase: not (ClaimPhase.Held or ClaimPhase.Lost) };
        SetPhase(claim, ClaimPhase.Releasing);
        _unsent.Add(claim.Number);
    }

    /// <summary>Reports held locks as lost if the lease has lapsed, and hands out granted locks if it was renewed recently.</summary>
    public void Advance()
    {
        if (Now >= LossDeadline)
            MarkHeldLocksLost();

        Invariant.Always(_heldCount == 0 || Now < _leases.ValidUntil, "no lock is held beyond the lease");

        // Hand out a lock only if enough of the lease remains to use it.
        if (Now >= _leases.FreshUntil)
            return;
        foreach (var claim in _granted.Where(static claim => claim.Phase == ClaimPhase.Granted))
        {
            SetPhase(claim, ClaimPhase.Held);
            Events.Enqueue((claim, ClaimEvent.Held));
        }

        _granted.Clear();
    }

    /// <summary>Drops all claims after the group has stopped on this node.</summary>
    /// <returns>The claims that were still open.</returns>
    public Claim[] Stop()
    {
        MarkHeldLocksLost();
        Claim[] open = [.. _claims.Values];
        foreach (var claim in open)
            SetPhase(claim, ClaimPhase.Removed);
        _claims.Clear();
        _unsent.Clear();
        return open;
    }

    /// <inheritdoc/>
    public void OnRenewed(ulong session, TimeSpan renewedAt, TimeSpan lease)
    {
        // If this process stalled past its lease, its locks are already lost. A late renewal must not restore them.
        if (session == self && Now >= LossDeadline)
            MarkHeldLocksLost();
        _leases.OnRenewed(session, renewedAt, lease, Now);
    }

    /// <inheritdoc/>
    public void OnIdle(ulong session) => _leases.Remove(session);

    /// <inheritdoc/>
    public void OnGranted(ulong session, ulong request, string name, long fencingToken)
    {
        _tickets.Add(session, request, name, fencingToken);
        if (session != self)
            return;
        if (!_claims.TryGetValue(request, out var claim))
        {
            // An acquire command that appeared to have failed was applied after the matching release. No caller is waiting, so release the
            // lock again.
            _claims.Add(request, claim = new Claim(request, name, waits: false, caller: null) { WasSent = true });
            Close(claim);
        }
        else if (claim.HasGivenUp && (claim.Ticket is null || _tickets.IsAdmitted(claim.Ticket, fencingToken)))
        {
            RecordWastedGrant(claim);
        }
        else if (claim.Phase == ClaimPhase.Requested)
        {
            claim.FencingToken = fencingToken;
            if (claim.Ticket is not { } ticket || _tickets.IsAdmitted(ticket, fencingToken))
            {
                Grant(claim);
            }
            else if (claim.Waits)
            {
                claim.Phase = ClaimPhase.Queued;
                _tickets.Wait(ticket, claim);
            }
            else
            {
                claim.IsRefused = true;
                Close(claim);
            }
        }
    }

    /// <inheritdoc/>
    public void OnAbsent(ulong session, ulong request, AbsenceReason reason)
    {
        foreach (var admitted in _tickets.Remove(session, request))
        {
            if (admitted.Phase == ClaimPhase.Queued)
                Grant(admitted);
            else if (admitted.HasGivenUp)
                RecordWastedGrant(admitted);
        }

        if (session != self || !_claims.TryGetValue(request, out var claim))
            return;
        if (claim.Phase is ClaimPhase.Held or ClaimPhase.Lost or ClaimPhase.Releasing)
        {
            Remove(claim, claim.Phase == ClaimPhase.Held ? ClaimEvent.Lost : claim.IsRefused ? ClaimEvent.Unavailable : ClaimEvent.Released);
        }
        else if (reason is AbsenceReason.Unavailable or AbsenceReason.TableFull)
        {
            Remove(claim, reason == AbsenceReason.Unavailable ? ClaimEvent.Unavailable : ClaimEvent.TableFull);
        }
        else
        {
            // The table dropped the queued request when the lease expired, so send the request again.
            claim.Phase = ClaimPhase.Requested;
            _unsent.Add(request);
        }
    }

    /// <inheritdoc/>
    public void OnLoaded(LockTableCore table)
    {
        _leases.Clear();
        _tickets.Clear();
        foreach (var (session, renewedAt, length) in table.Sessions)
            OnRenewed(session, renewedAt, length);
        var requests = table.RequestsOf(self).ToDictionary(static request => request.Number);
        foreach (var claim in _claims.Values.Where(static claim => claim.WasSent).ToArray())
        {
            if (claim.Phase == ClaimPhase.Queued)
                claim.Phase = ClaimPhase.Requested; // OnLockGranted below queues the claim again
            var token = requests.GetValueOrDefault(claim.Number)?.Token;
            if (token is null || (claim.Phase is ClaimPhase.Granted or ClaimPhase.Held && token != claim.FencingToken))
                OnAbsent(self, claim.Number, AbsenceReason.Expired);
        }

        _tickets.Load(table);
        foreach (var request in requests.Values.Where(static request => request.Token > 0).OrderBy(static request => request.Number))
            OnGranted(self, request.Number, request.Name, request.Token);
    }

    /// <summary>
    /// Marks all held locks as lost. A lost lock stays in the table until the holder releases it or the lease expires, because the
    /// protected work may take a moment to stop.
    /// </summary>
    private void MarkHeldLocksLost()
    {
        foreach (var claim in _claims.Values.Where(static claim => claim.Phase == ClaimPhase.Held).ToArray())
        {
            SetPhase(claim, ClaimPhase.Lost);
            Events.Enqueue((claim, ClaimEvent.Lost));
        }
    }

    private void Grant(Claim claim)
    {
        claim.Phase = ClaimPhase.Granted;
        _granted.Add(claim);
    }

    private void SetPhase(Claim claim, ClaimPhase phase)
    {
        _heldCount += (phase == ClaimPhase.Held ? 1 : 0) - (claim.Phase == ClaimPhase.Held ? 1 : 0);
        claim.Phase = phase;
    }

    private void Remove(Claim claim, ClaimEvent claimEvent)
    {
        SetPhase(claim, ClaimPhase.Removed);
        _claims.Remove(claim.Number);
        _unsent.Remove(claim.Number);
        Events.Enqueue((claim, claimEvent));
    }
}
