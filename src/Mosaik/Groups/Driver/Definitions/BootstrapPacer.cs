using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Protocol.Bootstrap;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Delays a group's first election while the node creates many groups (docs/protocol/groups.md#many-new-groups). Simultaneous elections
/// would delay each other's votes beyond the election timeout. Used only on the group's event loop.
/// </summary>
/// <remarks>
/// The period in which the node creates many groups is a <i>burst</i>. During a burst, a node-wide queue lets only a limited number of groups
/// campaign at a time. A group's <i>turn</i> starts when that queue admits it.
/// </remarks>
internal sealed class BootstrapPacer(GroupContext context)
{
    // A turn is limited, so that groups that cannot win their elections do not block the other groups.
    private static readonly TimeSpan MaxTurn = TimeSpan.FromSeconds(10), RecheckInterval = TimeSpan.FromSeconds(10);

    private TimeSpan? _turnEndsAt;
    private bool _isQueued, _wasEverPermitted;

    public TimeSpan NextDeadline { get; private set; } = TimeSpan.MaxValue;

    /// <summary>Whether the group waits for its turn. A waiting group needs neither its election timer nor polling.</summary>
    public bool IsWaiting { get; private set; }

    /// <summary>Whether the election timeout elapsed while the group was waiting, so that the election can start as soon as its turn does.</summary>
    public bool IsElectionDue { get; private set; }

    private NodePacing Pacing => context.NodeContext.Definitions.Pacing;

    /// <summary>Queues the group for a turn, or removes it from the queue. <see cref="IsWaiting"/> has the result.</summary>
    public void Update(BootstrapDecision decision, BondManager bonds, TimeSpan electionDeadline)
    {
        // The permit Refuse means that the group will not start empty. Wait only postpones the campaign.
        var mayBootstrap = decision.Permit != BootstrapPermit.Refuse;
        if (mayBootstrap && Pacing.ActiveBurst is { } burst)
            context.JoinedBurst = burst; // which also extends the group's election timeout
        var lacksVoters = decision.Cause == BootstrapCause.TooFewVoters;
        _wasEverPermitted |= decision.MayCampaign || decision.Cause == BootstrapCause.AwaitsTurn;

        // Pace a group that has been ready to campaign, or that only lacks voters. Once its turn has expired, it continues without pacing.
        var needsPacing = Pacing.IsActive(context.JoinedBurst) && mayBootstrap && (_wasEverPermitted || lacksVoters);
        if (!needsPacing || HasTurnExpired())
            Release();
        else if (lacksVoters || Array.Exists(bonds.All.ToArray(), PeerCampaignsFirst))
            WaitOutsideQueue();
        else
            RequestTurn(electionDeadline);
    }

    /// <summary>Gives up the group's place in <see cref="NodePacing.Bootstraps"/>.</summary>
    public void Release()
    {
        if (_isQueued)
            Pacing.Bootstraps.Remove(context.LocalId, this);
        _isQueued = false;
        IsWaiting = false;
        IsElectionDue = false;
        NextDeadline = TimeSpan.MaxValue;
    }

    private bool HasTurnExpired() => _turnEndsAt is { } turnEndsAt && context.Now >= turnEndsAt;

    // A group that will not campaign now must not occupy a turn.
    private void WaitOutsideQueue()
    {
        Release();
        IsWaiting = true;
        NextDeadline = context.Now + RecheckInterval;
    }

    private void RequestTurn(TimeSpan electionDeadline)
    {
        _isQueued = true;
        IsElectionDue = IsWaiting && context.Now >= electionDeadline;
        IsWaiting = !Pacing.Bootstraps.TryAdmit(context.LocalId, this, context.Loop.Wake);
        if (IsWaiting)
        {
            NextDeadline = TimeSpan.MaxValue; // the queue wakes the event loop when the turn starts
            return;
        }

        _turnEndsAt ??= context.Now + MaxTurn;
        NextDeadline = _turnEndsAt.Value;
    }

    // A bootstrap needs the vote of every initial voter, so a second candidate would make the election fail. This node therefore leaves the
    // election to a peer with a lower id that has announced that it will campaign.
    private bool PeerCampaignsFirst(BondConnection bond) =>
        bond.PeerId < context.LocalId && bond.Extension is { } extension && extension.Traits.HasFlag(BondTraits.BootstrapsEarly);
}
