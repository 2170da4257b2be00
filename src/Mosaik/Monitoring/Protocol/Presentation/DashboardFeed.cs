using System.Globalization;
using Mosaik.Functions.Protocol;
using Mosaik.Jobs;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;
using Mosaik.Quotas.Protocol;

namespace Mosaik.Monitoring.Protocol.Presentation;

/// <summary>
/// Produces the messages for one open dashboard. The first message is a complete JSON document, and later messages are merge patches.
/// Health changes are sent immediately. Statistics are rounded and sent every few seconds, which avoids flicker and keeps the messages
/// small.
/// </summary>
/// <remarks>
/// The dashboard's scripts depend on the field names, which often differ from the property names. For example, "trouble" is an item's health
/// level. <see cref="JsonTree"/> omits null values, so <see cref="NullIfZero"/> leaves a field out.
/// </remarks>
/// <param name="history">The time series for the first message.</param>
/// <param name="joinAddress">
/// The local node's address, which the dashboard shows so that other nodes can connect. Null hides the address.
/// </param>
internal sealed class DashboardFeed(IReadOnlyList<(string Key, double?[] Values)> history, string? joinAddress = null)
{
    /// <summary>The number of groups that are named for one zone or host.</summary>
    private const int MaxListedGroups = 16;

    private JsonTree? _lastSentDocument;
    private DateTimeOffset _lastSentAt;
    private string _lastSentFingerprint = "";

    /// <summary>Returns the next patch as one line of JSON. <c>{}</c> means that nothing has changed.</summary>
    public string CreateNextMessage(NetworkOverview overview)
    {
        var fingerprint = ComputeHealthFingerprint(overview);
        var areStatisticsFresh = (overview.At - _lastSentAt).Duration() < TimeSeriesHistory.SampleInterval;
        if (_lastSentDocument is not null && fingerprint == _lastSentFingerprint && areStatisticsFresh)
            return "{}";
        var document = BuildDocument(overview);
        if (_lastSentDocument is null)
        {
            var series = new JsonTree();
            foreach (var (key, values) in history)
                series.AddJson(key, JsonTree.EncodeArray(values.Select(static value => JsonTree.EncodeNumber(Round(value)))));
            document.Add("history", series);
        }

        var message = document.CreatePatch(_lastSentDocument ?? new JsonTree());
        _lastSentDocument = document;
        _lastSentAt = overview.At;
        _lastSentFingerprint = fingerprint;
        return message;
    }

    /// <summary>Returns a fingerprint of the state whose changes must be sent immediately.</summary>
    private static string ComputeHealthFingerprint(NetworkOverview overview) => string.Join(
        '\n',
        [
            .. overview.Health.Problems.Concat(overview.Health.Notices).Select(static problem => problem.Summary + problem.Fix),
            string.Concat(overview.Nodes.Select(static node => (char)('0' + node.State))), // one digit per node
            .. overview.Groups.Select(static group => $"{group.Leader:S}{FormatNumber(group.PresentVoterCount)}"),
            FormatNumber(overview.Streams.Count),
            FormatNumber(overview.Paths.Count(static path => path.State == PeerProbeState.Unresponsive)),
            FormatNumber(overview.Events.Select(static item => item.Number).DefaultIfEmpty().Max()),
            FormatNumber(overview.IsSettled ? 1 : 0), // whether the initial discovery of nodes is complete
        ]);

    private static string FormatNumber(long number) => number.ToString(CultureInfo.InvariantCulture);

    private static double? Round(double? number) => number is { } value ? Phrases.Round(value) : null;

    private static double? NullIfZero(double? number) => number > 0 ? number : null;

    private static Usage? NullIfUnlimited(Usage? usage) => usage is { HasLimit: true } ? usage : null;

    private static JsonTree ToJson(Problem problem) => new JsonTree()
        .Add("level", (int)problem.Level).Add("code", problem.Code).Add("what", problem.Summary).Add("since", problem.Since)
        .Add("latestStart", problem.LatestStart).Add("why", problem.Cause).Add("means", problem.Impact).Add("cure", problem.Fix);

    private static JsonTree ToJson(EventView item) => new JsonTree()
        .Add("at", item.At).Add("level", NullIfZero((int)item.Level)).Add("text", item.Text).Add("why", item.Reason);

