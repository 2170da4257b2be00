using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

// Health rules for nodes that disagree on a Raft group's definition (its types and options), and for voters that lack disks.
//
// Example: two nodes open "stock" as Map<string, int> (the baseline), and a third opens it as Map<string, long> (an outlier). The third node
// normally suspends its group: the group stays offline there, instead of starting a second, empty copy.
//
// To report each root cause only once, some rules read only UnexplainedGroups: the groups that no earlier Problem accounts for.
internal sealed partial class HealthAnalyzer
{
    private const string SafetyOptionHint = "If the code sets a Safety option for the group, correct that instead.";

    private static string DescribeSafety(int voters) => voters == 0 ? "no Replicas setting (Safety.Available)" : $"Replicas={voters}";

    /// <summary>
    /// Finds groups that have the same name but different definitions on different nodes. Normally the conflicting node suspends its group
    /// and reports the suspension. If the node runs an older Mosaik version, or started at the same time as the other nodes, it runs a
    /// separate group with the same name instead.
    /// </summary>
    private void FindDefinitionConflicts()
    {
        var conflicts = GetDefinitions()
            .GroupBy(static definition => definition.ConflictKey)
            .SelectMany(static definitions => FindConflicts([.. definitions]))
            .ToList();
        foreach (var grouping in conflicts.GroupBy(conflict => (FormatNames(conflict.Outlier.Nodes), conflict.Difference)))
            ReportConflicts([.. grouping.OrderBy(static conflict => conflict.Outlier.Name, Phrases.NaturalOrder)]);
    }

    private IEnumerable<Definition> GetDefinitions()
    {
        // Matching needs a collection's id (Store), or the name that the application gave the group (OriginalName, empty if unknown).
        var runningDefinitions =
            from @group in _overview.Groups
            let members = @group.Members.Where(static member => member.Status is not null).ToList()
            where members.Count > 0 && (@group.Store is not null || @group.OriginalName.Length > 0)
            let name = @group.OriginalName.Length > 0 ? @group.OriginalName : @group.Name
            let nodes = members.ConvertAll(static member => member.Node)
            select new Definition(name, @group.Type, @group.Store, @group.TargetVoterCount, nodes) { Group = @group };
        var suspendedDefinitions =
            from suspension in _overview.Suspensions
            where suspension.Data.Cause == SuspensionCause.DefinitionConflict
            group suspension by suspension.Data.Id into grouping
            let first = grouping.First()
            let nodes = grouping.Select(static suspension => suspension.Node).ToList()
            select new Definition(first.Name, first.Data.Type, first.Data.Store, first.Data.ConfiguredVoterCount, nodes) { Reason = first.Data.Reason };
        return runningDefinitions.Concat(suspendedDefinitions);
    }

    /// <summary>
    /// Finds the conflicts among definitions that share a name. Each definition is compared with the baseline, which is the definition
    /// whose group is the most likely to hold the data.
    /// </summary>
    private static IEnumerable<Conflict> FindConflicts(List<Definition> definitions)
    {
        var runningDefinitions = definitions.FindAll(static definition => definition.Group is not null);
        var baseline = runningDefinitions.MaxBy(static definition => (
            HasVoters: definition.Group is { Voters.Count: > 0 },
            HasData: definition.Group?.CommitIndex > 0,
            NodeCount: definition.Nodes.Count,
            definition.Group?.CommitIndex));
        var definitionsPerNode = runningDefinitions.SelectMany(static definition => definition.Nodes).CountBy(static node => node);
        var hasNodeWithSeveralDefinitions = definitionsPerNode.Any(static count => count.Value > 1);
        foreach (var outlier in definitions.Where(definition => !ReferenceEquals(definition, baseline)))
        {
            var difference = Difference.Unknown;
            if (baseline is not null && outlier.Type != baseline.Type)
                difference = Difference.Type;
            else if (baseline is not null && outlier.VoterCount != baseline.VoterCount)
                difference = Difference.VoterCount;

            // Separate groups may be intentional: one node runs them side by side, or they differ in something that no report shows.
            // That is a custom state machine's Signature, or the secret of a collection whose name is unknown.
            var isCustomStateMachine = outlier.Store is null;
            var mayHaveSecret = outlier.Group is { OriginalName: "" } || baseline?.Group is { OriginalName: "" };
            var mayDifferInSignatureOrSecret = difference == Difference.Unknown && (isCustomStateMachine || mayHaveSecret);
            var mayBeIntentional = hasNodeWithSeveralDefinitions || mayDifferInSignatureOrSecret;
            var isSuspended = outlier.Group is null;
            if (isSuspended || !mayBeIntentional)
                yield return new Conflict(outlier, baseline, difference);
        }
    }

