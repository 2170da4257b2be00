using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Groups.Protocol.Raft.Verifying;

/// <summary>
/// Detects members whose states differ although they have applied the same log (docs/protocol/groups.md#verifying-the-state).
/// </summary>
/// <remarks>
/// In a <i>round</i>, the leader names the last entry of its log. No member has applied a later entry when that request arrives, because
/// bonds are ordered. Each member captures its state after that entry, hashes it in slices, and responds. The leader then announces the
/// verdict. A round writes nothing to the log, so it also works beside Rust members, which are skipped.
/// </remarks>
internal sealed class StateVerifier(ISyncHost host, StepContext step, RaftLog log, IRaftMachine machine)
{
    private const long SliceBytes = 512 * 1024;

    // Automatic rounds hash no more than this on average, so a large state is compared less often.
    private const double BytesPerSecond = 256 * 1024;

    // A slow member gets this multiple of the leader's own time, in addition to ResponseTimeout.
    private const int SlowMemberFactor = 4;

    private static readonly TimeSpan SliceInterval = TimeSpan.FromMilliseconds(5), ResponseTimeout = TimeSpan.FromSeconds(30);

    // The interval doubles after each round. An application's state machine starts with a short one, so that a mistake shows in development.
    private static readonly TimeSpan MinInterval = TimeSpan.FromSeconds(1), MinBuiltInInterval = TimeSpan.FromMinutes(1), MaxInterval = TimeSpan.FromMinutes(5);

    // A member that has found no other source asks again within this time.
    private static readonly TimeSpan DeferralTime = TimeSpan.FromSeconds(30);

    private readonly Dictionary<PeerId, TimeSpan> _deferredUntil = [];
    private Round? _round;
    private LocalHash? _localHash;
    private LogCursor? _verifiedPosition; // null if a member has yet to be compared
    private TimeSpan _interval, _dueAt;
    private bool _isRequested;

    /// <summary>The latest verdict of this node or of its leader, or null.</summary>
    public StateVerdict? Verdict { get; private set; }

    /// <summary>Whether the round that <see cref="Request"/> has asked for is still to be finished.</summary>
    public bool IsPending => _isRequested || _round is not null;

    public TimeSpan NextDeadline => Min(_localHash?.NextSliceAt ?? TimeSpan.MaxValue, _round?.Deadline ?? NextRoundAt);

    private TimeSpan NextRoundAt
    {
        get
        {
            if (!host.IsLeader || !host.IsOnline)
                return TimeSpan.MaxValue;
            if (_isRequested)
                return TimeSpan.Zero;
            var isWorthwhile = log.Committed != _verifiedPosition && machine.CanHashState && host.Bonds.Any(static bond => bond.SupportsExtensions);
            return isWorthwhile ? _dueAt : TimeSpan.MaxValue;
        }
    }

    public void Start()
    {
        _interval = machine.BuiltIn is null ? MinInterval : MinBuiltInInterval;
        _dueAt = machine.BuiltIn is null ? step.Now : step.Now + _interval;
    }

    /// <summary>Starts a round as soon as the current one has finished. Only a leader can.</summary>
    public void Request() => _isRequested = host.IsLeader;

    /// <summary>
    /// Whether to ignore a request for a snapshot, so that the requester copies another member. A member that differs from the most common
    /// state does so once. It serves a repeated request, because it may be the only source, or the one that an operator has chosen.
    /// </summary>
    public bool TryDeferSnapshot(PeerId requester)
    {
        if (Verdict is not { Agreeing.Length: > 0 } verdict || !verdict.Differing.Contains(host.Settings.LocalId))
            return false;
        if (_deferredUntil.TryGetValue(requester, out var until) && step.Now < until)
            return false;
        _deferredUntil[requester] = step.Now + DeferralTime;
        return true;
    }

    public void OnMembersChanged()
    {
        _verifiedPosition = null;
        if (Verdict is not { Differing.Length: > 0 })
            return;

        // The member may have been repaired by a restart.
        _interval = MinInterval;
        _dueAt = Min(_dueAt, step.Now + MinInterval);
    }

    public void OnBondDown(PeerId peer)
    {
        _deferredUntil.Remove(peer);
        _round?.Awaited.Remove(peer);
        _round?.Hashes.Remove(peer);
        if (Verdict?.Differing.Contains(peer) == true)
            OnMembersChanged(); // the remaining members may agree
        if (host.Bonds.Count == 0)
            Verdict = null; // no round will follow that could withdraw the verdict
    }

    /// <summary>Returns false on a protocol violation.</summary>
    public bool TryReceive(BondView sender, ReadOnlySpan<byte> bytes)
    {
        var message = sender.SupportsExtensions ? VerifyMessage.Read(bytes) : null;
        switch (message)
        {
            case VerifyMessage.Request request when sender.Peer == host.Leader:
                AwaitPosition(sender.Peer, request.Position);
                break;
            case VerifyMessage.Request request:
                Respond(sender.Peer, new(request.Position, Hash: null, IsBusy: true));
                break;
            case VerifyMessage.Response response:
                OnResponse(sender.Peer, response);
                break;
            case VerifyMessage.Result result when sender.Peer == host.Leader:
                Accept(result.Verdict);
                break;
        }

        return message is not null;
    }

