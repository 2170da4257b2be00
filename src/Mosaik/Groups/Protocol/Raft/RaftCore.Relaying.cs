using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Placing;

namespace Mosaik.Groups.Protocol.Raft;

// A learner whose link to the leader is cut follows that leader through a witness: a voter or standby that reaches both
// (docs/protocol/groups.md#forwarding-for-a-learner). The learner's AcceptedLeader.Member is then the witness, which therefore receives all
// responses, calls and catch-up requests. The first half of this file runs on the learner, and the second half on the witness.
internal sealed partial class RaftCore
{
    private readonly LearnerRelay _relay;

    /// <summary>Whether <see cref="FollowedLeader"/> is a witness that stands in for <see cref="Leader"/>.</summary>
    public bool FollowsWitness => _acceptedLeader?.CutLink is not null;

    // A call on the repaired link could overtake the calls that are still on their way through the witness.
    private bool AwaitsRelayedCalls => _acceptedLeader is { IsLinkRepaired: true, CutLink: { } link } && _bonds.Contains(link.Peer);

    // The leader in whose name this member may speak. An entry of the current term proves that the whole local log is a prefix of the
    // leader's log. Learners check their calls against this member's types instead of the leader's, so both must have the same.
    private BondView? RelayedLeader =>
        CanVote && IsInSync && HasLeaderContact && _log.Last.Term == _term && LeaderBond is { } leader && leader.Profile.Release == _settings.Release
            ? leader
            : null;

    /// <summary>
    /// Chooses between the leader's own bond and the witnesses. Returns false if the message must be ignored. A change within a term fails
    /// no call, because the leader stays the same.
    /// </summary>
    private bool TrySelectRoute(BondView bond, in AppendEntries message)
    {
        var isRelayed = message.Leader != bond.Peer;
        if (isRelayed && (CanVote || message.Term < _term))
            return false;
        var current = message.Term == _term ? _acceptedLeader : null;
        if (current?.Member == bond.Member)
            return current.LeaderId == message.Leader;
        if (isRelayed && (_bonds.Contains(message.Leader) || (current is not null && (HasLeaderContact || current.LeaderId != message.Leader))))
            return false;
        if (current is null || current.LeaderId != message.Leader || (!isRelayed && current.CutLink is null))
            return true;
        if (!isRelayed && HasLeaderContact && _pendingCalls.Count > 0)
        {
            current.IsLinkRepaired = true;
            return false;
        }

        _log.FinishBacklog();
        FlushResponse();
        DetachCatchUp();
        current.StopFollowing();
        _acceptedLeader = _lastAcceptedLeader = new AcceptedLeader(bond.Member, _term, message.Leader);
        return true;
    }

    private void PassOnToLearners(BondView sender, in AppendEntries message, ReadOnlySpan<byte> bytes)
    {
        if (_relay.IsActive && message.Term == _term && sender == RelayedLeader)
            _relay.PassOn(bytes, hasEntries: message.Entries.Count > 0);
    }

    /// <summary>Creates a sender of AppendEntries in the leader's name. The local log must be a prefix of that leader's log.</summary>
    private Replicator CreateStandIn(BondView leader) => new(_settings, _step, _bonds, _log, _partitionTieBreak, _term) { LeaderId = leader.Peer };

    // A learner accepts the first heartbeat that arrives, and thus chooses the nearest witness.
    private void OfferToRelay(BondView learner)
    {
        if (learner.IsVoterOrStandby || RelayedLeader is not { } leader)
            return;
        learner.WantsRelay = true;
        CreateStandIn(leader).SendHeartbeatTo(learner);
    }

    private bool TryHandle(BondView bond, ForwardMessage message, ReadOnlySpan<byte> bytes)
    {
        var (isRequest, requestId) = message switch
        {
            ForwardMessage.Command call => (true, call.RequestId),
            ForwardMessage.Query query => (true, query.RequestId),
            ForwardMessage.CommandAck ack => (false, ack.RequestId),
            _ => (false, (message as ForwardMessage.QueryResponse)?.RequestId),
        };
        if (!isRequest && requestId is { } id && _acceptedLeader?.Member == bond.Member && _relay.TryPassResponse(id, bytes))
            return true;
        if (!isRequest || !bond.WantsRelay || message.Term != _term || RelayedLeader is not { } leader)
            return OnForwardMessage(bond, message);

        // The leader would blame this member for an invalid command, and close its bond.
        if (message is ForwardMessage.Command { Commands: var commands }
            && !(commands.TrueForAll(command => _log.IsValidCommand(command.Span))
                && _log.AreSupportedByFeatureLevel(CollectionsMarshal.AsSpan(commands), _log.Configs.Level)))
            return false;
        _relay.PassRequest(bond, leader, requestId, bytes);
        return true;
    }
}
