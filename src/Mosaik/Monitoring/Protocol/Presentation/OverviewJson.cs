using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;
using Mosaik.Quotas.Protocol;
using Properties = (string Name, object? Value)[];

namespace Mosaik.Monitoring.Protocol.Presentation;

/// <summary>
/// Formats a network overview as one line of JSON, with full ids. Unknown values are omitted. A dotted name such as "problem.fix" is not
/// written literally: it identifies a renamed field, which JsonLine writes under both its current and its former name.
/// A <c>label</c> field holds the display name, and a <c>name</c> field is built from the user-supplied name or the type.
/// </summary>
internal static class OverviewJson
{
    public static string Format(NetworkOverview overview, bool isHealthOnly = false, Guid? cluster = null)
    {
        var details = isHealthOnly ? null : overview;
        return JsonLine.Format(
            JavaScriptEncoder.Default,
            ("network", overview.Network),
            ("clusterId", cluster),
            ("level", GetJsonValue(overview.Health.Level)),
            ("health", FormatHealth(overview.Health.Level)),
            ("status.summary", overview.Health.Headline),
            ("problems", overview.Health.Problems.Select(ToJson)),
            ("notices", overview.Health.Notices.Select(ToJson)),
            ("quotas", GetQuotas(overview).Select(ToJson)),
            ("versions", GetVersions(overview).Select(static nodes => new (string, object?)[] { ("version", nodes.Key), ("nodes", nodes) })),
            ("nodes", details?.Nodes.Select(node => ToJson(node, overview))),
            ("streams", details?.Streams.Select(stream => ToJson(stream, overview))),
            ("functions", details?.Functions.Select(ToJson)),

            // Only a collection has an item count.
            ("groups", details?.Groups.Where(static g => g.ItemCount is null).Select(group => ToJson(group, overview))),
            ("collections", details?.Groups.Where(static g => g.ItemCount is not null).Select(group => ToJson(group, overview))));
    }

    /// <summary>
    /// Returns the value of a group's <c>name</c> field. The value is "name: type" if the user has supplied the group's name, and otherwise
    /// only the type.
    /// </summary>
    public static string GetJsonValue(GroupView group, NetworkOverview overview) =>
        group.Store is { } store && overview.UserSuppliedNames.TryGetValue(store, out var name) ? $"{name}: {group.Type}" : group.Type;

    /// <summary>Returns the names of the running nodes by their version of Mosaik.</summary>
    public static List<IGrouping<string, string>> GetVersions(NetworkOverview overview) =>
    [
        .. overview.Nodes.Where(static node => node is { State: NodeState.Up, Version.Length: > 0 })
            .GroupBy(static node => node.Version ?? "", static node => node.Name, StringComparer.Ordinal).OrderBy(static nodes => nodes.Key, Phrases.NaturalOrder),
    ];

    public static IEnumerable<(string Node, string Resource, Usage Usage)> GetQuotas(NetworkOverview overview)
    {
        foreach (var node in overview.Nodes)
        {
            if (node.Quotas?.Memory is { HasLimit: true } memory)
                yield return (node.Name, "memory", memory);
            if (node.Quotas?.Disk is { HasLimit: true } disk)
                yield return (node.Name, "disk", disk);
        }
    }

    public static string FormatHealth(Level level) =>
        level switch { Level.Healthy => "healthy", Level.Degraded => "degraded", _ => "unhealthy" };

    /// <summary>Returns the value of the legacy field <c>level</c>, which is superseded by the field <c>health</c>.</summary>
    public static string GetJsonValue(Level level) => level switch { Level.Healthy => "well", Level.Degraded => "impaired", _ => "broken" };

    /// <summary>Returns the value of the legacy field <c>state</c>, which is superseded by the field <c>reachability</c>.</summary>
    public static string GetJsonValue(NodeState state) => state switch
    {
        NodeState.Up => "up",
        NodeState.UpWithoutStatus => "mute",
        NodeState.UnreachableFromWatcher => "unseen",
        NodeState.Unresponsive => "silent",
        _ => "unknown",
    };

    /// <summary>Returns the value of a node's <c>path</c> field.</summary>
    public static string? GetJsonValue(TransportAddress? path) => path switch
    {
        null => null,
        TransportAddress.Relay => "relayed",
        _ => "direct",
    };

    public static string? FormatTime(DateTimeOffset? time) => time?.ToUniversalTime().ToString("yyyy-MM-ddTHH:mm:ss.fffZ", CultureInfo.InvariantCulture);

    private static Properties ToJson((string Node, string Resource, Usage Usage) quota) =>
        [("node", quota.Node), ("resource", quota.Resource), ("usedBytes", quota.Usage.UsedBytes), ("limitBytes", quota.Usage.Limit)];

    private static Properties ToJson(Problem problem) =>
    [
        ("level", GetJsonValue(problem.Level)),
        ("health", FormatHealth(problem.Level)),
        ("problem.summary", problem.Summary),
        ("since", FormatTime(problem.Since)),
        ("problem.cause", problem.Cause),
        ("problem.impact", problem.Impact),
        ("problem.fix", problem.Fix),
        ("code", problem.Code),
    ];

