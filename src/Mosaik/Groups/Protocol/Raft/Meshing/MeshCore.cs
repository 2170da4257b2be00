using System.Collections.Immutable;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Meshing;

/// <summary>
/// Decides which bonds (connections to other members) a member of a quorum-based group does not need
/// (docs/protocol/groups.md#members-without-a-vote). Raft needs no bond between two members that do not vote.
/// </summary>
/// <remarks>
/// <para>A member wants every bond, unless the leader's member list shows that the peer is alive, and has the same types as this member.
/// Without a current list, for example after the loss of the leader, the member returns to the full mesh.</para>
/// <para>A member never refuses a bond, and a bond closes only after both ends have declared it <i>spare</i>. Two members that disagree
/// therefore keep their bond, instead of dialing and closing it in a loop.</para>
/// </remarks>
internal sealed class MeshCore(RaftSettings settings, StepContext step, BondTable bonds, ConfigLog configs)
{
    /// <summary>How long a member that wants its omitted bonds again expects them. A peer that has just died must not delay it for longer.</summary>
    private static readonly TimeSpan RedialTimeout = TimeSpan.FromSeconds(2);

    private readonly SortedDictionary<PeerId, ListedMember> _list = [];
    private readonly List<(ListedMember Member, TimeSpan Since)> _redialed = []; // formerly omitted members that have no bond yet, oldest first
    private (BondView? Sender, Term Term) _listSource;
    private MemberListPublisher? _publisher;
    private Term _publisherTerm;
    private TimeSpan _listExpiresAt = TimeSpan.MinValue; // MaxValue while this member follows the list's sender
    private TimeSpan _redialDeadline = TimeSpan.MaxValue;
    private List<ListedMember> _omittedMembers = [];
    private bool _hasCaughtUp, _hasNewMessage;
    private (bool MayOmit, bool IsCatchingUp, PeerId? Leader, VoterSet? Current, VoterSet? Committed, (int, long) Bonds) _lastInputs;

    /// <summary>Whether this member wants the full mesh, for example because the application can read its bonds.</summary>
    public bool WantsAllBonds { get; set; }

    /// <summary>False for a peer that has left the group, or has refused a dial because it is stopping. A frozen peer does neither.</summary>
    public Predicate<PeerId> MayBeMember { get; set; } = static _ => true;

    /// <summary>The members that this member must not dial. The instance is replaced only when its content changes.</summary>
    public ImmutableSortedSet<PeerId> Omitted { get; private set; } = [];

    /// <summary>The running members that have no bond with this member only because that bond is omitted, or was until a moment ago.</summary>
    public ImmutableArray<ListedMember> IndirectMembers { get; private set; } = [];

    /// <summary>When <see cref="Update"/> must run even without an input.</summary>
    public TimeSpan NextDeadline => TimeMath.Min(_lastInputs.MayOmit ? _listExpiresAt : TimeSpan.MaxValue, _redialDeadline);

    // Long enough for an election, and for a newly promoted leader to complete its bonds. An ordinary failover therefore causes no dials.
    private TimeSpan ListLifetime => (2 * settings.ElectionTimeout) + RedialTimeout;

    /// <summary>Handles the leader's member list. Returns false on a protocol violation.</summary>
    public bool TryReceiveList(BondView sender, ReadOnlySpan<byte> body)
    {
        if (sender.Profile.Release is null || !MemberListMessage.TryRead(body, out var message))
            return false;
        if (message.IsComplete && message.Term >= _listSource.Term)
        {
            _list.Clear();
            _listSource = (sender, message.Term);
        }

        if (_listSource != (sender, message.Term))
            return true; // the sender has been deposed
        foreach (var peer in message.Removed)
            _list.Remove(peer);
        foreach (var member in message.Added)
        {
            if (_list.Count == MemberListMessage.MaxMembers && !_list.ContainsKey(member.Peer))
                return false;
            _list[member.Peer] = member;
        }

        _hasNewMessage = true;
        return true;
    }

    /// <summary>Handles a peer's declaration that its bond is spare, or is needed again. Returns false on a protocol violation.</summary>
    public bool TryReceiveSpare(BondView sender, ReadOnlySpan<byte> body)
    {
        if (sender.Profile.Release is null || body is not [<= 1 and var isSpare, ..])
            return false;
        sender.IsSpareForPeer = isSpare == 1;
        _hasNewMessage = true;
        return true;
    }

