using System.Globalization;
using System.Text;
using System.Text.Json;
using Mosaik.Diagnostics;
using Mosaik.Groups.Quotas.Protocol;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Presentation;

/// <summary>
/// Formats a network overview as one line of JSON, with full ids. Unknown values are omitted. A name such as "problem.fix" denotes a
/// renamed field, which is written under both its current and its former name.
/// </summary>
internal static class OverviewJson
{
    public static string Format(NetworkOverview overview, bool isHealthOnly = false, Guid? cluster = null)
    {
        using var buffer = new MemoryStream();
        using (var writer = new Utf8JsonWriter(buffer))
        {
            writer.WriteStartObject();
            writer.WriteString("network", overview.Network.ToString(null, null));
            if (cluster is { } id)
                writer.WriteString("clusterId", id);
            writer.WriteString("level", GetJsonValue(overview.Health.Level));
            writer.WriteString("health", FormatHealth(overview.Health.Level));
            Write(writer, "status.summary", overview.Health.Headline);
            WriteArray(writer, "problems", overview.Health.Problems, Write);
            WriteArray(writer, "notices", overview.Health.Notices, Write);
            WriteArray(writer, "quotas", GetQuotas(overview), static (writer, quota) =>
            {
                writer.WriteString("node", quota.Node);
                writer.WriteString("resource", quota.Resource);
                writer.WriteNumber("usedBytes", quota.Usage.UsedBytes);
                writer.WriteNumber("limitBytes", quota.Usage.Limit);
            });
            if (!isHealthOnly)
            {
                WriteArray(writer, "nodes", overview.Nodes, (writer, node) => Write(writer, node, overview));
                WriteArray(writer, "streams", overview.Streams, (writer, stream) => Write(writer, stream, overview));
                WriteArray(writer, "groups", overview.Groups.Where(static g => g.ItemCount is null), (writer, group) => Write(writer, group, overview));
                WriteArray(writer, "collections", overview.Groups.Where(static g => g.ItemCount is not null), (writer, group) => Write(writer, group, overview));
            }

            writer.WriteEndObject();
        }

        return Encoding.UTF8.GetString(buffer.GetBuffer(), 0, (int)buffer.Length);
    }

    /// <summary>
    /// Returns the value of a group's <c>name</c> field. The value is "name: type" if the user has supplied the group's name, and otherwise
    /// only the type.
    /// </summary>
    public static string GetJsonValue(GroupView group, NetworkOverview overview) =>
        group.Store is { } store && overview.UserSuppliedNames.TryGetValue(store, out var name) ? $"{name}: {group.Type}" : group.Type;

    public static IEnumerable<(string Node, string Resource, Usage Usage)> GetQuotas(NetworkOverview overview) => overview.Nodes
        .SelectMany(static node => node.Quotas is { } quotas ? new[] { (node.Name, "memory", Usage: quotas.Memory), (node.Name, "disk", Usage: quotas.Disk) } : [])
        .Where(static quota => quota.Usage.HasLimit);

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

    public static string? GetJsonValue(TransportAddress? path) => path switch
    {
        null => null,
        TransportAddress.Relay => "relayed",
        _ => "direct",
    };

    public static string? FormatTime(DateTimeOffset? time) => time?.ToUniversalTime().ToString("yyyy-MM-ddTHH:mm:ss.fffZ", CultureInfo.InvariantCulture);

    private static void WriteArray<T>(Utf8JsonWriter writer, string name, IEnumerable<T> items, Action<Utf8JsonWriter, T> write)
    {
        writer.WriteStartArray(name);
        foreach (var item in items)
        {
            writer.WriteStartObject();
            write(writer, item);
            writer.WriteEndObject();
        }

        writer.WriteEndArray();
    }

    private static void Write(Utf8JsonWriter writer, Problem problem)
    {
        writer.WriteString("level", GetJsonValue(problem.Level));
        writer.WriteString("health", FormatHealth(problem.Level));
        Write(writer, "problem.summary", problem.Summary);
        Write(writer, "since", FormatTime(problem.Since));
        Write(writer, "problem.cause", problem.Cause);
        Write(writer, "problem.impact", problem.Impact);
        Write(writer, "problem.fix", problem.Fix);
        writer.WriteString("code", problem.Code);
    }