    private static JsonTree ToJson(NodeView node, HealthAssessment health) => new JsonTree()
        .Add("id", node.Id.ToString(null, null)).Add("name", node.Name).Add("trouble", NullIfZero((int)health.GetLevel(node.Id)))
        .AddList("tags", node.Tags.Select(static tag => tag.Name))
        .Add("state", OverviewJson.GetJsonValue(node.State)).Add("latestStart", node.LatestOutageStart)
        .Add("since", node.Outage?.Since).Add("why", node.Outage is { } outage ? Phrases.DescribeOutage(outage.Why) : null)
        .Add("zone", node.Zone).Add("host", node.Host?.Name).Add("address", node.Address).Add("path", OverviewJson.GetJsonValue(node.Path)).Add("via", node.Path?.ToString())
        .Add("rtt", Round(node.Rtt?.TotalMilliseconds)).Add("started", node.Uptime is null ? null : node.StartedAt).Add("version", node.Version)
        .Add("cpu", node.CpuPercent is { } percent ? Math.Round(percent) : null).Add("memory", Round(node.WorkingSetBytes))
        .Add("memoryQuota", NullIfUnlimited(node.Quotas?.Memory)?.Percent).Add("memoryUsage", NullIfUnlimited(node.Quotas?.Memory)?.ToString())
        .Add("diskQuota", NullIfUnlimited(node.Quotas?.Disk)?.Percent).Add("diskUsage", NullIfUnlimited(node.Quotas?.Disk)?.ToString())
        .Add("memoryLimit", NullIfUnlimited(node.Quotas?.Memory)?.Limit);

    private static JsonTree ToJson(GroupView group, HealthAssessment health, Dictionary<PeerId, string> nodeKeys) => ToJson(group.TableActivity.GetValueOrDefault(0UL))
        .Add("name", group.Name).Add("type", group.Type).Add("trouble", NullIfZero((int)health.GetLevel(group.Id)))
        .Add("leader", group.Leader is { } leader ? nodeKeys.GetValueOrDefault(leader) : null)
        .Add("voters", group.Quorum > 0 ? group.PresentVoterCount : null).Add("of", group.Quorum > 0 ? group.TargetVoterCount : null)
        .Add("needed", NullIfZero(group.Quorum)).Add("writes", Round(group.Rate)).Add("writeMs", Round(group.WriteLatency?.TotalMilliseconds))
        .Add("items", group.ItemCount).Add("log", Round(NullIfZero(group.LogBytes))).Add("bytes", NullIfZero(group.StateBytes))
        .Add("members", JsonTree.FromItems(group.Members, member => nodeKeys[member.Node], ToJson))
        .Add("schema", group.Schema.Count == 0 ? null : JsonTree.FromItems(group.NamedSchema, static item => item.Details.IdText, item => ToJson(item, group, nodeKeys)));

    private static JsonTree ToJson(TableActivityView? table) =>
        new JsonTree().Add("commits", Round(table?.WriteRate)).Add("conflicts", Round(table?.ConflictRate)).Add("isHot", table is { HasHotKey: true });

    private static JsonTree ToJson(FailureDomain domain, Dictionary<PeerId, string> nodeKeys) => new JsonTree()
        .Add("kind", domain.Kind).Add("name", domain.Name).AddJson("voters", JsonTree.EncodeArray(domain.Voters.Select(node => nodeKeys[node])))
        .Add("votes", domain.Groups.Sum(static entry => entry.Votes)).Add("stops", NullIfZero(domain.Groups.Count(static entry => entry.IsNeeded)))
        .AddList("groups", domain.Groups.Take(MaxListedGroups).Select(static entry =>
            new JsonTree().Add("name", entry.Group.Name).Add("votes", entry.Votes).Add("of", entry.Group.Voters.Count).Add("stops", entry.IsNeeded)));

    private static JsonTree ToJson(SchemaView item, GroupView group, Dictionary<PeerId, string> nodeKeys) => ToJson(group.TableActivity.GetValueOrDefault(item.Details.Id))
        .Add("table", item.Details.Table).Add("index", item.Details.Index).Add("type", item.Summary).Add("items", item.Details.Count)
        .Add("bytes", item.Details.Bytes).AddList("declaredBy", item.DeclaredBy.Select(peer => nodeKeys[peer]));

