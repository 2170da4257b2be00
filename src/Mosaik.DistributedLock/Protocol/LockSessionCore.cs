using Mosaik.Groups;
using Mosaik.Waiting;

namespace Mosaik.DistributedLock.Protocol;

/// <summary>
/// The lock session of one process. The session tracks each local request as a <see cref="Claim"/>, turns the requests into commands for
/// the replicated lock table, renews its own lease, and expires the leases of unresponsive processes.
/// </summary>
/// <remarks>
/// <para>A claim normally moves from Requested to Granted, Held (the caller was notified), Releasing and Removed. The table reports its
/// changes through the <c>On...</c> methods.</para>
/// <para>The table knows only exclusive locks. A request for a semaphore or reader-writer lock (an <see cref="AccessRequest"/>) locks a
/// unique name, which the table grants immediately. That grant only fixes the request's position in <c>_accessQueues</c>. The claim stays
/// in AwaitingAdmission until no earlier request blocks it, and only then becomes Granted.</para>
/// <para>Every command renews the session's lease. This class does no I/O. Its owner must set <see cref="Now"/> before each call, execute
/// one batch from <see cref="TakeCommands"/> at a time, and retry the batch until it is applied.</para>
/// </remarks>
internal sealed partial class LockSessionCore(ulong localSessionId, TimeSpan lease) : ILockObserver
{
    private readonly SortedDictionary<ulong, Claim> _claims = [];
    private readonly SortedSet<ulong> _unsentRequests = [];
    private readonly List<Claim> _grantedClaims = [];
    private readonly LeaseTracker _leases = new(localSessionId, lease);
    private readonly AccessQueuesCore _accessQueues = new();
    private readonly TimeSpan _lease = lease;
    private ulong _lastRequestNumber;
    private int _heldCount;

    /// <summary>The monotonic time, starting at zero.</summary>
    public TimeSpan Now { get; set; }

    /// <summary>The events to deliver to callers, in order.</summary>
    public Queue<(Claim Claim, ClaimEvent Event)> Events { get; } = new();

    public int Count => _claims.Count;

    /// <summary>When the held locks are lost unless the lease is renewed. Call <see cref="Advance"/> at that time.</summary>
    public TimeSpan LossDeadline => _heldCount > 0 ? _leases.ValidUntil : TimeSpan.MaxValue;

    /// <summary>When <see cref="TakeCommands"/> next has commands to return.</summary>
    public TimeSpan NextCommandAt =>
        _unsentRequests.Count > 0 ? TimeSpan.Zero : TimeSpan.FromTicks(Math.Min(RenewalAt.Ticks, _leases.NextExpiration.Ticks));

    private TimeSpan RenewalAt => _claims.Count > 0 ? _leases.RenewAt : TimeSpan.MaxValue;

    /// <summary>Requests an exclusive lock or, if <paramref name="access"/> is set, a semaphore or reader-writer lock.</summary>
    public Claim Open(string name, bool canWait, object caller, AccessRequest? access = null)
    {
        var number = ++_lastRequestNumber;
        var claim = new Claim(number, access?.GetLockName(localSessionId, number) ?? name, canWait, caller) { AccessRequest = access };
        _claims.Add(claim.RequestNumber, claim);
        _unsentRequests.Add(claim.RequestNumber);
        return claim;
    }

    /// <summary>Sets whether no other process can be a member of the group. If none can, this session's lease never expires.</summary>
    public void SetSoleMember(bool isSoleMember) => _leases.SoleHolder = isSoleMember ? localSessionId : null;

    /// <summary>
    /// Releases the claim's lock, or withdraws its request. If the caller was still waiting, the claim is marked as abandoned. A later grant
    /// to such a claim indicates overload, and makes the session throttle new requests for that lock.
    /// </summary>
    public void Close(Claim claim)
    {
        if (claim.Phase is ClaimPhase.Releasing or ClaimPhase.Removed)
            return;
        if (!claim.WasSent)
        {
            Remove(claim, ClaimEvent.Released);
            return;
        }

        claim.IsAbandoned = claim is { CanWait: true, Phase: not (ClaimPhase.Held or ClaimPhase.Lost) };
        SetPhase(claim, ClaimPhase.Releasing);
        _unsentRequests.Add(claim.RequestNumber);
    }

    /// <summary>Marks held locks as lost if the lease has lapsed. After a recent renewal, hands granted locks to their callers.</summary>
    public void Advance()
    {
        if (Now >= LossDeadline)
            MarkHeldLocksLost();

        Invariant.Always(_heldCount == 0 || Now < _leases.ValidUntil, "no lock is held beyond the lease");

        // Hand out a lock only if enough of the lease remains to use it.
        if (Now >= _leases.FreshUntil)
            return;
        foreach (var claim in _grantedClaims.Where(static claim => claim.Phase == ClaimPhase.Granted))
        {
            SetPhase(claim, ClaimPhase.Held);
            Events.Enqueue((claim, ClaimEvent.Held));
        }

        _grantedClaims.Clear();
    }

    /// <summary>Drops all claims after the group has stopped on this node.</summary>
    /// <returns>The claims that were still open.</returns>
    public Claim[] Stop()
    {
        MarkHeldLocksLost();
        Claim[] openClaims = [.. _claims.Values];
        foreach (var claim in openClaims)
            SetPhase(claim, ClaimPhase.Removed);
        _claims.Clear();
        _unsentRequests.Clear();
        return openClaims;
    }