    private static string FormatOutlierNames(List<Conflict> conflicts) => Phrases.FormatQuotedList(conflicts.Select(static conflict => conflict.Outlier.Name));

    /// <summary>Reports one problem for conflicts that have the same outlier nodes and the same kind of difference.</summary>
    private void ReportConflicts(List<Conflict> conflicts)
    {
        var (outlier, baseline, _) = conflicts[0];
        var (summary, cause, fix) = DescribeDefinitionConflicts(conflicts);
        var nodes = FormatNames(outlier.Nodes);

        // An outlier that has elected its own leader accepts writes. Any other outlier fails its calls.
        var serving = conflicts.FindAll(static conflict => conflict.Outlier.Group?.Leader is not null);
        var failing = conflicts.Except(serving).ToList();
        var servingImpact = serving.Count == 0
            ? ""
            : $"{nodes} {Phrases.Pluralize(outlier.Nodes.Count, "serves", "serve")} a separate copy of {FormatOutlierNames(serving)}: "
                + "writes there do not reach the other nodes, and are not merged later.";
        var failingImpact = failing.Count == 0 ? "" : $"Calls to {FormatOutlierNames(failing)} fail on {nodes}.";
        var impact = Phrases.JoinSentences(servingImpact, failingImpact);
        var level = serving.Count > 0 || baseline is null ? Level.Unhealthy : Level.Degraded;
        var separateGroups = conflicts.Select(static conflict => conflict.Outlier.Group).OfType<GroupView>().ToList();
        var problem = new Problem(level, summary, cause, impact, fix) { Nodes = outlier.Nodes, Subjects = ToSubjects(separateGroups, Level.Unhealthy) };

        // The outlier nodes are absent from the baseline groups. The problem therefore also explains why those groups lack voters, unless
        // one of their voters is down for an unknown reason.
        var groupsMissingVoters = conflicts.Select(static conflict => conflict.Baseline?.Group).OfType<GroupView>()
            .Where(group => !HasReportedProblem(group.Id) && CouldBeOutlierNodes(CountMissingVoters(group)) && !HasUnexplainedOutage(group));
        AddRootCause(problem, [.. groupsMissingVoters]);

        bool CouldBeOutlierNodes(int missingVoterCount) => missingVoterCount > 0 && missingVoterCount <= outlier.Nodes.Count;
    }

    private (string Summary, string Cause, string Fix) DescribeDefinitionConflicts(List<Conflict> conflicts)
    {
        var (outlier, baseline, difference) = conflicts[0];
        var nodes = FormatNames(outlier.Nodes);
        var names = FormatOutlierNames(conflicts);
        var peers = FormatNames(baseline?.Nodes ?? []);
        var hasVerb = Phrases.Pluralize(outlier.Nodes.Count, "has", "have");
        return (difference, baseline) switch
        {
            (Difference.Type, { } other) => (
                $"{nodes} {hasVerb} opened {names} with a different type.",
                $"'{outlier.Name}' is {outlier.Type} on {nodes}, and {other.Type} on {peers}.",
                $"Deploy a version that opens '{outlier.Name}' as {other.Type} to {nodes}. "
                    + "To change the type, open a collection with a new name and migrate the data."),
            (Difference.VoterCount, { } other) => (
                $"{nodes} {hasVerb} opened {names} with a different Replicas setting.",
                $"{nodes} {hasVerb} {DescribeSafety(outlier.VoterCount)}; {FormatNamesWithHave(other.Nodes)} {DescribeSafety(other.VoterCount)}.",
                (other.VoterCount == 0 ? "Remove Mosaik:Replicas" : $"Set Mosaik:Replicas={other.VoterCount}")
                    + $" on {nodes}, then restart {Phrases.Pluralize(outlier.Nodes.Count, "it", "them")}. {SafetyOptionHint}"),
            _ when outlier.Reason is { } reason => (
                $"{nodes} {hasVerb} opened {names} with a conflicting definition.",
                $"{_overview.GetNodeName(outlier.Nodes[0])} reports: {reason}.",
                $"Correct the setting or the type that the message names, then restart {nodes}."),
            _ => (
                $"{nodes} {hasVerb} opened {names} with a conflicting definition.",
                $"The group has another id on {nodes} than on {peers}, so the wire names of its types or its options differ.",
                $"Deploy the same types and collection options to {nodes} as to {peers}."),
        };
    }

