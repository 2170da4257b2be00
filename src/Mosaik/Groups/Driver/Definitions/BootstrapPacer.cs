using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Delays a group's first election while the node creates many groups (docs/protocol/groups.md#many-new-groups). Simultaneous elections
/// would delay each other's votes beyond the election timeout. Used only on the group's event loop.
/// </summary>
internal sealed class BootstrapPacer(GroupContext context)
{
    // A turn is limited, so that groups that cannot win their elections do not block the other groups.
    private static readonly TimeSpan MaxTurn = TimeSpan.FromSeconds(10), RecheckInterval = TimeSpan.FromSeconds(10);
    private static readonly BootstrapDecision Waiting = new(BootstrapPermit.Wait, "many groups are being created, and this group waits for its turn");

    private TimeSpan? _turnEndsAt;
    private bool _isQueued, _wasPermitted;

    public TimeSpan NextDeadline { get; private set; } = TimeSpan.MaxValue;

    /// <summary>Whether the group waits for its turn. A waiting group needs neither its election timer nor polling.</summary>
    public bool IsWaiting { get; private set; }

    /// <summary>Whether the election timeout has elapsed during the wait, so that the catalog exchange for an early election is unnecessary.</summary>
    public bool IsElectionDue { get; private set; }

    /// <summary>Returns <paramref name="decision"/>, or a decision to wait if the election must not start yet.</summary>
    public BootstrapDecision Apply(BootstrapDecision decision, BondManager bonds, TimeSpan electionDeadline)
    {
        var mayBootstrap = decision.Permit != BootstrapPermit.Refuse && context.Options.AllowBootstrap;
        if (mayBootstrap && context.NodeContext.Definitions.Pacing.Burst is { IsActive: true } burst)
            context.Loop.Burst = burst;
        var isPermitted = mayBootstrap && decision.Permit != BootstrapPermit.Wait;
        var lacksVoters = decision is { Permit: BootstrapPermit.Wait, Reason: null };
        _wasPermitted |= isPermitted;
        if (context.Loop.Burst is not { IsActive: true } || !mayBootstrap || !(_wasPermitted || lacksVoters) || context.Now >= _turnEndsAt)
        {
            Release();
        }
        else if (lacksVoters || Array.Exists(bonds.All.ToArray(), CampaignsFirst))
        {
            // A bootstrap needs the vote of every initial voter, so a second candidate would make the election fail.
            Release();
            (IsWaiting, NextDeadline) = (true, context.Now + RecheckInterval);
        }
        else
        {
            (_isQueued, IsElectionDue) = (true, IsWaiting && context.Now >= electionDeadline);
            IsWaiting = !context.NodeContext.Definitions.Pacing.Bootstraps.TryAdmit(context.LocalId, this, context.Loop.Wake);
            NextDeadline = IsWaiting ? TimeSpan.MaxValue : _turnEndsAt ??= context.Now + MaxTurn;
        }

        return IsWaiting && isPermitted ? Waiting : decision;
    }

    /// <summary>Gives up the group's place in <see cref="StartupPacing.Bootstraps"/>.</summary>
    public void Release()
    {
        if (_isQueued)
            context.NodeContext.Definitions.Pacing.Bootstraps.Remove(context.LocalId, this);
        (_isQueued, IsWaiting, IsElectionDue, NextDeadline) = (false, false, false, TimeSpan.MaxValue);
    }

    private bool CampaignsFirst(BondConnection bond) => bond.PeerId < context.LocalId && bond.Extension?.Traits.HasFlag(BondTraits.BootstrapsEarly) == true;
}
