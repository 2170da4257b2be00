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
    public const int MaxListLength = 64;

    private const byte NameTag = 0xb2, DetailsTag = 0xb3, ConfigurationTag = 0xb4;
    private const byte QuotasTag = 0xba;
    private const int MaxEventTextLength = 120;
    private const int HasPeerFlag = 1, HasOtherPeerFlag = 2, HasSubjectFlag = 4;

    public static void Write(ref PostcardWriter writer, NodeFigures report)
    {
        if (report.Name.Length == 0)
            return;
        writer.WriteByte(NameTag);
        WriteText(ref writer, report.Name);
        if (report.Details is not { } details)
            return;
        writer.WriteByte(DetailsTag);
        WriteDuration(ref writer, details.CpuTime);
        writer.WriteUInt64((ulong)details.WorkingSetBytes);
        foreach (var (id, name) in BeginList(ref writer, details.Tags, MaxListLength))
        {
            writer.WriteRaw(id.AsSpan());
            WriteText(ref writer, name);
        }

        foreach (var stream in BeginList(ref writer, details.Streams, StatusCodec.MaxListLength))
            Write(ref writer, stream);
        foreach (var group in BeginList(ref writer, details.Groups, StatusCodec.MaxListLength))
            Write(ref writer, group);
        foreach (var probe in BeginList(ref writer, details.Probes, MaxListLength))
            Write(ref writer, probe);
        foreach (var nodeEvent in BeginList(ref writer, details.Events, NodeEventLog.Capacity))
            Write(ref writer, nodeEvent);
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
        CpuTime = reader.ReadDuration(),
        WorkingSetBytes = reader.ReadNumber(),
        Tags = reader.ReadList(MaxListLength, static (ref r) => ((Tag)r.ReadId(), r.ReadText())),
        Streams = reader.ReadList(StatusCodec.MaxListLength, static (ref r) => new StreamDetails(r.ReadText(), r.ReadList(MaxListLength, ReadConsumer))),
        Groups = reader.ReadList(StatusCodec.MaxListLength, ReadGroup),
        Probes = reader.ReadList(MaxListLength, ReadProbe),
        Events = reader.ReadList(NodeEventLog.Capacity, ReadEvent),
        Configuration = reader.TryReadSectionTag(ConfigurationTag) ? ConfigurationCodec.Read(ref reader) : null,
        Queues = reader.TryReadSectionTag(QueuesCodec.SectionTag) ? reader.ReadList(MaxListLength, QueuesCodec.ReadQueue) : [],
        AbsentVoters = AbsentVotersCodec.Read(ref reader),
        Conflicts = ConflictsCodec.Read(ref reader),
        LongReasons = LongReasonsCodec.Read(ref reader),
        Quotas = reader.TryReadSectionTag(QuotasTag) && reader.TryReadBytes(out var quotas) ? UsageReport.Decode(quotas) : null,
        Findings = FindingsCodec.Read(ref reader),
    };

    private static void Write(ref PostcardWriter writer, StreamDetails stream)
    {
        WriteText(ref writer, stream.Name);
        foreach (var consumer in BeginList(ref writer, stream.Consumers, MaxListLength))
        {
            writer.WriteRaw(consumer.Peer.AsSpan());
            writer.WriteUInt64((ulong)consumer.QueuedCount);
            writer.WriteUInt64((ulong)consumer.MissedCount);
            WriteDuration(ref writer, consumer.TimeSinceFirstMiss);
            WriteDuration(ref writer, consumer.TimeSinceLastMiss);
        }
    }

    private static ConsumerDetails ReadConsumer(ref PostcardReader reader) =>
        new(reader.ReadPeerUnchecked(), reader.ReadNumber(), reader.ReadNumber(), reader.ReadDuration(), reader.ReadDuration());

    private static void Write(ref PostcardWriter writer, GroupDetails group)
    {
        WriteText(ref writer, group.Name);
        writer.WriteUInt32((uint)group.Quorum);
        writer.WriteUInt32((uint)group.PresentVoters);
        writer.WriteUInt32((uint)group.VotersWithoutState);
        WriteDuration(ref writer, group.LeaderAge);
        writer.WriteUInt64((ulong)group.TimedWriteCount);
        WriteDuration(ref writer, group.TotalWriteLatency);
        writer.WriteUInt64((ulong)group.LogBytes);
    }

    private static GroupDetails ReadGroup(ref PostcardReader reader) => new(
        reader.ReadText(), reader.ReadSmallNumber(), reader.ReadSmallNumber(), reader.ReadSmallNumber(), reader.ReadDuration(), reader.ReadNumber(), reader.ReadDuration(), reader.ReadNumber());

    private static void Write(ref PostcardWriter writer, PeerProbeResult probe)
    {
        writer.WriteRaw(probe.Peer.AsSpan());
        writer.WriteUInt32((uint)probe.State);
        WriteDuration(ref writer, probe.Age);
        WriteDuration(ref writer, probe.Rtt);
        writer.WriteUInt32((uint)probe.Reason);
        WriteText(ref writer, probe.Name);
    }

    private static PeerProbeResult ReadProbe(ref PostcardReader reader) => new(reader.ReadPeerUnchecked(), (PeerProbeState)reader.ReadNumber((long)PeerProbeState.Pending), reader.ReadDuration())
    {
        Rtt = reader.ReadDuration(),
        Reason = (OutageReason)reader.ReadNumber(byte.MaxValue),
        Name = reader.ReadText(),
    };

    private static void Write(ref PostcardWriter writer, NodeEvent nodeEvent)
    {
        writer.WriteUInt32((uint)nodeEvent.Kind);
        writer.WriteUInt64(nodeEvent.Sequence);
        WriteDuration(ref writer, nodeEvent.At);
        writer.WriteUInt32((uint)((nodeEvent.Peer is null ? 0 : HasPeerFlag) | (nodeEvent.OtherPeer is null ? 0 : HasOtherPeerFlag) | (nodeEvent.Subject is null ? 0 : HasSubjectFlag)));
        if (nodeEvent.Peer is { } peer)
            writer.WriteRaw(peer.AsSpan());
        if (nodeEvent.OtherPeer is { } other)
            writer.WriteRaw(other.AsSpan());
        if (nodeEvent.Subject is { } subject)
            writer.WriteRaw(subject.AsSpan());
        WriteText(ref writer, nodeEvent.PeerName);
        WriteText(ref writer, nodeEvent.SubjectName);
        writer.WriteUInt64((ulong)nodeEvent.Number);
        WriteText(ref writer, nodeEvent.Text, MaxEventTextLength);
    }

    private static NodeEvent ReadEvent(ref PostcardReader reader)
    {
        var (kind, sequence, time, flags) = (reader.ReadNumber(byte.MaxValue), reader.ReadNumber(), reader.ReadDuration(), reader.ReadNumber());
        return new NodeEvent((NodeEventKind)kind, (flags & HasPeerFlag) == 0 ? null : reader.ReadPeerUnchecked())
        {
            Sequence = (ulong)sequence,
            At = time,
            OtherPeer = (flags & HasOtherPeerFlag) == 0 ? null : reader.ReadPeerUnchecked(),
            Subject = (flags & HasSubjectFlag) == 0 ? default(UniqueId?) : reader.ReadId(),
            PeerName = reader.ReadText(),
            SubjectName = reader.ReadText(),
            Number = reader.ReadNumber(),
            Text = reader.ReadText(MaxEventTextLength),
        };
    }
}
