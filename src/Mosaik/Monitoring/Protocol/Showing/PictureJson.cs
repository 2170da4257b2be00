using System.Globalization;
using System.Text;
using System.Text.Json;
using Mosaik.Monitoring.Protocol.Judging;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Showing;

/// <summary>Formats a network overview as one line of JSON, with full ids. Unknown values are omitted.</summary>
internal static class PictureJson
{
    public static string Of(Picture picture, bool isVerdictOnly = false, Guid? cluster = null)
    {
        using var buffer = new MemoryStream();
        using (var writer = new Utf8JsonWriter(buffer))
        {
            writer.WriteStartObject();
            writer.WriteString("network", picture.Network.ToString(null, null));
            if (cluster is { } id)
                writer.WriteString("clusterId", id);
            writer.WriteString("level", NameOf(picture.Verdict.Level));
            writer.WriteString("health", HealthOf(picture.Verdict.Level));
            writer.WriteString("sentence", picture.Verdict.Sentence);
            WriteAll(writer, "problems", picture.Verdict.Problems, Write);
            WriteAll(writer, "notices", picture.Verdict.Notices, Write);
            if (!isVerdictOnly)
            {
                WriteAll(writer, "nodes", picture.Nodes, (writer, node) => Write(writer, node, picture));
                WriteAll(writer, "streams", picture.Streams, (writer, stream) => Write(writer, stream, picture));
                WriteAll(writer, "groups", picture.Groups.Where(static g => g.Items is null), (writer, group) => Write(writer, group, picture));
                WriteAll(writer, "collections", picture.Groups.Where(static g => g.Items is not null), (writer, group) => Write(writer, group, picture));
            }

            writer.WriteEndObject();
        }

        return Encoding.UTF8.GetString(buffer.GetBuffer(), 0, (int)buffer.Length);
    }

    /// <summary>Returns a group's JSON <c>name</c>: its type, prefixed with its name if the user has supplied that.</summary>
    public static string NameOf(GroupView group, Picture picture) =>
        group.Store is { } store && picture.GivenNames.TryGetValue(store, out var name) ? $"{name}: {group.Type}" : group.Type;

    public static string HealthOf(Level level) =>
        level switch { Level.Well => "healthy", Level.Impaired => "degraded", _ => "unhealthy" };

    /// <summary>Returns the value of the legacy field <c>level</c>, which <see cref="HealthOf"/> supersedes.</summary>
    public static string NameOf(Level level) => level switch { Level.Well => "well", Level.Impaired => "impaired", _ => "broken" };

    public static string NameOf(NodeState state) => state switch
    {
        NodeState.Up => "up",
        NodeState.Mute => "mute",
        NodeState.Unseen => "unseen",
        NodeState.Silent => "silent",
        _ => "unknown",
    };

    /// <summary>Whether datagrams go directly or through a relay.</summary>
    public static string? NameOf(TransportAddress? path) => path switch
    {
        null => null,
        TransportAddress.Relay => "relayed",
        _ => "direct",
    };

    public static string? TextOf(DateTimeOffset? time) => time?.ToUniversalTime().ToString("yyyy-MM-ddTHH:mm:ss.fffZ", CultureInfo.InvariantCulture);

    private static void WriteAll<T>(Utf8JsonWriter writer, string name, IEnumerable<T> items, Action<Utf8JsonWriter, T> write)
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
        writer.WriteString("level", NameOf(problem.Level));
        writer.WriteString("health", HealthOf(problem.Level));
        writer.WriteString("what", problem.What);
        Write(writer, "since", TextOf(problem.Since));
        writer.WriteString("why", problem.Why);
        writer.WriteString("means", problem.Means);
        writer.WriteString("fix", problem.Cure);
        writer.WriteString("cure", problem.Cure); // the former name of "fix"
    }

    private static void Write(Utf8JsonWriter writer, NodeView node, Picture picture)
    {
        writer.WriteString("id", node.Id.ToString(null, null));
        writer.WriteString("label", node.Name);
        writer.WriteString("state", NameOf(node.State));
        Write(writer, "silentSince", TextOf(node.Silence?.Since));
        Write(writer, "why", node.Silence is { } silence ? Words.Reason(silence.Why) : null);
        Write(writer, "address", node.Address);
        Write(writer, "zone", node.Zone);
        Write(writer, "path", NameOf(node.Path));
        Write(writer, "rttMs", node.Rtt?.TotalMilliseconds);
        if (node.Uptime is { } uptime)
            writer.WriteNumber("uptimeSeconds", (long)uptime.TotalSeconds);
        Write(writer, "version", node.Version);
        Write(writer, "processorPercent", node.Processor);
        Write(writer, "memoryBytes", node.Memory);
        Write(writer, "tags", node.Tags.OrderBy(static tag => tag.Id).Select(tag => picture.GivenNames.GetValueOrDefault(tag.Id) ?? tag.Id.ToString("S", null)));
        Write(writer, "tagLabels", node.Tags.OrderBy(static tag => tag.Id).Select(static tag => tag.Name));
    }

    private static void Write(Utf8JsonWriter writer, StreamView stream, Picture picture)
    {
        writer.WriteString("id", stream.Id.ToString(null, null));
        writer.WriteString("label", stream.Name);
        writer.WriteString("name", picture.GivenNames.GetValueOrDefault(stream.Id) ?? stream.Type);
        writer.WriteNumber("producers", stream.Producers.Count);
        writer.WriteNumber("consumers", stream.Subscriptions);
        Write(writer, "sentPerSecond", stream.Sent);
        Write(writer, "takenPerSecond", stream.Taken);
        Write(writer, "bytesPerSecond", stream.Bytes);
        writer.WriteNumber("missed", stream.Missed);
        WriteAll(writer, "readers", stream.Consumers, static (writer, consumer) =>
        {
            writer.WriteString("node", consumer.Node.ToString(null, null));
            Write(writer, "takenPerSecond", consumer.Taken);
            writer.WriteNumber("behind", consumer.Behind);
            writer.WriteNumber("missed", consumer.Missed);
        });
    }

    private static void Write(Utf8JsonWriter writer, GroupView group, Picture picture)
    {
        writer.WriteString("id", group.Id.ToString(null, null));
        writer.WriteString("label", group.Name);
        writer.WriteString("name", NameOf(group, picture));
        if (group.Items is { } items)
            writer.WriteNumber("items", items);
        Write(writer, "leader", group.Leader?.ToString(null, null));
        if (group.Committed is { } committed)
            writer.WriteNumber("committed", committed);
        Write(writer, "cannotWrite", group.MissingVoters);
        if (group.Needed > 0)
        {
            writer.WriteNumber("voters", group.Size);
            writer.WriteNumber("votersPresent", group.Present);
            writer.WriteNumber("votersNeeded", group.Needed);
        }

        Write(writer, "commandsPerSecond", group.Rate);
        Write(writer, "writeMs", group.WriteTime?.TotalMilliseconds);
        WriteAll(writer, "members", group.Members, Write);
    }

    private static void Write(Utf8JsonWriter writer, MemberView member)
    {
        writer.WriteString("node", member.Node.ToString(null, null));
        writer.WriteString("role", member.Role);
        if (member.Figures is { } figures)
            writer.WriteNumber("committed", figures.Committed.Value);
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
        if (value is not null)
            writer.WriteString(name, value);
    }

    private static void Write(Utf8JsonWriter writer, string name, double? value)
    {
        if (value is { } number)
            writer.WriteNumber(name, Math.Round(number, 3));
    }
}
