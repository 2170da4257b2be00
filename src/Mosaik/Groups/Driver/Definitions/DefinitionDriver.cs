using Mosaik.Groups.Backups.Driver;
using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Persistence.Driver;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Determines which group this node joins for a definition (a group's name and configuration). Groups with the same name are siblings, and
/// form a family. This class passes the siblings found on disk and on peers to the <see cref="DefinitionResolver"/>, and announces the
/// result in the local peer entry. A seed is a stored Available group whose data initializes a Majority group. Used only on the group's
/// event loop.
/// </summary>
internal sealed class DefinitionDriver(GroupContext context, OpenGroupRegistration registration)
{
    private readonly DefinitionResolver _resolver = new(registration.Definition, registration);
    private readonly StoredGroupTracker _storedGroups = new(registration.Definition);
    private List<DiscoveredGroup> _peerGroups = [];
    private (long Peers, int Siblings, LocalProgress Progress)? _lastInputs;
    private (bool IsListed, GroupStateFlags Flags, ResolvedGroup Group)? _lastAnnouncement;
    private GroupSuspension? _clusterMismatch;
    private BootstrapGuard? _bootstrapGuard;

    /// <summary>The groups with the same name in the data directory, or null until the directory has been scanned.</summary>
    public DirectoryScan? Scan { get; set; }

    public BootstrapPacer Pacer { get; } = new(context);

    public ResolvedGroup Resolution => _resolver.Current;

    /// <summary>The conflict with another definition or cluster; null if there is none.</summary>
    public GroupSuspension? Conflict { get => _clusterMismatch ?? field; private set; }

    /// <summary>
    /// The decision on whether this node may bootstrap the group, or null if no decision is needed, for example once the log contains a
    /// voter set.
    /// </summary>
    public BootstrapDecision? Bootstrap { get; private set; }

    public TimeSpan NextDeadline => Pacer.IsWaiting ? Pacer.NextDeadline : TimeMath.Min(_bootstrapGuard?.NextDeadline ?? TimeSpan.MaxValue, Pacer.NextDeadline);

    /// <summary>The announcement that a node publishes as soon as it opens a group.</summary>
    public static DiscoveredGroup? CreateInitialAnnouncement(GroupDefinition definition, GroupOptions options, bool isStored) => ApplyOptions(
        options,
        new DiscoveredGroup(definition.Id, definition.Safety, GroupStateFlags.None) { Description = definition.Description },
        (isStored ? GroupStateFlags.Opening : GroupStateFlags.None) | (options.Role == GroupRole.Learner ? GroupStateFlags.None : GroupStateFlags.Voter));

    public static LocalProgress GetProgress(RaftCore core, GroupContext context) => !core.LogPosition.Index.IsZero ? LocalProgress.HasEntries
        : !context.RequiresQuorum && !core.Term.IsZero ? LocalProgress.Bootstrapped
        : LocalProgress.None;

    /// <summary>Resolves the group to join and updates the context's group id. It is called before the Raft core starts.</summary>
    public void Prepare()
    {
        (_bootstrapGuard, Bootstrap, _lastInputs) = (null, null, null);
        Resolve(LocalProgress.None);
        if (Resolution.Id == context.GroupId || !registration.TryChangeId(Resolution.Id))
            return;
        context.ChangeGroupId(Resolution.Id, Resolution.Safety);
        if (Resolution.Id != registration.Definition.Id)
            DefinitionsLog.AdoptedExistingSettings(context.Logger, context.GroupId, context.Options.Safety.SettingValue, context.Safety.SettingValue);
    }

    /// <summary>
    /// Updates the resolution and the bootstrap decision. It runs before the Raft timers, so that no election starts on stale information.
    /// </summary>
    public void Advance(RaftCore core, BondManager bonds, GroupRestore? restore)
    {
        var progress = GetProgress(core, context);
        Resolve(progress);
        if (!context.RequiresQuorum || !core.IsVoter || core.CurrentVoters.Count > 0 || context.IsSuspended)
        {
            var isOutsideCluster = !context.RequiresQuorum && progress == LocalProgress.None && !context.NodeContext.Cluster.AllowsBootstrap(requiresQuorum: false);
            (_bootstrapGuard, Bootstrap) = (null, isOutsideCluster ? BootstrapDecision.OutsideCluster : null);
            Pacer.Release();
            return;
        }

        Bootstrap = (_bootstrapGuard ??= new BootstrapGuard(context)).Evaluate(Resolution, _peerGroups, Scan?.SeedMembers ?? [], bonds, restore?.GetDecision());
        Bootstrap = Pacer.Apply(Bootstrap, bonds, core.ElectionDeadline);
        if (progress == LocalProgress.HasEntries)
            Bootstrap = Bootstrap with { ConvertsSeed = false }; // another node has converted the seed, and this node is receiving it
    }

    /// <summary>
    /// Updates the local peer entry after a loop iteration, if the member's state has changed. Also reports whether the group can be the
    /// anchor: the group whose quorum this node must reach before it bootstraps another group.
    /// </summary>
    public void Announce(RaftCore core, bool isStored)
    {
        // Only a voter confirms the cluster id. A non-voter may be reading another service's group, which does not prove that this service
        // still has its own data.
        if (context.RequiresQuorum && !context.IsSuspended && core is { IsVoter: true, IsOnline: true, Voters.Count: > 0, Leader: { } leader })
            context.NodeContext.Cluster.OnGroupOnline(leader);
        var hasEntries = !core.LogPosition.Index.IsZero;
        var isBootstrapped = context.RequiresQuorum ? core.Voters.Count > 0 : hasEntries || !core.Term.IsZero;
        var flags = (isBootstrapped ? GroupStateFlags.Bootstrapped : GroupStateFlags.None)
            | (isStored && hasEntries ? GroupStateFlags.Stored : GroupStateFlags.None)
            | (!context.RequiresQuorum || core.IsVoter ? GroupStateFlags.Voter : GroupStateFlags.None);
        // Skip an unchanged announcement. The peer entry lists the group only while it is not suspended.
        if (_lastAnnouncement is var (wasListed, previous, group) && wasListed != context.IsSuspended && previous == flags && group == Resolution)
            return;
        _lastAnnouncement = (!context.IsSuspended, flags, Resolution);
        var canBeAnchor = context.UsesReplicasSetting && flags.HasFlag(GroupStateFlags.Bootstrapped) && Conflict is null;
        registration.Announce(!context.IsSuspended, CreateAnnouncement(flags), canBeAnchor);
    }

    private static DiscoveredGroup? ApplyOptions(GroupOptions options, DiscoveredGroup group, GroupStateFlags flags) => options.DisablesExtensions ? null : group with
    {
        Flags = flags | (options.AllowEmptyStart ? GroupStateFlags.AllowsEmptyStart : GroupStateFlags.None),
        Description = options.Collection is { IsReported: false } ? "" : group.Description,
    };

    private DiscoveredGroup? CreateAnnouncement(GroupStateFlags flags)
    {
        const GroupStateFlags OnDisk = GroupStateFlags.Bootstrapped | GroupStateFlags.Stored;
        var localGroup = new DiscoveredGroup(context.GroupId, context.Safety, flags) { Description = registration.Definition.Description };
        var storedGroup = Scan?.ConflictingGroups.FirstOrDefault(s => s.Id == localGroup.Id && s.HasFlags(OnDisk));
        flags |= storedGroup is not null || context.Layouts is { IsDirectoryIncompatible: true } ? OnDisk : GroupStateFlags.None;
        if (!context.IsSuspended)
            return ApplyOptions(context.Options, localGroup with { SeedPosition = flags.HasFlag(GroupStateFlags.Bootstrapped) ? null : Resolution.SeedGroup?.SeedPosition }, flags);

        // Announce stored data even while suspended. A replica with an empty disk must learn that the data exists, even if no node is
        // serving it.
        if (Resolution.Conflict is { Peer: null } conflictingGroup)
            return ApplyOptions(context.Options, conflictingGroup, OnDisk | GroupStateFlags.Voter | GroupStateFlags.Suspended);
        return (flags & OnDisk) == OnDisk ? ApplyOptions(context.Options, localGroup, flags | GroupStateFlags.Suspended) : null;
    }

    private void Resolve(LocalProgress progress)
    {
        var peers = context.NodeContext.Definitions.Peers;
        if (progress == LocalProgress.None)
            context.NodeContext.Cluster.Refresh(); // refresh now, because catalog notifications reach the groups with a delay
        _clusterMismatch = context.NodeContext.Cluster.MismatchSuspension;
        var inputs = (peers.Version, registration.SiblingOpenCount, progress);
        if (inputs == _lastInputs || context.Options.DisablesExtensions)
            return;
        _lastInputs = inputs;
        // Inferred groups are matched by id, because their peers list them without a definition.
        _peerGroups = peers.Find(registration.Definition, includeInferred: progress == LocalProgress.None || Conflict is not null);
        if (progress == LocalProgress.None && context.Options.Safety is Safety.MajorityProfile)
            _peerGroups = _storedGroups.MergeRememberedGroups(_peerGroups);

        // A new replica that has a collection secret must not start empty while other replicas still store the collection without a secret.
        if (progress == LocalProgress.None && context.NodeContext.Policy.IsStrict && registration.Definition.FamilyWithoutSecret is { } family)
            _peerGroups = [.. _peerGroups, .. peers.Find(registration.Definition with { Family = family }, includeInferred: false)];
        var previous = Resolution;
        if (_resolver.Resolve(Scan?.ConflictingGroups ?? [], _peerGroups, progress) is var current && current.Conflict != previous.Conflict)
            Conflict = current.Conflict is { } conflictingGroup ? ConflictText.CreateSuspension(registration.Definition, conflictingGroup, context.Options.ConflictFix) : null;
    }
}
