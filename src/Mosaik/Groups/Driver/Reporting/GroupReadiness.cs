using Mosaik.Discovery.Driver.Readiness;
using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Readiness;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>Collects the inputs of the <see cref="ReadinessRule"/> for one group, including the rule's earlier results. Thread-safe.</summary>
internal sealed class GroupReadiness(GroupsContext context, GroupInstance group) : IReadinessComponent
{
    // The result for a group that a migration has sealed (made read-only), on a node whose deployment was rolled back. The node must stay
    // ready, because the group is unsealed only after the rollback has reached all other replicas.
    private static readonly ComponentReadiness SealedResult = new(
        ComponentState.AwaitingReplicas, "is sealed by a migration, and rejects writes until all its voters are connected and none declares that migration");

    private readonly Lock _lock = new();
    private readonly TimeSpan _openedAt = context.Now;
    private bool _wasReady;
    private ComponentReadiness? _previousResult;
    private TimeSpan? _bootstrappingSince;
    private TimeSpan? _leaderlessSince;

    /// <summary>
    /// The component kind: the first word of a collection's label, or "group". A priority queue's label uses the name from Rust mosaik,
    /// "depq", which is shown as "queue".
    /// </summary>
    public string Kind => group.Options is { Collection: not null, Label: { } label } ? label.Split(' ')[0].Replace("depq", "queue", StringComparison.Ordinal) : "group";

    public string Name => (group.Options.Collection is { } collection ? collection.Name : group.Options.Name ?? group.Id.Name) ?? $"{group.Id:S}";

    public bool AffectsReadiness => group.Options.AffectsReadiness;

    public bool HasMultiVoterQuorum => group.Driver.Status.Current is { IsOnline: true, Core.QuorumStatus.QuorumSize: > 1 };

    /// <summary>
    /// Whether too few replicas have opened the group to elect a leader. If so, there is no point in a call waiting for a leader.
    /// </summary>
    public bool IsAwaitingReplicas => group.Driver.Status.Current is { OnlineTransitionCount: 0, Core.QuorumStatus.QuorumSize: > 0 }
        && CheckReadiness(context.Discovery.Driver.Readiness.GetContext()).State == ComponentState.AwaitingReplicas;

    public ComponentReadiness CheckReadiness(ReadinessContext readinessContext)
    {
        var inputs = CollectInputs();
        lock (_lock)
        {
            var now = context.Now;
            _leaderlessSince = inputs.Status.Leader is null && inputs.Status.QuorumStatus.PresentCount >= inputs.Status.QuorumStatus.QuorumSize ? _leaderlessSince ?? now : null;
            inputs = inputs with
            {
                WasReady = _wasReady,
                PreviousResult = _previousResult,
                BootstrapDuration = now - (_bootstrappingSince ?? now),
                TimeWithoutLeader = now - (_leaderlessSince ?? now),
            };
            var result = ReadinessRule.Evaluate(inputs, readinessContext);
            _wasReady |= result.State == ComponentState.Ready;
            _previousResult = result;
            _bootstrappingSince = result.State == ComponentState.Bootstrapping ? _bootstrappingSince ?? now : null;
            var isSealedWithoutLocalMigration = AffectsReadiness && inputs.Status is { IsSealed: true, CanVote: true } && !group.Driver.SealHolders.HasHolders;
            return isSealedWithoutLocalMigration && result.State == ComponentState.Ready ? SealedResult : result;
        }
    }

    private GroupReadinessInputs CollectInputs()
    {
        var (driver, catalog) = (group.Driver, context.Discovery.Catalog);
        var status = driver.Status.Current;
        var absentVoters = status.Voters.Select(static voter => voter.PeerId).Where(IsAbsent).ToList();
        var announcements = status.IsOnline ? [] : context.Definitions.Peers.Find(driver.Context.Definition, includeInferred: false).FindAll(s => s.Id == group.Id);
        return new GroupReadinessInputs(status.Core, context.Now - _openedAt)
        {
            RequiresQuorum = group.Options.Safety.Digest is not null,
            IsNew = status.Core is { LastLogEntry.Index.IsZero: true, HasPeerWithLog: false }
                && !announcements.Exists(static s => s.HasFlags(GroupStateFlags.Bootstrapped | GroupStateFlags.Voter))
                && group.Options.AllowBootstrap && context.Cluster.AllowsBootstrap(requiresQuorum: true),
            HasSettled = status.HasSettled,
            Failure = driver.Statistics.Failure,
            MissingVotersDescription = UnavailabilityText.Describe(status.Core),
            HasUnreachedMembers = catalog.PeersOf(group.Id).Any(peer => IsAbsent(peer.Id)),
            AreAllVotersAccountedFor = absentVoters.TrueForAll(context.Discovery.Driver.Node.Events.HasLeft),
            IsClosedOnPeer = announcements.Exists(static s => s.HasFlags(GroupStateFlags.Closed)),
            AbsentVotersAreRunning = absentVoters.Count > 0 && absentVoters.TrueForAll(voter => catalog.GetSigned(voter) is not null),
        };

        bool IsAbsent(PeerId peer) => peer != context.LocalId && !driver.Bonds.Contains(peer);
    }
}
