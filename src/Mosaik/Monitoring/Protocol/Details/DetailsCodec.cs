using Mosaik.Diagnostics;
using Mosaik.Postcard;
using Mosaik.Primitives;
using static Mosaik.Monitoring.Protocol.Details.DetailFields;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>A node's name, details and events, behind its figures (docs/protocol/figures.md#details).</summary>
internal static class DetailsCodec
{
    /// <summary>Most tags, most consumers of a stream, and most contacts.</summary>
    public const int MaxListed = 64;

    private const byte NameMark = 0xb2, DetailsMark = 0xb3, ConfigurationMark = 0xb4;
    private const int MaxText = 120;
    private const int HasPeer = 1, HasOther = 2, HasSubject = 4;

    public static void Write(ref PostcardWriter writer, NodeFigures figures)
    {
        if (figures.Name.Length == 0)
            return;
        writer.WriteByte(NameMark);
        WriteText(ref writer, figures.Name);
        if (figures.Details is not { } details)
            return;
        writer.WriteByte(DetailsMark);
        WriteTime(ref writer, details.ProcessorTime);
        writer.WriteUInt64((ulong)details.Memory);
        foreach (var (id, name) in Counted(ref writer, details.Tags, MaxListed))
        {
            writer.WriteRaw(id.AsSpan());
            WriteText(ref writer, name);
        }

        foreach (var stream in Counted(ref writer, details.Streams, FiguresCodec.MaxListed))
            Write(ref writer, stream);
        foreach (var group in Counted(ref writer, details.Groups, FiguresCodec.MaxListed))
            Write(ref writer, group);
        foreach (var contact in Counted(ref writer, details.Contacts, MaxListed))
            Write(ref writer, contact);
        foreach (var item in Counted(ref writer, details.Events, Chronicle.Capacity))
            Write(ref writer, item);
        if (details.Configuration is not { } configuration)
            return;
        writer.WriteByte(ConfigurationMark);
        ConfigurationCodec.Write(ref writer, configuration);
    }

    /// <summary>Reads what of them is there.</summary>
    public static bool TryRead(ReadOnlySpan<byte> rest, out string name, out NodeDetails? details)
    {
        var fields = new DetailFields(rest);
        name = fields.Begins(NameMark) ? fields.Text() : "";
        details = fields.Begins(DetailsMark) ? Read(ref fields) : null;
        return !fields.HasFailed;
    }

    private static NodeDetails Read(ref DetailFields fields)
    {
        var (processorTime, memory) = (fields.Time(), fields.Number());
        var tags = fields.List<(Tag, string)>(MaxListed);
        for (var i = 0; i < tags.Length; i++)
            tags[i] = ((Tag)fields.Id(), fields.Text());
        var streams = fields.List<StreamDetails>(FiguresCodec.MaxListed);
        for (var i = 0; i < streams.Length; i++)
            streams[i] = ReadStream(ref fields);
        var groups = fields.List<GroupDetails>(FiguresCodec.MaxListed);
        for (var i = 0; i < groups.Length; i++)
            groups[i] = ReadGroup(ref fields);
        var contacts = fields.List<Contact>(MaxListed);
        for (var i = 0; i < contacts.Length; i++)
            contacts[i] = ReadContact(ref fields);
        var events = fields.List<Happening>(Chronicle.Capacity);
        for (var i = 0; i < events.Length; i++)
            events[i] = ReadEvent(ref fields);
        return new NodeDetails
        {
            ProcessorTime = processorTime,
            Memory = memory,
            Tags = tags,
            Streams = streams,
            Groups = groups,
            Contacts = contacts,
            Events = events,
            Configuration = fields.Begins(ConfigurationMark) ? ConfigurationCodec.Read(ref fields) : null,
        };
    }

