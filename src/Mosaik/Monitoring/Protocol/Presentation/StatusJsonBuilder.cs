using System.Globalization;
using System.Text.Json;
using Mosaik.Functions.Protocol;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;
using static Mosaik.Monitoring.Protocol.Presentation.OverviewJson;

namespace Mosaik.Monitoring.Protocol.Presentation;

/// <summary>Converts an overview to its <see cref="StatusJson"/>. The lists are lazy, so a list that is not serialized costs nothing.</summary>
internal sealed class StatusJsonBuilder(NetworkOverview overview)
{
    /// <summary>The number of groups that are named for one zone or host.</summary>
    private const int MaxListedGroups = 16;

    private readonly HealthAssessment _health = overview.Health;
    private readonly ILookup<PeerId, int> _nodeNumbers = overview.Nodes.ToLookup(static node => node.Id, static node => node.Number);
    private readonly ILookup<PeerId, PathView> _paths = overview.Paths.ToLookup(static path => path.From);

    public StatusJson Build() => new(
        $"{overview.Network}", ClusterId: null, FormatHealth(_health.Level), _health.Headline, _health.Problems.Select(ToJson), _health.Notices.Select(ToJson),
        GetQuotas(overview).Select(quota => new QuotaJson(
            quota.Node.Name, quota.Resource, quota.Usage.UsedBytes, quota.Usage.Limit, $"{GetKey(quota.Node.Id)}/{quota.Resource}", quota.Usage.Percent, quota.Usage.ToString())),
        GetVersions(overview).Select(static nodes => new VersionJson(nodes.Key, nodes)),
        overview.Nodes.Select(ToJson), overview.Streams.Select(ToJson), overview.Functions.Select(ToJson),
        Groups: overview.Groups.Where(static group => group.ItemCount is null).Select(ToJson),
        Collections: overview.Groups.Where(static group => group.ItemCount is not null).Select(ToJson),
        Key: overview.Network.Name ?? $"{overview.Network:S}", FormatTime(overview.At), overview.WatcherName, overview.IsSettled,
        QuietSince: _health.Level == Level.Healthy ? FormatTime(overview.LastProblemAt) : null, FailureDomain.List(overview).Select(ToJson),
        overview.Groups.SelectMany(ListJobs),
        overview.MergedEvents.Select(static item => new EventJson(item.Number, FormatTime(item.At), FormatHealth(item.Level), item.Text, item.Reason)));

    private static ProblemJson ToJson(Problem problem, int index) => new(
        FormatHealth(problem.Level), problem.Summary, FormatTime(problem.Since), problem.Cause, problem.Impact, problem.Fix, problem.Code, index, FormatTime(problem.LatestStart));

    private static CallsJson ToJson(CallActivity activity) =>
        new(activity.Calls, activity.Failed, activity.GetPercentile(50)?.TotalMilliseconds, activity.GetPercentile(99)?.TotalMilliseconds);

    private static TransactionsJson? FindTransactions(GroupView group, ulong tableId) =>
        group.TableActivity.TryGetValue(tableId, out var table) ? new(table.WriteRate, table.ConflictRate, table.HasHotKey) : null;

    private static IEnumerable<JobsJson> ListJobs(GroupView queue) => (queue.Queue?.ConsumerGroups ?? []).Select(group => new JobsJson(
        $"{queue.Id:S}/{group.Name}", queue.Name, group.Name, group.Workers, group.Waiting, group.Delayed, group.Running, group.DeadLetters,
        Oldest: group.OldestAge > TimeSpan.Zero ? group.OldestAge.TotalMilliseconds : null, group.EnqueuedPerSecond, group.CompletedPerSecond, group.FailedPerSecond));

    private static string? DescribeAvoidance(FunctionView function, PeerId handler)
    {
        if (function.GetReasonsToAvoid(handler) is not [_, ..] reasons)
            return null;
        var reason = reasons.Max() switch
        {
            AvoidReason.Slow => "is slower than the others",
            AvoidReason.Stalled => "has stopped replying",
            AvoidReason.Failing => "fails more calls than the others",
            AvoidReason.Suspected => "is unreachable",
            AvoidReason.Incompatible => "has incompatible types or another format",
            _ => "is unhealthy", // a reason of a later release
        };
        var callers = Phrases.FormatCount(function.GetParticipants(FunctionRole.Caller).Count(), "caller");
        return string.Create(CultureInfo.InvariantCulture, $"The handler {reason}, according to {reasons.Count} of {callers}.");
    }

    /// <summary>Returns a node's number, which is shorter than its id. A node that the overview does not list has no number.</summary>
    private string GetKey(PeerId node) => _nodeNumbers.Contains(node) ? _nodeNumbers[node].First().ToString(CultureInfo.InvariantCulture) : $"{node:S}";

    private NodeJson ToJson(NodeView node) => new(
        $"{node.Id}", node.Name, JsonNamingPolicy.CamelCase.ConvertName(node.State.ToString()), FormatTime(node.Outage?.Since),
        Reason: node.Outage is { } outage ? Phrases.DescribeOutage(outage.Why) : null, node.Address, node.Zone, GetJsonValue(node.Path),
        node.Rtt?.TotalMilliseconds, (long?)node.Uptime?.TotalSeconds, node.Version, node.CpuPercent, node.WorkingSetBytes,
        Tags: node.Tags.OrderBy(static tag => tag.Id).Select(tag => overview.UserSuppliedNames.GetValueOrDefault(tag.Id) ?? $"{tag.Id:S}"),
        TagLabels: node.Tags.OrderBy(static tag => tag.Id).Select(static tag => tag.Name),
        GetKey(node.Id), FormatHealth(_health.GetLevel(node.Id)), FormatTime(node.LatestOutageStart), node.Host?.Name, node.Path?.ToString(), _paths[node.Id].Select(ToJson));

