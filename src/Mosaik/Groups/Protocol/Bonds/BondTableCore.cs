using System.Diagnostics;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Waiting;

namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>
/// Manages a group's bonds (authenticated connections to other members): decides when to dial each peer, and which of two connections
/// between the same nodes to keep (docs/protocol/groups.md#connecting).
/// </summary>
/// <remarks>
/// <para>Both sides may dial, with at most one dial in flight per peer. To avoid most collisions, the node with the larger id first waits
/// 100–250 ms (<see cref="DialPhase.Delayed"/>). After a failed dial or a lost bond, the backoff starts at 500 ms and doubles up to 30 s,
/// with ±20% jitter. The backoff is reset when a bond has lasted 10 s, or when the peer's entry (its discovery record) changes.
/// Silence does not increase the backoff, because the node waits for a silent peer within the dial.</para>
/// <para>Of two competing connections, the one initiated by the node with the smaller id is kept. If the same node initiated both, the
/// older connection is kept. An existing bond is replaced only if the peer proves that it knows the group key, and has restarted or
/// missed a heartbeat.</para>
/// <para>This class performs no I/O. Its caller names the peers to connect to (targets) with <see cref="SetTarget"/>, reports the outcomes
/// of dials and bonds, and calls <see cref="Advance"/> at <see cref="NextDeadline"/>. After each input it calls <see cref="TakeEffects"/>.</para>
/// </remarks>
internal sealed class BondTableCore(PeerId localId, RandomSource random)
{
    private static readonly TimeSpan MinDialDelay = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan MaxDialDelay = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan BackoffResetInterval = TimeSpan.FromSeconds(10);

    // Sorted, so that the order of effects does not depend on hash codes.
    private readonly SortedList<PeerId, PeerState> _peers = [];
    private List<BondEffect> _effects = [];
    private long _lastDialNumber;

    public IReadOnlyList<BondEffect> TakeEffects()
    {
        if (_effects.Count == 0)
            return [];
        var effects = _effects;
        _effects = [];
        return effects;
    }

    /// <summary>When <see cref="Advance"/> must be called next.</summary>
    public TimeSpan? NextDeadline
    {
        get
        {
            TimeSpan? next = null;
            for (var i = 0; i < _peers.Count; i++) // an enumerator would allocate in every iteration of the group's event loop
            {
                var peer = _peers.GetValueAtIndex(i);
                if (peer.Phase is DialPhase.Delayed or DialPhase.Backoff && (next is null || peer.NextDialAt < next))
                    next = peer.NextDialAt;
            }

            return next;
        }
    }

    /// <summary>Whether any peer that this node should connect to (a target) rejected the last dial because of its connection limit.</summary>
    public bool IsRejectedForCapacity => _peers.Values.Any(static peer => peer is { IsTarget: true, IsAtCapacity: true });

    public DialPhase GetPhase(PeerId peer) => _peers.TryGetValue(peer, out var state) ? state.Phase : DialPhase.Idle;

    /// <summary>
    /// Whether a bond with a target can be expected: the first dial has not failed yet, or the peer is known to run and has not refused the
    /// bond. On a busy host, the handshake with a running peer can time out.
    /// </summary>
    public bool IsBondExpected(PeerId peer, bool isRunning) =>
        _peers.TryGetValue(peer, out var state) && state is { IsTarget: true, IsAtCapacity: false, Phase: not DialPhase.Bonded }
        && (state.Backoff == TimeSpan.Zero || (isRunning && state.Backoff < MaxBackoff));

    /// <summary>Whether a dial is in flight and has not been aborted or replaced.</summary>
    public bool IsCurrentDial(PeerId peer, long dialNumber) =>
        _peers.TryGetValue(peer, out var state) && state.Phase == DialPhase.Dialling && state.DialNumber == dialNumber;

    /// <summary>Sets whether this node should connect to a peer.</summary>
    public void SetTarget(PeerId peer, bool isTarget, bool entryChanged, TimeSpan now)
    {
        if (!_peers.TryGetValue(peer, out var state))
        {
            if (!isTarget || peer == localId)
                return;
            _peers[peer] = state = new PeerState();
        }

        state.IsTarget = isTarget;
        if (entryChanged)
            state.Backoff = TimeSpan.Zero;
        switch (state.Phase)
        {
            case DialPhase.Idle when isTarget:
            case DialPhase.Backoff when isTarget && entryChanged:
                ScheduleDial(peer, state, now);
                break;
            case DialPhase.Delayed or DialPhase.Backoff when !isTarget:
                state.Phase = DialPhase.Idle;
                break;
            case DialPhase.Dialling when !isTarget:
                AbortDial(peer, state, CloseCode.Cancelled);
                state.Phase = DialPhase.Idle;
                break;
        }

        if (!isTarget && state.Phase == DialPhase.Idle)
            _peers.Remove(peer);
        CheckInvariants();
    }