    /// <summary>Applies the state at the end of a step. It allocates nothing unless an input has changed.</summary>
    /// <param name="term">The current term.</param>
    /// <param name="isLeader">Whether this member leads.</param>
    /// <param name="leader">The bond with the leader that this member follows, or null.</param>
    /// <param name="isInSync">Whether the local log is known to match the leader's log.</param>
    /// <param name="isCatchingUp">Whether this member fetches a state or entries, which any bond may be delivering.</param>
    public void Update(Term term, bool isLeader, BondView? leader, bool isInSync, bool isCatchingUp)
    {
        if (settings.Release is null)
            return;
        var followsSender = leader is { IsFailedLeader: false } && _listSource == (leader, term);
        _listExpiresAt = followsSender ? TimeSpan.MaxValue : TimeMath.Min(_listExpiresAt, step.Now + ListLifetime);

        // A starting member meets everyone, so that any member can reveal its stale directory, or serve its first snapshot.
        _hasCaughtUp |= isInSync;
        var mayOmit = step.Now < _listExpiresAt && _hasCaughtUp && !isLeader && !WantsAllBonds && !HasVote(settings.LocalId);
        var inputs = (mayOmit, isCatchingUp, leader?.Peer, configs.Current, configs.Committed, bonds.Version);
        var hasWork = mayOmit || !Omitted.IsEmpty || _redialed.Count > 0;
        if (hasWork && (inputs != _lastInputs || _hasNewMessage || step.Now >= NextDeadline))
        {
            SetOmitted(mayOmit ? [.. _list.Values.Where(member => IsOmittable(member, leader))] : []);
            CloseSpareBonds(isCatchingUp);
        }

        (_lastInputs, _hasNewMessage) = (inputs, false);
        bonds.MayLackStandby = ExpectsRedialedStandby();

        // A list without the members that are still reconnecting would make all followers dial those members.
        if (isLeader && !bonds.IsIncomplete)
            Publish(term);
    }

    // A member with other types or another feature level keeps its bonds, because senders check their commands against its handshake.
    private bool IsOmittable(ListedMember member, BondView? leader) =>
        member.Peer != settings.LocalId && member.Peer != leader?.Peer && !HasVote(member.Peer) && member.Release == settings.Release;

    // Incarnations are ignored, because a voter that has restarted without its state is the first choice for its own replacement.
    private bool HasVote(PeerId peer) => Contains(configs.Current, peer) || Contains(configs.Committed, peer);

    private static bool Contains(VoterSet? voters, PeerId peer)
    {
        foreach (var voter in voters?.Members ?? [])
        {
            if (voter.PeerId == peer)
                return true;
        }

        return false;
    }

    private void SetOmitted(List<ListedMember> omittedMembers)
    {
        ImmutableSortedSet<PeerId> omitted = [.. omittedMembers.Select(static member => member.Peer)];
        _redialed.AddRange(_omittedMembers.Select(member => (member, step.Now)));
        _redialed.RemoveAll(entry =>
            omitted.Contains(entry.Member.Peer) || bonds.Contains(entry.Member.Peer) || step.Now >= entry.Since + KnownMembers.ReconnectTimeout);
        _redialed.RemoveRange(0, Math.Max(0, _redialed.Count - MemberListMessage.MaxMembers));
        _omittedMembers = omittedMembers;
        if (!omitted.SetEquals(Omitted))
            Omitted = omitted;

        var awaited = _redialed.Where(entry => step.Now < entry.Since + RedialTimeout && _list.ContainsKey(entry.Member.Peer))
            .Select(static entry => entry.Member);
        ImmutableArray<ListedMember> indirect =
            [.. omittedMembers.Where(member => !bonds.Contains(member.Peer)).Concat(awaited).OrderBy(static member => member.Peer)];
        if (!indirect.AsSpan().SequenceEqual(IndirectMembers.AsSpan()))
            IndirectMembers = indirect;
        bonds.IsIncomplete = !indirect.IsEmpty;
        _redialDeadline = _redialed
            .Select(entry => entry.Since + (step.Now < entry.Since + RedialTimeout ? RedialTimeout : KnownMembers.ReconnectTimeout))
            .DefaultIfEmpty(TimeSpan.MaxValue).Min();
    }

    // The list cannot show that a standby has stopped, because the leader also empties it when the group becomes small.
    private bool ExpectsRedialedStandby()
    {
        foreach (var (member, _) in _redialed)
        {
            if (member.CanVote && MayBeMember(member.Peer))
                return true;
        }

        return false;
    }

    private void CloseSpareBonds(bool isCatchingUp)
    {
        foreach (var bond in bonds)
        {
            // The peer may have restarted as another release since the leader listed it.
            var isSpare = !isCatchingUp && Omitted.Contains(bond.Peer) && bond.Profile.Release == settings.Release;
            if (isSpare && bond.IsSpareForPeer)
                step.Effects.BondsToClose.Add((bond.Number, CloseCode.Cancelled));
            else if (isSpare != bond.IsSpare)
                step.Send(bond, RaftFrames.Encode(RaftMessageKind.Spare, [isSpare ? (byte)1 : (byte)0]));
            bond.IsSpare = isSpare;
        }
    }

    private void Publish(Term term)
    {
        if (_publisher is null || _publisherTerm != term)
            (_publisher, _publisherTerm) = (new(settings, step, bonds, term), term);
        _publisher.PublishChanges();
    }
}