    private PathJson ToJson(PathView path) => new(
        GetKey(path.To), path.Rtt.TotalMilliseconds, IsRelayed: path.State == PeerProbeState.Relayed,
        Failure: path.State is PeerProbeState.Direct or PeerProbeState.Relayed ? null : path.Reason == OutageReason.NoResponse ? "no answer" : Phrases.DescribeOutage(path.Reason));

    private StreamJson ToJson(StreamView stream) => new(
        $"{stream.Id}", stream.Name, overview.UserSuppliedNames.GetValueOrDefault(stream.Id) ?? stream.Type, stream.Producers.Count, stream.ConsumerCount,
        stream.SendRate, stream.ReadRate, stream.BytesPerSecond, stream.MissedCount,
        stream.Consumers.Select(reader => new ReaderJson($"{reader.Node}", reader.ReadRate, reader.QueuedCount, reader.MissedCount, GetKey(reader.Node))),
        stream.SharedSubscriptions.Count == 0 ? null : stream.SharedSubscriptions.Select(subscription => ToJson(subscription, stream)),
        $"{stream.Id:S}", FormatHealth(_health.GetLevel(stream.Id)), stream.Type, stream.Rate, stream.Producers.Select(GetKey));

    private SubscriptionJson ToJson(SubscriptionView subscription, StreamView stream) => new(
        subscription.Name, subscription.UnfinishedCount, subscription.OldestAge.TotalMilliseconds, subscription.RedeliveredCount, subscription.AbandonedCount,
        subscription.Members.Select(member => new SubscriberJson($"{member.Node}", member.RoleName, member.Share, member.UnfinishedCount, GetKey(member.Node))),
        $"{stream.Id:S}/{subscription.Name}", subscription.DescribeMembers(overview.GetNodeName));

    private FunctionJson ToJson(FunctionView function)
    {
        var (slowHandlers, callers) = (function.FindSlowHandlers(), function.GetParticipants(FunctionRole.Caller).ToList());
        var handlers = function.Participants.Where(static participant => participant.Role != FunctionRole.Caller)
            .Select(handler => ToJson(handler) with { Avoided = DescribeAvoidance(function, handler.Node), IsSlow = slowHandlers.Contains(handler.Node) }).ToList();
        var problem = _health.Problems.FirstOrDefault(item => item.Summary.StartsWith($"The function '{function.Name}' ", StringComparison.Ordinal));
        return new(
            $"{function.Id}", function.Name, function.GetParticipants(FunctionRole.Handler).Count(), callers.Count, function.Running, function.Waiting, function.CallRate,
            function.FailureRate, $"{function.Id:S}", FormatHealth(problem?.Level ?? Level.Healthy), Avoided: handlers.Count(static handler => handler.Avoided is not null),
            Slow: handlers.Count(static handler => handler is { IsSlow: true, Avoided: null }), function.Capacity > 0 ? function.Capacity : null, ToJson(function.Activity), handlers, callers.Select(ToJson));
    }

    // The time of an error is derived from its age, so only whole seconds stay the same between two reports.
    private ParticipantJson ToJson(FunctionParticipant participant) => new(
        GetKey(participant.Node), IsStandby: participant.Role == FunctionRole.Standby, participant.Counters?.Running, participant.Counters?.Waiting,
        participant.CallRate, ToJson(participant.Activity), participant.Activity.LastError?.Text,
        ErrorAt: participant.LastErrorAt is { } at ? FormatTime(at.AddMilliseconds(-at.Millisecond)) : null);

    private GroupJson ToJson(GroupView group) => new(
        $"{group.Id}", group.Name, GetJsonValue(group, overview), group.ItemCount, group.StateBytes, group.Leader?.ToString(null, null), group.CommitIndex,
        group.MissingVotersText, Voters: group.Quorum > 0 ? group.TargetVoterCount : null, VotersPresent: group.Quorum > 0 ? group.PresentVoterCount : null,
        Quorum: group.Quorum > 0 ? group.Quorum : null, group.Rate, group.WriteLatency?.TotalMilliseconds,
        group.Members.Select(member => new MemberJson($"{member.Node}", member.Role, member.Status?.Committed.Value, member.Lag, GetKey(member.Node))),
        group.Schema.Count == 0 ? null : group.NamedSchema.Select(item => ToJson(item, group)),
        $"{group.Id:S}", FormatHealth(_health.GetLevel(group.Id)), group.Type, group.LogBytes > 0 ? group.LogBytes : null, FindTransactions(group, tableId: 0));

    private SchemaJson ToJson(SchemaView item, GroupView group) => new(
        item.Details.IdText, item.Details.Table, item.Details.IsIndex ? item.Details.Index : null, item.Details.Kind, item.Details.State, item.Details.Count,
        item.Details.Bytes, item.IsUnused, $"{group.Id:S}/{item.Details.IdText}", item.Summary, item.DeclaredBy.Select(GetKey), FindTransactions(group, item.Details.Id));

    private DomainJson ToJson(FailureDomain domain) => new(
        $"{domain.Kind} {domain.Name}", domain.Kind, domain.Name, domain.Voters.Select(GetKey),
        Votes: domain.Groups.Sum(static entry => entry.Votes), Stops: domain.Groups.Count(static entry => entry.IsNeeded),
        domain.Groups.Take(MaxListedGroups).Select(static entry => new VotesJson(entry.Group.Name, entry.Votes, entry.Group.Voters.Count, entry.IsNeeded)));
}
