using System.Text;
using System.Text.Json;

namespace Mosaik.Cli.Watching;

/// <summary>A picture as one JSON object on one line; ids are whole, what is not known is left out.</summary>
internal static class PictureJson
{
    public static string Of(Picture picture)
    {
        using var buffer = new MemoryStream();
        using (var writer = new Utf8JsonWriter(buffer))
        {
            writer.WriteStartObject();
            writer.WriteString("network", picture.Network.ToString());
            WriteAll(writer, "nodes", picture.Nodes, Write);
            WriteAll(writer, "streams", picture.Streams, Write);
            WriteAll(writer, "groups", picture.Groups.Where(static g => g.Items is null), Write);
            WriteAll(writer, "collections", picture.Groups.Where(static g => g.Items is not null), Write);
            writer.WriteEndObject();
        }

        return Encoding.UTF8.GetString(buffer.GetBuffer(), 0, (int)buffer.Length);
    }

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

    private static void Write(Utf8JsonWriter writer, NodeView node)
    {
        writer.WriteString("id", node.Id.ToString());
        Write(writer, "address", node.Address);
        Write(writer, "path", node.Path);
        Write(writer, "rttMs", node.Rtt?.TotalMilliseconds);
        writer.WriteNumber("uptimeSeconds", (long)node.Uptime.TotalSeconds);
        Write(writer, "version", node.Version);
        writer.WriteStartArray("tags");
        foreach (var tag in node.Tags)
            writer.WriteStringValue(tag);
        writer.WriteEndArray();
    }

    private static void Write(Utf8JsonWriter writer, StreamView stream)
    {
        writer.WriteString("id", stream.Id.ToString());
        writer.WriteString("name", stream.Name);
        writer.WriteNumber("producers", stream.Producers);
        writer.WriteNumber("consumers", stream.Consumers);
        Write(writer, "sentPerSecond", stream.Sent);
        Write(writer, "takenPerSecond", stream.Taken);
        Write(writer, "bytesPerSecond", stream.Bytes);
        writer.WriteNumber("missed", stream.Missed);
    }

    private static void Write(Utf8JsonWriter writer, GroupView group)
    {
        writer.WriteString("id", group.Id.ToString());
        writer.WriteString("name", group.Name);
        if (group.Items is { } items)
            writer.WriteNumber("items", items);
        Write(writer, "leader", group.Leader?.ToString());
        if (group.Committed is { } committed)
            writer.WriteNumber("committed", committed);
        Write(writer, "cannotWrite", group.MissingVoters);
        Write(writer, "commandsPerSecond", group.Rate);
        WriteAll(writer, "members", group.Members, Write);
    }

    private static void Write(Utf8JsonWriter writer, MemberView member)
    {
        writer.WriteString("node", member.Node.ToString());
        writer.WriteString("role", member.Role);
        if (member.Committed is { } committed)
            writer.WriteNumber("committed", committed);
        if (member.Lag is { } lag)
            writer.WriteNumber("lag", lag);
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