    private static Properties ToJson(NodeView node, NetworkOverview overview) =>
    [
        ("id", node.Id),
        ("label", node.Name),
        ("state", GetJsonValue(node.State)),
        ("reachability", JsonNamingPolicy.CamelCase.ConvertName(node.State.ToString())),
        ("node.unresponsiveSince", FormatTime(node.Outage?.Since)),
        ("node.reason", node.Outage is { } outage ? Phrases.DescribeOutage(outage.Why) : null),
        ("address", node.Address),
        ("zone", node.Zone),
        ("path", GetJsonValue(node.Path)),
        ("rttMs", Round(node.Rtt?.TotalMilliseconds)),
        ("uptimeSeconds", (long?)node.Uptime?.TotalSeconds),
        ("version", node.Version),
        ("node.cpuPercent", Round(node.CpuPercent)),
        ("memoryBytes", node.WorkingSetBytes),
        ("tags", node.Tags.OrderBy(static tag => tag.Id).Select(tag => overview.UserSuppliedNames.GetValueOrDefault(tag.Id) ?? tag.Id.ToString("S", null))),
        ("tagLabels", node.Tags.OrderBy(static tag => tag.Id).Select(static tag => tag.Name)),
    ];

    private static Properties ToJson(FunctionView function) =>
    [
        ("id", function.Id),
        ("label", function.Name),
        ("handlers", function.GetParticipants(FunctionRole.Handler).Count()),
        ("callers", function.GetParticipants(FunctionRole.Caller).Count()),
        ("running", function.Running),
        ("waiting", function.Waiting),
        ("callsPerSecond", Round(function.CallRate)),
        ("failedPerSecond", Round(function.FailureRate)),
    ];

    private static Properties ToJson(StreamView stream, NetworkOverview overview) =>
    [
        ("id", stream.Id),
        ("label", stream.Name),
        ("name", overview.UserSuppliedNames.GetValueOrDefault(stream.Id) ?? stream.Type),
        ("producers", stream.Producers.Count),
        ("consumers", stream.ConsumerCount),
        ("sentPerSecond", Round(stream.SendRate)),
        ("stream.readPerSecond", Round(stream.ReadRate)),
        ("bytesPerSecond", Round(stream.BytesPerSecond)),
        ("missed", stream.MissedCount),
        ("readers", stream.Consumers.Select(ToJson)),
        ("sharedSubscriptions", stream.SharedSubscriptions.Count == 0 ? null : stream.SharedSubscriptions.Select(ToJson)),
    ];

    private static Properties ToJson(SubscriptionView subscription) =>
    [
        ("name", subscription.Name), ("unfinished", subscription.UnfinishedCount), ("oldestMs", Round(subscription.OldestAge.TotalMilliseconds)),
        ("redelivered", subscription.RedeliveredCount), ("abandoned", subscription.AbandonedCount), ("members", subscription.Members.Select(ToJson)),
    ];

    private static Properties ToJson(SubscriptionMemberView member) =>
        [("node", member.Node), ("role", member.RoleName), ("share", Round(member.Share)), ("unfinished", member.UnfinishedCount)];

    private static Properties ToJson(ConsumerView consumer) =>
        [("node", consumer.Node), ("stream.readPerSecond", Round(consumer.ReadRate)), ("stream.lag", consumer.QueuedCount), ("missed", consumer.MissedCount)];

    private static Properties ToJson(GroupView group, NetworkOverview overview) =>
    [
        ("id", group.Id),
        ("label", group.Name),
        ("name", GetJsonValue(group, overview)),
        ("items", group.ItemCount),
        ("stateBytes", group.StateBytes),
        ("leader", group.Leader),
        ("committed", group.CommitIndex),
        ("group.unavailableReason", group.MissingVotersText),
        ("voters", group.Quorum > 0 ? group.TargetVoterCount : null),
        ("votersPresent", group.Quorum > 0 ? group.PresentVoterCount : null),
        ("group.quorum", group.Quorum > 0 ? group.Quorum : null),
        ("commandsPerSecond", Round(group.Rate)),
        ("writeMs", Round(group.WriteLatency?.TotalMilliseconds)),
        ("members", group.Members.Select(ToJson)),
        ("schema", group.Schema.Count == 0 ? null : group.NamedSchema.Select(ToJson)),
    ];

    private static Properties ToJson(SchemaView item) =>
    [
        ("id", item.Details.IdText), ("table", item.Details.Table), ("index", item.Details.IsIndex ? item.Details.Index : null), ("kind", item.Details.Kind),
        ("state", item.Details.State), ("items", item.Details.Count), ("stateBytes", item.Details.Bytes), ("unused", item.IsUnused),
    ];

    private static Properties ToJson(MemberView member) =>
        [("node", member.Node), ("role", member.Role), ("committed", member.Status?.Committed.Value), ("lag", member.Lag)];

    private static double? Round(double? number) => number is { } value ? Math.Round(value, 3) : null;
}