    /// <summary>
    /// Finds voters with different Replicas settings. The group keeps its current voter count until all voters have the same setting.
    /// </summary>
    private void FindVoterCountMismatches()
    {
        var mismatches =
            from @group in _overview.Groups
            let voters = @group.Members.Where(static member => member is { ConfiguredVoterCount: > 0, Status.Role: Groups.GroupRole.Voter }).ToList()
            let nodesBySetting = voters.GroupBy(static member => member.ConfiguredVoterCount.GetValueOrDefault(), static member => member.Node)
                .OrderBy(static nodes => nodes.Key).ToList()
            where @group.Voters.Count > 0 && nodesBySetting.Count > 1
            let outliers = nodesBySetting.Where(nodes => nodes.Key != @group.TargetVoterCount).SelectMany(static nodes => nodes).Order().ToList()
            let settings = string.Join("; ", nodesBySetting.Select(nodes => $"Replicas={nodes.Key} on {FormatNames(nodes)}"))
            group (Group: @group, Outliers: outliers) by (Settings: settings, VoterCount: @group.TargetVoterCount);
        foreach (var grouping in mismatches.ToList())
        {
            var groups = grouping.Select(static mismatch => mismatch.Group).ToList();
            var outliers = grouping.First().Outliers;
            var ending = $"data and {Phrases.FormatCount(grouping.Key.VoterCount, "voter")} until the replicas agree.";
            _problems.Add(new Problem(
                Level.Degraded,
                $"{FormatNamesWithHave(outliers)} a different Replicas setting.",
                $"The members are configured with {grouping.Key.Settings}.",
                FormatGroupSentence(groups, $"keeps its {ending}", $"keep their {ending}"),
                $"If a rolling change of Mosaik:Replicas is in progress, let it finish. Otherwise set Mosaik:Replicas={grouping.Key.VoterCount} "
                    + $"on {FormatNames(outliers)}, then restart {Phrases.Pluralize(outliers.Count, "it", "them")}.")
            { Nodes = outliers });
        }
    }

    /// <summary>
    /// Finds groups in which the voters without a disk can form a quorum. Such a group appears durable but is not. Groups in which no voter
    /// has a disk are skipped, because they are intentionally in-memory.
    /// </summary>
    private void FindGroupsWithoutRunningDisks()
    {
        var groups = UnexplainedGroups.Where(static group => group.Leader is not null && group.AbsentVoters.Any(static voter => voter.HasDisk == true)
            && group.Members.All(member => member.Status?.Persistence is { Disk: null } || group.AbsentVoters.Any(voter => voter.Peer == member.Node))).ToList();
        if (groups.Count == 0)
            return;
        _problems.Add(new Problem(
            Level.Unhealthy,
            FormatGroupSentence(groups, "has no running member with a disk.", "have no running members with a disk."),
            "The voters with a data directory are missing, and the other members have none.",
            "Writes wait, because a write is acknowledged only when it is on a disk.",
            "Start the missing replica, or a new one with Mosaik:DataDirectory.")
        { Subjects = ToSubjects(groups, Level.Unhealthy) });
    }

    private void FindQuorumsWithoutDisks()
    {
        // Persistence is null if a voter does not report its storage. Disk is null if it reports that it has none.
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
                $"{FormatNames(groups)} cannot accept writes while the members with a disk are down.",
                $"The voters {grouping.Key} have no data directory, and they form a quorum.",
                "Each write waits for a disk. If those voters crash together, the quorum must be recovered manually.",
                $"Set Mosaik:DataDirectory on {grouping.Key}, or start more replicas that have one.")
            { Subjects = ToSubjects(groups, Level.Degraded) });
        }
    }

    /// <summary>
    /// A definition of a group, and the nodes that use it. <c>Store</c> is a collection's id, or null for a custom state machine.
    /// <c>VoterCount</c> is 0 if the group needs no quorum. <c>Name</c> is the id if a collection keeps its name secret.
    /// </summary>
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