    private static void Write(Utf8JsonWriter writer, NodeView node, NetworkOverview overview)
    {
        writer.WriteString("id", node.Id.ToString(null, null));
        writer.WriteString("label", node.Name);
        writer.WriteString("state", GetJsonValue(node.State));
        writer.WriteString("reachability", JsonNamingPolicy.CamelCase.ConvertName(node.State.ToString()));
        Write(writer, "node.unresponsiveSince", FormatTime(node.Outage?.Since));
        Write(writer, "node.reason", node.Outage is { } outage ? Phrases.DescribeOutage(outage.Why) : null);
        Write(writer, "address", node.Address);
        Write(writer, "zone", node.Zone);
        Write(writer, "path", GetJsonValue(node.Path));
        Write(writer, "rttMs", node.Rtt?.TotalMilliseconds);
        if (node.Uptime is { } uptime)
            writer.WriteNumber("uptimeSeconds", (long)uptime.TotalSeconds);
        Write(writer, "version", node.Version);
        Write(writer, "node.cpuPercent", node.CpuPercent);
        Write(writer, "memoryBytes", node.WorkingSetBytes);
        Write(writer, "tags", node.Tags.OrderBy(static tag => tag.Id).Select(tag => overview.UserSuppliedNames.GetValueOrDefault(tag.Id) ?? tag.Id.ToString("S", null)));
        Write(writer, "tagLabels", node.Tags.OrderBy(static tag => tag.Id).Select(static tag => tag.Name));
    }

    private static void Write(Utf8JsonWriter writer, StreamView stream, NetworkOverview overview)
    {
        writer.WriteString("id", stream.Id.ToString(null, null));
        writer.WriteString("label", stream.Name);
        writer.WriteString("name", overview.UserSuppliedNames.GetValueOrDefault(stream.Id) ?? stream.Type);
        writer.WriteNumber("producers", stream.Producers.Count);
        writer.WriteNumber("consumers", stream.SubscriptionCount);
        Write(writer, "sentPerSecond", stream.SendRate);
        Write(writer, "stream.readPerSecond", stream.ReadRate);
        Write(writer, "bytesPerSecond", stream.BytesPerSecond);
        writer.WriteNumber("missed", stream.MissedCount);
        WriteArray(writer, "readers", stream.Consumers, static (writer, consumer) =>
        {
            writer.WriteString("node", consumer.Node.ToString(null, null));
            Write(writer, "stream.readPerSecond", consumer.ReadRate);
            Write(writer, "stream.lag", consumer.QueuedCount);
            writer.WriteNumber("missed", consumer.MissedCount);
        });
    }

    private static void Write(Utf8JsonWriter writer, GroupView group, NetworkOverview overview)
    {
        writer.WriteString("id", group.Id.ToString(null, null));
        writer.WriteString("label", group.Name);
        writer.WriteString("name", GetJsonValue(group, overview));
        if (group.ItemCount is { } items)
            writer.WriteNumber("items", items);
        Write(writer, "stateBytes", group.StateBytes);
        Write(writer, "leader", group.Leader?.ToString(null, null));
        if (group.CommitIndex is { } committed)
            writer.WriteNumber("committed", committed);
        Write(writer, "group.unavailableReason", group.MissingVotersText);
        if (group.Quorum > 0)
        {
            writer.WriteNumber("voters", group.TargetVoterCount);
            writer.WriteNumber("votersPresent", group.PresentVoterCount);
            Write(writer, "group.quorum", group.Quorum);
        }

        Write(writer, "commandsPerSecond", group.Rate);
        Write(writer, "writeMs", group.WriteLatency?.TotalMilliseconds);
        WriteArray(writer, "members", group.Members, Write);
    }

    private static void Write(Utf8JsonWriter writer, MemberView member)
    {
        writer.WriteString("node", member.Node.ToString(null, null));
        writer.WriteString("role", member.Role);
        if (member.Status is { } report)
            writer.WriteNumber("committed", report.Committed.Value);
        if (member.Lag is { } lag)
            writer.WriteNumber("lag", lag);
    }

    private static void Write(Utf8JsonWriter writer, string name, IEnumerable<string> texts)
    {
        writer.WriteStartArray(name);
        foreach (var text in texts)
            writer.WriteStringValue(text);
        writer.WriteEndArray();
    }

    private static void Write(Utf8JsonWriter writer, string name, string? value)
    {
        if (value is null)
            return;
        foreach (var field in FormerNames.GetPropertyNames(name))
            writer.WriteString(field, value);
    }

    private static void Write(Utf8JsonWriter writer, string name, double? value)
    {
        if (value is not { } number)
            return;
        foreach (var field in FormerNames.GetPropertyNames(name))
            writer.WriteNumber(field, Math.Round(number, 3));
    }
}