    public void OnLeaseRenewed(ulong session, TimeSpan renewedAt, TimeSpan lease)
    {
        // If this process stalled past its lease, its locks are already lost. A late renewal must not restore them.
        if (session == localSessionId && Now >= LossDeadline)
            MarkHeldLocksLost();
        _leases.OnRenewed(session, renewedAt, lease, Now);
    }

    /// <summary>Stops tracking the lease of a session that has no requests left in the table.</summary>
    public void OnSessionIdle(ulong session) => _leases.Remove(session);

    public void OnLockGranted(ulong session, ulong request, string name, long fencingToken)
    {
        _accessQueues.Add(session, request, name, fencingToken);
        if (session != localSessionId)
            return;
        if (!_claims.TryGetValue(request, out var claim))
        {
            // An acquire command that appeared to have failed was applied after the matching release. No caller is waiting, so release the
            // lock again.
            claim = new Claim(request, name, canWait: false, caller: null) { WasSent = true };
            _claims.Add(request, claim);
            Close(claim);
        }
        else if (claim.IsAbandoned && (claim.AccessRequest is null || _accessQueues.IsAdmitted(claim.AccessRequest, fencingToken)))
        {
            RecordGrantToAbandonedClaim(claim);
        }
        else if (claim.Phase == ClaimPhase.Requested)
        {
            claim.FencingToken = fencingToken;
            if (claim.AccessRequest is not { } access || _accessQueues.IsAdmitted(access, fencingToken))
            {
                Grant(claim);
            }
            else if (claim.CanWait)
            {
                claim.Phase = ClaimPhase.AwaitingAdmission;
                _accessQueues.AddWaiter(access, claim);
            }
            else
            {
                // The try-acquire has failed. The caller gets Unavailable once the table has dropped the request.
                claim.IsRejected = true;
                Close(claim);
            }
        }
    }

    public void OnRequestDropped(ulong session, ulong request, RequestDropReason reason)
    {
        foreach (var admittedClaim in _accessQueues.Remove(session, request))
        {
            if (admittedClaim.Phase == ClaimPhase.AwaitingAdmission)
                Grant(admittedClaim);
            else if (admittedClaim.IsAbandoned)
                RecordGrantToAbandonedClaim(admittedClaim);
        }

        if (session != localSessionId || !_claims.TryGetValue(request, out var claim))
            return;
        if (claim.Phase == ClaimPhase.Held)
        {
            Remove(claim, ClaimEvent.Lost);
        }
        else if (claim.Phase is ClaimPhase.Lost or ClaimPhase.Releasing)
        {
            Remove(claim, claim.IsRejected ? ClaimEvent.Unavailable : ClaimEvent.Released);
        }
        else if (reason is RequestDropReason.Unavailable or RequestDropReason.TableFull)
        {
            Remove(claim, reason == RequestDropReason.Unavailable ? ClaimEvent.Unavailable : ClaimEvent.TableFull);
        }
        else
        {
            // The table dropped the queued request when the lease expired, so send the request again.
            claim.Phase = ClaimPhase.Requested;
            _unsentRequests.Add(request);
        }
    }

    /// <summary>Compares the claims with a table that was loaded from a snapshot, and replays the missed renewals, drops and grants.</summary>
    public void OnSnapshotLoaded(LockTableCore table)
    {
        _leases.Clear();
        _accessQueues.Clear();
        foreach (var (session, renewedAt, leaseDuration) in table.Sessions)
            OnLeaseRenewed(session, renewedAt, leaseDuration);
        var requests = table.GetRequests(localSessionId).ToDictionary(static request => request.Number);
        foreach (var claim in _claims.Values.Where(static claim => claim.WasSent).ToArray())
        {
            if (claim.Phase == ClaimPhase.AwaitingAdmission)
                claim.Phase = ClaimPhase.Requested; // OnLockGranted below queues the claim again
            var token = requests.GetValueOrDefault(claim.RequestNumber)?.Token; // null: not in the table; 0: still waiting
            var hasLostGrant = claim.Phase is ClaimPhase.Granted or ClaimPhase.Held && token != claim.FencingToken;
            if (token is null || hasLostGrant)
                OnRequestDropped(localSessionId, claim.RequestNumber, RequestDropReason.Expired);
        }

        _accessQueues.Load(table);
        foreach (var request in requests.Values.Where(static request => request.Token > 0).OrderBy(static request => request.Number))
            OnLockGranted(localSessionId, request.Number, request.Name, request.Token);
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
        _grantedClaims.Add(claim);
    }

    private void SetPhase(Claim claim, ClaimPhase phase)
    {
        _heldCount += (phase == ClaimPhase.Held ? 1 : 0) - (claim.Phase == ClaimPhase.Held ? 1 : 0);
        claim.Phase = phase;
    }

    private void Remove(Claim claim, ClaimEvent claimEvent)
    {
        SetPhase(claim, ClaimPhase.Removed);
        _claims.Remove(claim.RequestNumber);
        _unsentRequests.Remove(claim.RequestNumber);
        Events.Enqueue((claim, claimEvent));
    }
}
