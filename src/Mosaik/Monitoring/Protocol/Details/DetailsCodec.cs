using Mosaik.Diagnostics;
using Mosaik.Groups.Quotas.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;
using static Mosaik.Monitoring.Protocol.Details.DetailFields;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>Encodes the name, details and events sections of a status report (docs/protocol/figures.md#details).</summary>
internal static class DetailsCodec
{
    /// <summary>The maximum length of lists such as the tags, a stream's consumers and the probe results.</summary>
    public const int MaxListed = 64;

    private const byte NameTag = 0xb2, DetailsTag = 0xb3, ConfigurationTag = 0xb4;
    private const byte QuotasTag = 0xba;
    private const int MaxText = 120;
    private const int HasPeer = 1, HasOther = 2, HasSubject = 4;

    public static void Write(ref PostcardWriter writer, NodeFigures report)
    {
        if (report.Name.Length == 0)
            return;
        writer.WriteByte(NameTag);
        WriteText(ref writer, report.Name);
        if (report.Details is not { } details)
            return;
        writer.WriteByte(DetailsTag);
        WriteTime(ref writer, details.CpuTime);
        writer.WriteUInt64((ulong)details.Memory);
        foreach (var (id, name) in BeginList(ref writer, details.Tags, MaxListed))
        {
            writer.WriteRaw(id.AsSpan());
            WriteText(ref writer, name);
        }

        foreach (var stream in BeginList(ref writer, details.Streams, StatusCodec.MaxListed))
            Write(ref writer, stream);
        foreach (var group in BeginList(ref writer, details.Groups, StatusCodec.MaxListed))
            Write(ref writer, group);
        foreach (var probe in BeginList(ref writer, details.Probes, MaxListed))
            Write(ref writer, probe);
        foreach (var item in BeginList(ref writer, details.Events, NodeEventLog.Capacity))
            Write(ref writer, item);
        if (details.Configuration is not { } configuration)
            return;
        writer.WriteByte(ConfigurationTag);
        ConfigurationCodec.Write(ref writer, configuration);
        QueuesCodec.Write(ref writer, details.Queues);
        AbsentVotersCodec.Write(ref writer, details.AbsentVoters);
        ConflictsCodec.Write(ref writer, details.Conflicts);
        LongReasonsCodec.Write(ref writer, report.Groups);
        if (details.Quotas is { } quotas)
        {
            writer.WriteByte(QuotasTag);
            writer.WriteBytes(quotas.Encode());
        }

        FindingsCodec.Write(ref writer, details.Findings);
    }

    public static NodeFigures Read(ref PostcardReader reader, NodeFigures report) => report with
    {
        Name = reader.TryReadSectionTag(NameTag) ? reader.ReadText() : "",
        Details = reader.TryReadSectionTag(DetailsTag) ? ReadDetails(ref reader) : null,
    };

    private static NodeDetails ReadDetails(ref PostcardReader reader) => new()
    {
        CpuTime = reader.ReadTime(),
        Memory = reader.ReadNumber(),
        Tags = reader.ReadList(MaxListed, static (ref r) => ((Tag)r.ReadId(), r.ReadText())),
        Streams = reader.ReadList(StatusCodec.MaxListed, static (ref r) => new StreamDetails(r.ReadText(), r.ReadList(MaxListed, ReadConsumer))),
        Groups = reader.ReadList(StatusCodec.MaxListed, ReadGroup),
        Probes = reader.ReadList(MaxListed, ReadProbe),
        Events = reader.ReadList(NodeEventLog.Capacity, ReadEvent),
        Configuration = reader.TryReadSectionTag(ConfigurationTag) ? ConfigurationCodec.Read(ref reader) : null,
        Queues = reader.TryReadSectionTag(QueuesCodec.SectionTag) ? reader.ReadList(MaxListed, QueuesCodec.ReadQueue) : [],
        AbsentVoters = AbsentVotersCodec.Read(ref reader),
        Conflicts = ConflictsCodec.Read(ref reader),
        LongReasons = LongReasonsCodec.Read(ref reader),
        Quotas = reader.TryReadSectionTag(QuotasTag) && reader.TryReadBytes(out var quotas) ? UsageReport.Decode(quotas) : null,
        Findings = FindingsCodec.Read(ref reader),
    };

    private static void Write(ref PostcardWriter writer, StreamDetails stream)
    {
        WriteText(ref writer, stream.Name);
        foreach (var consumer in BeginList(ref writer, stream.Consumers, MaxListed))
        {
            writer.WriteRaw(consumer.Peer.AsSpan());
            writer.WriteUInt64((ulong)consumer.Behind);
            writer.WriteUInt64((ulong)consumer.Missed);
            WriteTime(ref writer, consumer.TimeSinceFirstMiss);
            WriteTime(ref writer, consumer.TimeSinceLastMiss);
        }
    }

    private static ConsumerDetails ReadConsumer(ref PostcardReader reader) =>
        new(reader.ReadPeerUnchecked(), reader.ReadNumber(), reader.ReadNumber(), reader.ReadTime(), reader.ReadTime());

    private static void Write(ref PostcardWriter writer, GroupDetails group)
    {
        WriteText(ref writer, group.Name);
        writer.WriteUInt32((uint)group.Quorum);
        writer.WriteUInt32((uint)group.PresentVoters);
        writer.WriteUInt32((uint)group.VotersWithoutState);
        WriteTime(ref writer, group.LeaderAge);
        writer.WriteUInt64((ulong)group.TimedWrites);
        WriteTime(ref writer, group.WriteTime);
        writer.WriteUInt64((ulong)group.LogBytes);
    }

    private static GroupDetails ReadGroup(ref PostcardReader reader) => new(
        reader.ReadText(), reader.ReadSmallNumber(), reader.ReadSmallNumber(), reader.ReadSmallNumber(), reader.ReadTime(), reader.ReadNumber(), reader.ReadTime(), reader.ReadNumber());

    private static void Write(ref PostcardWriter writer, PeerProbeResult probe)
    {
        writer.WriteRaw(probe.Peer.AsSpan());
        writer.WriteUInt32((uint)probe.State);
        WriteTime(ref writer, probe.Age);
        WriteTime(ref writer, probe.Rtt);
        writer.WriteUInt32((uint)probe.Reason);
        WriteText(ref writer, probe.Name);
    }

    private static PeerProbeResult ReadProbe(ref PostcardReader reader) => new(reader.ReadPeerUnchecked(), (PeerProbeState)reader.ReadNumber((long)PeerProbeState.Pending), reader.ReadTime())
    {
        Rtt = reader.ReadTime(),
        Reason = (OutageReason)reader.ReadNumber(byte.MaxValue),
        Name = reader.ReadText(),
    };

    private static void Write(ref PostcardWriter writer, NodeEvent item)
    {
        writer.WriteUInt32((uint)item.Kind);
        writer.WriteUInt64(item.Sequence);
        WriteTime(ref writer, item.At);
        writer.WriteUInt32((uint)((item.Peer is null ? 0 : HasPeer) | (item.OtherPeer is null ? 0 : HasOther) | (item.Subject is null ? 0 : HasSubject)));
        if (item.Peer is { } peer)
            writer.WriteRaw(peer.AsSpan());
        if (item.OtherPeer is { } other)
            writer.WriteRaw(other.AsSpan());
        if (item.Subject is { } subject)
            writer.WriteRaw(subject.AsSpan());
        WriteText(ref writer, item.PeerName);
        WriteText(ref writer, item.SubjectName);
        writer.WriteUInt64((ulong)item.Number);
        WriteText(ref writer, item.Text, MaxText);
    }

    private static NodeEvent ReadEvent(ref PostcardReader reader)
    {
        var (kind, sequence, at, flags) = (reader.ReadNumber(byte.MaxValue), reader.ReadNumber(), reader.ReadTime(), reader.ReadNumber());
        return new NodeEvent((NodeEventKind)kind, (flags & HasPeer) == 0 ? null : reader.ReadPeerUnchecked())
        {
            Sequence = (ulong)sequence,
            At = at,
            OtherPeer = (flags & HasOther) == 0 ? null : reader.ReadPeerUnchecked(),
            Subject = (flags & HasSubject) == 0 ? default(UniqueId?) : reader.ReadId(),
            PeerName = reader.ReadText(),
            SubjectName = reader.ReadText(),
            Number = reader.ReadNumber(),
            Text = reader.ReadText(MaxText),
        };
    }
}