    private static JsonTree ToJson(MemberView member) => new JsonTree().Add("role", member.Role).Add("behind", Round(NullIfZero(member.Lag)));

    private static JsonTree ToJson(string queue, ConsumerGroupStatistics group) => new JsonTree()
        .Add("name", queue).Add("group", group.Name).Add("workers", group.Workers).Add("waiting", group.Waiting).Add("delayed", group.Delayed)
        .Add("running", group.Running).Add("dead", group.DeadLetters).Add("oldest", Round(NullIfZero(group.OldestAge.TotalMilliseconds)))
        .Add("enqueued", Round(group.EnqueuedPerSecond)).Add("completed", Round(group.CompletedPerSecond)).Add("failed", Round(group.FailedPerSecond));

    private static JsonTree ToJson(StreamView stream, NetworkOverview overview, HealthAssessment health, Dictionary<PeerId, string> nodeKeys) => new JsonTree()
        .Add("name", stream.Name).Add("type", stream.Type).Add("trouble", NullIfZero((int)health.GetLevel(stream.Id)))
        .Add("rate", Round(stream.Rate)).Add("bytes", Round(stream.BytesPerSecond)).Add("missed", Round(stream.MissedCount))
        .AddJson("producers", JsonTree.EncodeArray(stream.Producers.Select(node => nodeKeys[node])))
        .Add("consumers", JsonTree.FromItems(stream.Consumers.Where(c => nodeKeys.ContainsKey(c.Node)), c => nodeKeys[c.Node], ToJson))
        .Add("shared", JsonTree.FromItems(stream.SharedSubscriptions, s => $"{stream.Id:S}/{s.Name}", s => ToJson(s, stream, overview)));

    private static JsonTree ToJson(SubscriptionView subscription, StreamView stream, NetworkOverview overview) => new JsonTree()
        .Add("name", subscription.Name).Add("unfinished", Round(subscription.UnfinishedCount)).Add("oldest", Round(NullIfZero(subscription.OldestAge.TotalMilliseconds)))
        .Add("redelivered", subscription.RedeliveredCount).Add("abandoned", subscription.AbandonedCount)
        .Add("stream", stream.Name).Add("members", subscription.DescribeMembers(overview.GetNodeName));

    private static JsonTree ToJson(FunctionView function, Dictionary<PeerId, string> nodeKeys) => ToJson(function.Activity)
        .Add("name", function.Name).Add("running", function.Running).Add("capacity", NullIfZero(function.Capacity)).Add("waiting", function.Waiting)
        .Add("calls", Round(function.CallRate)).Add("failures", Round(function.FailureRate))
        .Add("handlers", EncodeHandlers(function, nodeKeys))
        .Add("callers", JsonTree.FromItems(function.GetParticipants(FunctionRole.Caller), p => nodeKeys[p.Node], ToJson));

    private static JsonTree ToJson(FunctionParticipant participant) => ToJson(participant.Activity)
        .Add("isStandby", participant.Role == FunctionRole.Standby).Add("calls", Round(participant.CallRate))
        .Add("running", participant.Counters?.Running).Add("waiting", NullIfZero(participant.Counters?.Waiting))
        .Add("error", participant.Activity.LastError?.Text).Add("errorAt", participant.LastErrorAt?.ToUnixTimeSeconds() * 1000);

    private static JsonTree ToJson(CallActivity activity) => new JsonTree()
        .Add("p50", Round(activity.GetPercentile(50)?.TotalMilliseconds)).Add("p99", Round(activity.GetPercentile(99)?.TotalMilliseconds))
        .Add("recent", NullIfZero(activity.Calls)).Add("failed", NullIfZero(activity.Failed));

