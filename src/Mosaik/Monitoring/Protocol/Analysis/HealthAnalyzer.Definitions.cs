using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

// Rules for nodes that disagree on a group's definition (its types and options), and for voters that lack disks or share a zone. A group is
// explained once a reported problem covers it. Its OriginalName is the name that members or the user supplied, or empty if unknown.
internal sealed partial class HealthAnalyzer
{
    private const string SafetyOptionHint = "If the code sets a Safety option for the group, correct that instead.";

    /// <summary>
    /// The minimum number of zones needed to survive the loss of any zone. With fewer zones, no placement of the voters achieves that.
    /// </summary>
    private const int MinZonesForRedundancy = 3;

    private static string DescribeSafety(int voters) => voters == 0 ? "no Replicas setting (Safety.Available)" : $"Replicas={voters}";

    /// <summary>
    /// Finds groups that have the same name but different definitions on different nodes. Normally the conflicting node suspends its group
    /// and reports the suspension. If the node runs an older Mosaik version, or started at the same time as the other nodes, it runs a
    /// separate group with the same name instead.
    /// </summary>
    private void FindDefinitionConflicts()
    {
        var conflicts = GetDefinitions().GroupBy(static definition => definition.ConflictKey).SelectMany(static definitions => FindConflicts([.. definitions])).ToList();
        foreach (var grouping in conflicts.GroupBy(conflict => (FormatNames(conflict.Outlier.Nodes), conflict.Difference)))
            ReportConflicts([.. grouping.OrderBy(static conflict => conflict.Outlier.Name, Phrases.NaturalOrder)]);
    }

    private IEnumerable<Definition> GetDefinitions()
    {
        var runningDefinitions =
            from @group in _overview.Groups
            let members = @group.Members.Where(static member => member.Status is not null).ToList()
            where members.Count > 0 && (@group.Store is not null || @group.OriginalName.Length > 0)
            select new Definition(@group.OriginalName.Length > 0 ? @group.OriginalName : @group.Name, @group.Type, @group.Store, @group.TargetVoterCount, members.ConvertAll(static member => member.Node))
            {
                Group = @group,
            };
        var suspendedDefinitions =
            from suspension in _overview.Suspensions
            where suspension.Data.Cause == SuspensionCause.DefinitionConflict
            group suspension by suspension.Data.Id into grouping
            let first = grouping.First()
            select new Definition(first.Name, first.Data.Type, first.Data.Store, first.Data.ConfiguredVoterCount, [.. grouping.Select(static suspension => suspension.Node)])
            {
                Reason = first.Data.Reason,
            };
        return runningDefinitions.Concat(suspendedDefinitions);
    }

    /// <summary>
    /// Finds the conflicts among definitions that share a name. Each definition is compared with the baseline, which is the definition
    /// whose group is the most likely to hold the data.
    /// </summary>
    private static IEnumerable<Conflict> FindConflicts(List<Definition> definitions)
    {
        var runningDefinitions = definitions.FindAll(static definition => definition.Group is not null);
        var baseline = runningDefinitions.MaxBy(static definition => (definition.Group?.Voters.Count > 0, definition.Group?.CommitIndex > 0, definition.Nodes.Count, definition.Group?.CommitIndex));
        var hasNodeWithSeveralDefinitions = runningDefinitions.SelectMany(static definition => definition.Nodes).CountBy(static node => node).Any(static node => node.Value > 1);
        foreach (var outlier in definitions.Where(definition => !ReferenceEquals(definition, baseline)))
        {
            var difference = baseline is null ? Difference.Unknown
                : outlier.Type != baseline.Type ? Difference.Type
                : outlier.VoterCount != baseline.VoterCount ? Difference.VoterCount
                : Difference.Unknown;

            // Some differences are intentional: state machines with different Signature values, and collections with different secrets, are
            // meant to form separate groups.
            var mayBeSeparate = difference == Difference.Unknown && (outlier.Store is null || outlier.Group?.OriginalName.Length == 0 || baseline?.Group?.OriginalName.Length == 0);
            if (outlier.Group is null || !(hasNodeWithSeveralDefinitions || mayBeSeparate))
                yield return new Conflict(outlier, baseline, difference);
        }
    }