    /// <summary>Starts the dials that are due.</summary>
    public void Advance(TimeSpan now)
    {
        if (NextDeadline is not { } deadline || now < deadline)
            return;
        foreach (var (peer, state) in _peers)
        {
            if (state.Phase is DialPhase.Delayed or DialPhase.Backoff && state.NextDialAt <= now)
                StartDial(peer, state);
        }

        CheckInvariants();
    }

    /// <summary>
    /// Records that a dial is about to send its handshake request, which <see cref="CheckInbound"/> needs to know if both sides dial. Pass
    /// false for <paramref name="isSent"/> before a retry. Returns false if the dial is obsolete.
    /// </summary>
    public bool TrySetRequestSent(PeerId peer, long dialNumber, bool isSent = true)
    {
        if (!IsCurrentDial(peer, dialNumber))
            return false;
        _peers[peer].IsRequestSent = isSent;
        return true;
    }

    /// <summary>Decides how to handle an incoming handshake request, without changing any state.</summary>
    /// <param name="peer">The initiator.</param>
    /// <param name="incarnation">
    /// An id that reveals whether the initiator has restarted; null if the initiator sends none, as in the Rust implementation.
    /// </param>
    /// <param name="hasMissedHeartbeat">Whether the existing bond, if any, has missed a heartbeat.</param>
    public InboundBondDecision CheckInbound(PeerId peer, Incarnation? incarnation, bool hasMissedHeartbeat)
    {
        if (!_peers.TryGetValue(peer, out var state))
            return InboundBondDecision.Accept;
        return state.Phase switch
        {
            DialPhase.Bonded when state.Incarnation != incarnation || hasMissedHeartbeat => InboundBondDecision.Replace,
            DialPhase.Bonded => InboundBondDecision.AlreadyBonded,

            // Both sides have sent a request. The local dial wins, so reject the peer's dial as a duplicate.
            DialPhase.Dialling when state.IsRequestSent && localId < peer => InboundBondDecision.AlreadyBonded,
            _ => InboundBondDecision.Accept,
        };
    }

    /// <summary>Registers a validated incoming connection as the peer's bond, and closes any competing bond or dial.</summary>
    public void AcceptInbound(PeerId peer, long bondNumber, Incarnation? incarnation, TimeSpan now)
    {
        if (!_peers.TryGetValue(peer, out var state))
            _peers[peer] = state = new PeerState();
        if (state.Phase == DialPhase.Bonded)
            _effects.Add(new BondEffect.CloseBond(peer, state.BondNumber, CloseCode.Cancelled));
        else if (state.Phase == DialPhase.Dialling)
            AbortDial(peer, state, state.IsRequestSent ? CloseCode.AlreadyBonded : CloseCode.Cancelled);
        SetBonded(state, bondNumber, incarnation, now);
        CheckInvariants();
    }

    /// <summary>Records a successful dial. Returns false if its connection must be discarded.</summary>
    public bool OnDialSucceeded(PeerId peer, long dialNumber, long bondNumber, Incarnation? incarnation, TimeSpan now)
    {
        if (!IsCurrentDial(peer, dialNumber))
            return false;
        SetBonded(_peers[peer], bondNumber, incarnation, now);
        CheckInvariants();
        return true;
    }

    /// <summary>
    /// Records whether a dial found the peer below its connection limit. Returns true if the peer has newly reached that limit.
    /// </summary>
    public bool RecordCapacity(PeerId peer, bool hasCapacity)
    {
        var isAtCapacity = !hasCapacity;
        if (!_peers.TryGetValue(peer, out var state) || state.IsAtCapacity == isAtCapacity)
            return false;
        state.IsAtCapacity = isAtCapacity;
        return isAtCapacity;
    }

    /// <summary>Records a failed dial, and schedules a retry. A rejection that is likely to recur gets the maximum backoff.</summary>
    public void OnDialFailed(PeerId peer, long dialNumber, bool isPersistentRejection, TimeSpan now, bool isPeerSilent = false)
    {
        if (!IsCurrentDial(peer, dialNumber))
            return;
        var state = _peers[peer];
        if (isPersistentRejection)
            state.Backoff = MaxBackoff;
        else if (isPeerSilent)
            state.Backoff = TimeSpan.Zero;
        BackOff(peer, state, now);
        CheckInvariants();
    }