    private static JsonTree EncodeHandlers(FunctionView function, Dictionary<PeerId, string> nodeKeys)
    {
        var slowHandlers = function.FindSlowHandlers();
        return JsonTree.FromItems(
            function.Participants.Where(static p => p.Role != FunctionRole.Caller), p => nodeKeys[p.Node],
            p => ToJson(p).Add("avoided", DescribeAvoidance(function, p.Node)).Add("isSlow", slowHandlers.Contains(p.Node)));
    }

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
        return $"The handler {reason}, according to {FormatNumber(reasons.Count)} of {Phrases.FormatCount(function.GetParticipants(FunctionRole.Caller).Count(), "caller")}.";
    }

    private static JsonTree ToJson(ConsumerView consumer) => new JsonTree().Add("taken", Round(consumer.ReadRate))
        .Add("behind", Round(NullIfZero(consumer.QueuedCount))).Add("missed", Round(NullIfZero(consumer.MissedCount)));

    /// <summary>
    /// Encodes the network paths from one node. A direct path is encoded as its round-trip time in milliseconds, a relayed path as an array
    /// that contains the round-trip time, and a failed path as a string with the reason.
    /// </summary>
    private static JsonTree ToJson(IEnumerable<PathView> paths, Dictionary<PeerId, string> nodeKeys)
    {
        var tree = new JsonTree();
        foreach (var path in paths)
        {
            var time = JsonTree.EncodeNumber(Round(path.Rtt.TotalMilliseconds));
            tree.AddJson(nodeKeys[path.To], path.State switch
            {
                PeerProbeState.Direct => time,
                PeerProbeState.Relayed => JsonTree.EncodeArray([time]),
                _ => JsonTree.EncodeString(path.Reason == OutageReason.NoResponse ? "no answer" : Phrases.DescribeOutage(path.Reason)),
            });
        }

        return tree;
    }

    /// <summary>
    /// Builds the whole document. Lists are written as keyed objects, because a merge patch cannot update part of an array. A node's key
    /// is its short number, by which other items refer to the node.
    /// </summary>
    private JsonTree BuildDocument(NetworkOverview overview)
    {
        var health = overview.Health;
        var nodeKeys = overview.Nodes.ToDictionary(static node => node.Id, static node => FormatNumber(node.Number));
        var problems = health.Problems.Concat(health.Notices).Index();
        var pathsBySource = overview.Paths.GroupBy(static path => path.From);
        var jobRows =
            from raftGroup in overview.Groups
            from consumerGroup in raftGroup.Queue?.ConsumerGroups.Index() ?? [] // Queue is null unless the group is a work queue
            select (Key: $"{raftGroup.Id:S}/{FormatNumber(consumerGroup.Index)}", Json: ToJson(raftGroup.Name, consumerGroup.Item));
        return new JsonTree()
            .Add("at", overview.At).Add("network", overview.Network.Name ?? overview.Network.ToString("S", null))
            .Add("seenFrom", overview.WatcherName).Add("here", joinAddress).Add("settled", overview.IsSettled ? 1 : 0)
            .Add("sentence", health.Headline).Add("quietSince", health.Level == Level.Healthy ? overview.LastProblemAt : null)
            .Add("problems", JsonTree.FromItems(problems, static problem => FormatNumber(problem.Index), static problem => ToJson(problem.Item)))
            .Add("nodes", JsonTree.FromItems(overview.Nodes, node => nodeKeys[node.Id], node => ToJson(node, health)))
            .Add("paths", JsonTree.FromItems(pathsBySource, paths => nodeKeys[paths.Key], paths => ToJson(paths, nodeKeys)))
            .Add("groups", JsonTree.FromItems(overview.Groups, static group => $"{group.Id:S}", group => ToJson(group, health, nodeKeys)))
            .Add("streams", JsonTree.FromItems(overview.Streams, static stream => $"{stream.Id:S}", stream => ToJson(stream, overview, health, nodeKeys)))
            .Add("functions", JsonTree.FromItems(overview.Functions, static function => $"{function.Id:S}", function => ToJson(function, nodeKeys)))
            .Add("domains", JsonTree.FromItems(FailureDomain.List(overview), static domain => $"{domain.Kind} {domain.Name}", domain => ToJson(domain, nodeKeys)))
            .Add("jobs", JsonTree.FromItems(jobRows, static row => row.Key, static row => row.Json))
            .Add("events", JsonTree.FromItems(overview.MergedEvents, static item => FormatNumber(item.Number), ToJson));
    }
}
