using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Protocol.Definitions;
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
    private static readonly BootstrapDecision WaitForTurnDecision = new(BootstrapPermit.Wait, "many groups are being created, and this group waits for its turn");

    private TimeSpan? _turnEndsAt;
    private bool _isQueued, _wasEverPermitted;

    public TimeSpan NextDeadline { get; private set; } = TimeSpan.MaxValue;

    /// <summary>Whether the group waits for its turn. A waiting group needs neither its election timer nor polling.</summary>
    public bool IsWaiting { get; private set; }

    /// <summary>Whether the election timeout elapsed while the group was waiting, so that the election can start as soon as its turn does.</summary>
    public bool IsElectionDue { get; private set; }

    /// <summary>Returns <paramref name="decision"/>, or a decision to wait if the election must not start yet.</summary>
    public BootstrapDecision Apply(BootstrapDecision decision, BondManager bonds, TimeSpan electionDeadline)
    {
        // The permit Refuse means that the group's data may exist on another node or in a backup. Wait only postpones the campaign.
        var mayBootstrap = decision.Permit != BootstrapPermit.Refuse && context.Options.AllowBootstrap;
        if (mayBootstrap && context.NodeContext.Definitions.Pacing.Burst is { IsActive: true } burst)
            context.Loop.Burst = burst; // the group joins the node's burst, which also extends its election timeout
        var isPermitted = mayBootstrap && decision.Permit != BootstrapPermit.Wait;
        var lacksVoters = decision is { Permit: BootstrapPermit.Wait, Reason: null }; // every other cause of a wait has a Reason
        _wasEverPermitted |= isPermitted;

        // Pace a group that has been ready to campaign, or that only lacks voters. Once its turn has expired, it continues without pacing.
        var needsPacing = context.Loop.Burst is { IsActive: true } && mayBootstrap && (_wasEverPermitted || lacksVoters);
        if (!needsPacing || HasTurnExpired())
            Release();
        else if (lacksVoters || Array.Exists(bonds.All.ToArray(), PeerCampaignsFirst))
            WaitOutsideQueue();
        else
            RequestTurn(electionDeadline);

        return IsWaiting && isPermitted ? WaitForTurnDecision : decision;
    }

    /// <summary>Gives up the group's place in <see cref="StartupPacing.Bootstraps"/>.</summary>
    public void Release()
    {
        if (_isQueued)
            context.NodeContext.Definitions.Pacing.Bootstraps.Remove(context.LocalId, this);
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
        IsWaiting = !context.NodeContext.Definitions.Pacing.Bootstraps.TryAdmit(context.LocalId, this, context.Loop.Wake);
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