    private void ReportConflicts(List<Conflict> conflicts)
    {
        var (outlier, baseline, difference) = conflicts[0];
        var (nodes, names, peers) = (FormatNames(outlier.Nodes), Phrases.FormatList(conflicts.Select(static conflict => conflict.Outlier.Name)), FormatNames(baseline?.Nodes ?? []));
        var (hasVerb, pronoun, peersHaveVerb) = (Phrases.Pluralize(outlier.Nodes.Count, "has", "have"), Phrases.Pluralize(outlier.Nodes.Count, "it", "them"), Phrases.Pluralize(baseline?.Nodes.Count ?? 0, "has", "have"));
        var (summary, cause, fix) = (difference, baseline) switch
        {
            (Difference.Type, { } other) => (
                $"{nodes} {hasVerb} opened {names} with a different type.",
                $"{outlier.Name} is {outlier.Type} on {nodes}, and {other.Type} on {peers}.",
                $"Deploy a version that opens {outlier.Name} as {other.Type} to {nodes}. To change the type, open a collection with a new name and migrate the data."),
            (Difference.VoterCount, { } other) => (
                $"{nodes} {hasVerb} opened {names} with a different Replicas setting.",
                $"{nodes} {hasVerb} {DescribeSafety(outlier.VoterCount)}; {peers} {peersHaveVerb} {DescribeSafety(other.VoterCount)}.",
                $"{(other.VoterCount == 0 ? "Remove Mosaik:Replicas" : $"Set Mosaik:Replicas={other.VoterCount}")} on {nodes}, then restart {pronoun}. {SafetyOptionHint}"),
            _ when outlier.Reason is { } reason => (
                $"{nodes} {hasVerb} opened {names} with a conflicting definition.",
                $"{_overview.GetNodeName(outlier.Nodes[0])} reports: {reason}.",
                $"Correct the setting or the type that the message names, then restart {nodes}."),
            _ => (
                $"{nodes} {hasVerb} opened {names} with a conflicting definition.",
                $"The group has another id on {nodes} than on {peers}, so the wire names of its types or its options differ.",
                $"Deploy the same types and collection options to {nodes} as to {peers}."),
        };
        var separateGroups = conflicts.Select(static conflict => conflict.Outlier.Group).OfType<GroupView>().ToList();
        var conflictsWithLeader = conflicts.FindAll(static conflict => conflict.Outlier.Group?.Leader is not null);
        var conflictsWithoutLeader = conflicts.Except(conflictsWithLeader).ToList();
        var impact = Phrases.JoinSentences(
            conflictsWithLeader.Count == 0 ? "" : $"{nodes} {Phrases.Pluralize(outlier.Nodes.Count, "serves", "serve")} a separate copy of {Phrases.FormatList(conflictsWithLeader.Select(static conflict => conflict.Outlier.Name))}: "
                + "writes there do not reach the other nodes, and are not merged later.",
            conflictsWithoutLeader.Count == 0 ? "" : $"Calls to {Phrases.FormatList(conflictsWithoutLeader.Select(static conflict => conflict.Outlier.Name))} fail on {nodes}.");
        var groupsMissingVoters = conflicts.Select(static conflict => conflict.Baseline?.Group).OfType<GroupView>()
            .Where(group => !HasReportedProblem(group.Id) && CountMissingVoters(group) is > 0 and var missingCount && missingCount <= outlier.Nodes.Count && !HasUnexplainedOutage(group));
        AddRootCause(
            new Problem(conflictsWithLeader.Count > 0 || baseline is null ? Level.Unhealthy : Level.Degraded, summary, cause, impact, fix) { Nodes = outlier.Nodes, Subjects = ToSubjects(separateGroups, Level.Unhealthy) },
            [.. groupsMissingVoters]);
    }

    /// <summary>
    /// Finds voters with different Replicas settings. The group keeps its current voter count until all voters have the same setting.
    /// </summary>
    private void FindVoterCountMismatches()
    {
        var mismatches =
            from @group in _overview.Groups
            let voters = @group.Members.Where(static member => member is { ConfiguredVoterCount: > 0, Status.Role: Groups.GroupRole.Voter }).ToList()
            where @group.Voters.Count > 0 && voters.DistinctBy(static member => member.ConfiguredVoterCount).Skip(1).Any()
            let counts = voters.GroupBy(static member => member.ConfiguredVoterCount.GetValueOrDefault(), static member => member.Node).OrderBy(static count => count.Key).ToList()
            let outlier = counts.Where(count => count.Key != @group.TargetVoterCount).SelectMany(static count => count).Order().ToList()
            group (Group: @group, Outliers: outlier) by (Settings: string.Join("; ", counts.Select(count => $"Replicas={count.Key} on {FormatNames(count)}")), VoterCount: @group.TargetVoterCount);
        foreach (var grouping in mismatches.ToList())
        {
            var (groups, outlier, voterCount) = (grouping.Select(static mismatch => mismatch.Group).ToList(), grouping.First().Outliers, grouping.Key.VoterCount);
            _problems.Add(new Problem(
                Level.Degraded,
                $"{FormatNames(outlier)} {Phrases.Pluralize(outlier.Count, "has", "have")} a different Replicas setting.",
                $"The members are configured with {grouping.Key.Settings}.",
                FormatGroupSentence(groups, $"keeps its data and {Phrases.FormatCount(voterCount, "voter")} until the replicas agree.", $"keep their data and {Phrases.FormatCount(voterCount, "voter")} until the replicas agree."),
                $"If a rolling change of Mosaik:Replicas is in progress, let it finish. Otherwise set Mosaik:Replicas={voterCount} on {FormatNames(outlier)}, then restart {Phrases.Pluralize(outlier.Count, "it", "them")}.")
            { Nodes = outlier });
        }
    }