    /// <summary>Records a closed bond and schedules a reconnect, unless the bond was already replaced.</summary>
    public void OnBondLost(PeerId peer, long bondNumber, TimeSpan now)
    {
        if (!_peers.TryGetValue(peer, out var state) || state.Phase != DialPhase.Bonded || state.BondNumber != bondNumber)
            return;
        if (now - state.BondedAt >= BackoffResetInterval)
            state.Backoff = TimeSpan.Zero;
        BackOff(peer, state, now);
        CheckInvariants();
    }

    /// <summary>Resets all backoffs after the local address has changed, because unreachable peers may be reachable now.</summary>
    public void OnAddressChanged(TimeSpan now)
    {
        foreach (var (peer, state) in _peers)
        {
            state.Backoff = TimeSpan.Zero;
            if (state.Phase == DialPhase.Backoff)
                ScheduleDial(peer, state, now);
        }

        CheckInvariants();
    }

    /// <summary>Aborts all dials, because the node is leaving the group.</summary>
    public void Stop()
    {
        foreach (var (peer, state) in _peers)
        {
            state.IsTarget = false;
            if (state.Phase == DialPhase.Dialling)
                AbortDial(peer, state, CloseCode.Cancelled);
            if (state.Phase != DialPhase.Bonded)
                state.Phase = DialPhase.Idle;
        }

        CheckInvariants();
    }

    private static void SetBonded(PeerState state, long bondNumber, Incarnation? incarnation, TimeSpan now)
    {
        state.Phase = DialPhase.Bonded;
        state.BondNumber = bondNumber;
        state.Incarnation = incarnation;
        state.BondedAt = now;
        state.IsAtCapacity = false;
    }

    [Conditional("CHECKED")]
    private void CheckInvariants()
    {
        foreach (var (peer, state) in _peers)
        {
            Invariant.Holds(state.IsTarget || state.Phase is DialPhase.Bonded or DialPhase.Idle);
            Invariant.Holds(!state.IsTarget || state.Phase != DialPhase.Idle);
            Invariant.Holds(state.Phase != DialPhase.Delayed || peer < localId);
            Invariant.Holds(state.Phase != DialPhase.Dialling || (state.DialNumber > 0 && state.DialNumber <= _lastDialNumber));
            Invariant.Holds(state.Phase != DialPhase.Bonded || !state.IsAtCapacity);
            Invariant.Holds(state.Backoff <= MaxBackoff);
        }
    }

    private void ScheduleDial(PeerId peer, PeerState state, TimeSpan now)
    {
        if (localId < peer)
        {
            StartDial(peer, state);
            return;
        }

        state.Phase = DialPhase.Delayed;
        state.NextDialAt = now + MinDialDelay + ((MaxDialDelay - MinDialDelay) * random.NextDouble());
    }

    private void StartDial(PeerId peer, PeerState state)
    {
        state.Phase = DialPhase.Dialling;
        state.DialNumber = ++_lastDialNumber;
        state.IsRequestSent = false;
        _effects.Add(new BondEffect.StartDial(peer, state.DialNumber));
    }

    private void AbortDial(PeerId peer, PeerState state, CloseCode code) => _effects.Add(new BondEffect.AbortDial(peer, state.DialNumber, code));

    private void BackOff(PeerId peer, PeerState state, TimeSpan now)
    {
        if (!state.IsTarget)
        {
            _peers.Remove(peer);
            return;
        }

        state.Phase = DialPhase.Backoff;
        state.Backoff = state.Backoff == TimeSpan.Zero ? InitialBackoff
            : state.Backoff >= MaxBackoff / 2 ? MaxBackoff : state.Backoff * 2;
        state.NextDialAt = now + (state.Backoff * (0.8 + (0.4 * random.NextDouble())));
    }

    private sealed class PeerState
    {
        public bool IsTarget { get; set; }

        public DialPhase Phase { get; set; }

        public TimeSpan NextDialAt { get; set; }

        /// <summary>The duration of the last backoff. It is zero initially and after a reset.</summary>
        public TimeSpan Backoff { get; set; }

        public long DialNumber { get; set; } // identifies the latest dial, so that results of earlier dials are ignored

        public bool IsRequestSent { get; set; }

        public bool IsAtCapacity { get; set; }

        public long BondNumber { get; set; }

        public Incarnation? Incarnation { get; set; }

        public TimeSpan BondedAt { get; set; }
    }
}