    private static void Write(ref PostcardWriter writer, StreamDetails stream)
    {
        WriteText(ref writer, stream.Name);
        foreach (var consumer in Counted(ref writer, stream.Consumers, MaxListed))
        {
            writer.WriteRaw(consumer.Peer.AsSpan());
            writer.WriteUInt64((ulong)consumer.Behind);
            writer.WriteUInt64((ulong)consumer.Missed);
            WriteTime(ref writer, consumer.MissingFor);
            WriteTime(ref writer, consumer.MissedAgo);
        }
    }

    private static StreamDetails ReadStream(ref DetailFields fields)
    {
        var name = fields.Text();
        var consumers = fields.List<ConsumerDetails>(MaxListed);
        for (var i = 0; i < consumers.Length; i++)
            consumers[i] = new ConsumerDetails(fields.Peer(), fields.Number(), fields.Number(), fields.Time(), fields.Time());
        return new StreamDetails(name, consumers);
    }

    private static void Write(ref PostcardWriter writer, GroupDetails group)
    {
        WriteText(ref writer, group.Name);
        writer.WriteUInt32((uint)group.Needed);
        writer.WriteUInt32((uint)group.Present);
        writer.WriteUInt32((uint)group.Forgetful);
        WriteTime(ref writer, group.LeaderAge);
        writer.WriteUInt64((ulong)group.TimedWrites);
        WriteTime(ref writer, group.WriteTime);
        writer.WriteUInt64((ulong)group.LogBytes);
    }

    private static GroupDetails ReadGroup(ref DetailFields fields) => new(
        fields.Text(), fields.SmallNumber(), fields.SmallNumber(), fields.SmallNumber(), fields.Time(), fields.Number(), fields.Time(), fields.Number());

    private static void Write(ref PostcardWriter writer, Contact contact)
    {
        writer.WriteRaw(contact.Peer.AsSpan());
        writer.WriteUInt32((uint)contact.State);
        WriteTime(ref writer, contact.Age);
        WriteTime(ref writer, contact.Rtt);
        writer.WriteUInt32((uint)contact.Why);
        WriteText(ref writer, contact.Name);
    }

    private static Contact ReadContact(ref DetailFields fields) => new(fields.Peer(), (ContactState)fields.Number((long)ContactState.Asked), fields.Time())
    {
        Rtt = fields.Time(),
        Why = (Silence)fields.Number(byte.MaxValue),
        Name = fields.Text(),
    };

    private static void Write(ref PostcardWriter writer, Happening item)
    {
        writer.WriteUInt32((uint)item.Kind);
        writer.WriteUInt64(item.Serial);
        WriteTime(ref writer, item.At);
        writer.WriteUInt32((uint)((item.Peer is null ? 0 : HasPeer) | (item.Other is null ? 0 : HasOther) | (item.Subject is null ? 0 : HasSubject)));
        if (item.Peer is { } peer)
            writer.WriteRaw(peer.AsSpan());
        if (item.Other is { } other)
            writer.WriteRaw(other.AsSpan());
        if (item.Subject is { } subject)
            writer.WriteRaw(subject.AsSpan());
        WriteText(ref writer, item.PeerName);
        WriteText(ref writer, item.SubjectName);
        writer.WriteUInt64((ulong)item.Number);
        WriteText(ref writer, item.Text, MaxText);
    }

    private static Happening ReadEvent(ref DetailFields fields)
    {
        var (kind, serial, at, has) = (fields.Number(byte.MaxValue), fields.Number(), fields.Time(), fields.Number());
        return new Happening((HappeningKind)kind, (has & HasPeer) == 0 ? null : fields.Peer())
        {
            Serial = (ulong)serial,
            At = at,
            Other = (has & HasOther) == 0 ? null : fields.Peer(),
            Subject = (has & HasSubject) == 0 ? default(UniqueId?) : fields.Id(),
            PeerName = fields.Text(),
            SubjectName = fields.Text(),
            Number = fields.Number(),
            Text = fields.Text(MaxText),
        };
    }
}