    /// <summary>
    /// Finds groups in which the voters without a disk can form a quorum. Such a group appears durable but is not. Groups in which no voter
    /// has a disk are skipped, because they are intentionally in-memory.
    /// </summary>
    private void FindQuorumsWithoutDisks()
    {
        var affectedGroups =
            from @group in UnexplainedGroups
            let voters = @group.Members.Where(member => member.Status?.Persistence is not null && @group.Voters.Contains(member.Node)).ToList()
            let disklessVoters = voters.Where(static voter => voter.Status?.Persistence?.Disk is null).Select(static voter => voter.Node).ToList()
            where disklessVoters.Count >= @group.Quorum && disklessVoters.Count < voters.Count
            select (Group: @group, Nodes: FormatNames(disklessVoters));
        foreach (var grouping in affectedGroups.ToLookup(static entry => entry.Nodes, static entry => entry.Group, StringComparer.Ordinal))
        {
            var groups = grouping.ToList();
            _problems.Add(new Problem(
                Level.Degraded,
                $"{FormatNames(groups)} can acknowledge writes that are on no disk.",
                $"The voters {grouping.Key} have no data directory, and they form a quorum.",
                "If they crash together, acknowledged writes can be lost, and the quorum must be recovered manually.",
                $"Set Mosaik:DataDirectory on {grouping.Key}, or start more replicas that have one.")
            { Subjects = ToSubjects(groups, Level.Degraded) });
        }
    }

    private void FindQuorumsInOneZone()
    {
        var zoneCount = RunningNodes.Select(node => _nodes[node].Zone).OfType<string>().Distinct(StringComparer.Ordinal).Count();
        var singleZoneQuorums =
            from @group in UnexplainedGroups
            where @group.Voters.Count > 1
            from zone in @group.Voters.GroupBy(voter => _nodes.GetValueOrDefault(voter)?.Zone, StringComparer.Ordinal)
            where zone.Key is not null && zone.Count() >= @group.Quorum
            select (Zone: zone.Key, Group: @group, Voters: zone.ToList());
        foreach (var zone in singleZoneQuorums.GroupBy(static entry => entry.Zone, static entry => (entry.Group, entry.Voters), StringComparer.Ordinal).ToList())
        {
            var (groups, (first, voters)) = (zone.Select(static entry => entry.Group).ToList(), zone.MinBy(static entry => entry.Group.Name, Phrases.NaturalOrder));
            var level = zoneCount >= MinZonesForRedundancy ? Level.Degraded : Level.Healthy;
            _problems.Add(new Problem(
                level,
                $"Zone {zone.Key} holds a quorum of the voters of {FormatNames(groups)}.",
                $"{voters.Count} of the {first.Voters.Count} voters of {first.Name} run in {zone.Key}: {FormatNames(voters)}.",
                $"If zone {zone.Key} fails, {FormatGroupSentence(groups, "cannot accept writes.", "cannot accept writes.")}",
                zoneCount >= MinZonesForRedundancy
                    ? "Run a member of the group in at least three zones, and check Mosaik:Zone on each. The leader then spreads the voters."
                    : $"The nodes run in {Phrases.FormatCount(zoneCount, "zone")}. To survive the loss of a zone, run replicas in at least three and set Mosaik:Zone on each.")
            { Subjects = ToSubjects(groups, level) });
        }
    }

    /// <summary>A definition of a named group, and the nodes that have opened the group with that definition.</summary>
    /// <param name="Name">The name, or the id of a collection that keeps its name secret.</param>
    /// <param name="Type">The type of the state machine, or the kind of collection with its types.</param>
    /// <param name="Store">The id derived from the collection's name, or null if the group is not a collection.</param>
    /// <param name="VoterCount">The voter count; 0 for <c>Safety.Available</c>.</param>
    /// <param name="Nodes">The nodes that use this definition.</param>
    private sealed record Definition(string Name, string Type, StoreId? Store, int VoterCount, List<PeerId> Nodes)
    {
        /// <summary>The running group, or null if the group is suspended.</summary>
        public GroupView? Group { get; init; }

        /// <summary>The reason for the suspension, or null if the group is running.</summary>
        public string? Reason { get; init; }

        /// <summary>
        /// The grouping key: only definitions with the same key can conflict. For a state machine the key includes the type, because the
        /// name is only a label that unrelated groups may share.
        /// </summary>
        public (StoreId?, string, string) ConflictKey => Store is null ? (null, Name, Type) : (Store, "", "");
    }

    private sealed record Conflict(Definition Outlier, Definition? Baseline, Difference Difference);

    private enum Difference
    {
        Unknown,
        Type,
        VoterCount,
    }
}