    public void Advance()
    {
        _isRequested &= host.IsLeader;
        if (_round is not null && !(host.IsLeader && host.Term == _round.Term))
            _round = null;
        if (_round is null && step.Now >= NextRoundAt)
            StartRound();
        if (_localHash is { } localHash)
            AdvanceLocalHash(localHash);
        if (_round is { } round && (round.Awaited.Count == 0 || step.Now >= round.Deadline))
            FinishRound(round);
    }

    private void StartRound()
    {
        var round = _round = new Round(host.Term, log.Last, step.Now);
        (_isRequested, _verifiedPosition) = (false, round.Position);
        round.Add(host.Settings.LocalId, isAwaited: true);
        foreach (var bond in host.Bonds)
        {
            round.Add(bond.Peer, isAwaited: bond.SupportsExtensions);
            if (bond.SupportsExtensions)
                step.Send(bond, new VerifyMessage.Request(round.Position).ToFrame());
        }

        AwaitPosition(host.Settings.LocalId, round.Position);
    }

    private void OnResponse(PeerId member, VerifyMessage.Response response)
    {
        if (_round is not { } round || round.Position != response.Position || !round.Awaited.Remove(member))
            return;
        round.Hashes[member] = response.Hash;
        if (response.IsBusy)
            _verifiedPosition = null;
        else if (response.Hash is null)
            round.Unhashable.Add(member);
        if (member == host.Settings.LocalId)
            round.Deadline = step.Now + ResponseTimeout + (SlowMemberFactor * (step.Now - round.StartedAt));
        if (round.Awaited.Count == 0)
            round.Deadline = step.Now;
    }

    private void FinishRound(Round round)
    {
        _round = null;
        if (round.Awaited.Count > 0)
            _verifiedPosition = null;
        var previous = Verdict is null ? null : Verdict with { Differing = [.. Verdict.Differing.Except(round.Unhashable)] };
        var verdict = StateVerdict.Decide(round.Position.Index, round.Hashes, previous);
        Accept(verdict);
        foreach (var bond in host.Bonds.Where(static bond => bond.SupportsExtensions))
            step.Send(bond, new VerifyMessage.Result(verdict).ToFrame());
    }

    private void Accept(StateVerdict verdict)
    {
        if (!verdict.Differing.SequenceEqual(Verdict?.Differing ?? []))
            step.RaiseEvent(new RaftEvent.VerdictChanged(verdict));
        Verdict = verdict;
    }

    private void AwaitPosition(PeerId leader, LogCursor position)
    {
        _localHash?.Hasher?.Dispose();
        var localHash = _localHash = new LocalHash(leader, host.Term, position);
        log.Breakpoint = (position.Index, () => Capture(localHash));
        if (log.Committed.Index == position.Index)
            Capture(localHash);
    }

    private void Capture(LocalHash localHash)
    {
        log.Breakpoint = null;
        localHash.IsCaptured = log.Committed == localHash.Position && IsInSync(localHash);
        localHash.Hasher = localHash.IsCaptured ? machine.CaptureState(host.HasHadRustPeer) : null;
        localHash.NextSliceAt = step.Now;
    }

    // Without a quorum, equal positions imply equal logs only among the members that have matched their logs with the same leader.
    private bool IsInSync(LocalHash localHash) => host.IsOnline && host.Leader == localHash.Leader && host.Term == localHash.Term;

    private void AdvanceLocalHash(LocalHash localHash)
    {
        StateHash? hash = null;
        var isBusy = !IsInSync(localHash) || (!localHash.IsCaptured && log.Committed.Index >= localHash.Position.Index);
        if (!isBusy && step.Now < localHash.NextSliceAt)
            return;
        if (!isBusy && localHash.Hasher?.TryFinish(SliceBytes, out hash) == false)
        {
            localHash.NextSliceAt = step.Now + SliceInterval;
            return;
        }

        // Every member keeps the schedule, so that a new leader does not hash a large state again at once.
        _dueAt = step.Now + Max(_interval, TimeSpan.FromSeconds((localHash.Hasher?.Bytes ?? 0) / BytesPerSecond));
        _interval = Min(2 * _interval, MaxInterval);
        localHash.Hasher?.Dispose();
        (_localHash, log.Breakpoint) = (null, null);
        Respond(localHash.Leader, new(localHash.Position, hash, isBusy));
    }

    private void Respond(PeerId leader, VerifyMessage.Response response)
    {
        if (leader == host.Settings.LocalId)
            OnResponse(leader, response);
        else
            step.Send(leader, response.ToFrame());
    }

    private sealed record Round(Term Term, LogCursor Position, TimeSpan StartedAt)
    {
        public SortedDictionary<PeerId, StateHash?> Hashes { get; } = [];

        public HashSet<PeerId> Awaited { get; } = [];

        /// <summary>The members whose state has no hash. They cannot agree again, so an earlier difference is withdrawn.</summary>
        public HashSet<PeerId> Unhashable { get; } = [];

        /// <summary>When the members that have not responded are skipped. It is unknown until the leader has its own hash.</summary>
        public TimeSpan Deadline { get; set; } = TimeSpan.MaxValue;

        public void Add(PeerId member, bool isAwaited)
        {
            Hashes.Add(member, null);
            if (isAwaited)
                Awaited.Add(member);
        }
    }

    private sealed record LocalHash(PeerId Leader, Term Term, LogCursor Position)
    {
        public bool IsCaptured { get; set; }

        /// <summary>Null before the capture, and if the state cannot be hashed.</summary>
        public StateHasher? Hasher { get; set; }

        public TimeSpan NextSliceAt { get; set; } = TimeSpan.MaxValue;
    }
}
