using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Quotas.Protocol;
using static Mosaik.Monitoring.Protocol.Details.DetailFields;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>
/// Encodes the optional sections of <see cref="NodeFigures"/>, a node's status report (docs/protocol/figures.md#details).
/// </summary>
/// <remarks>
/// <para>The sections have a fixed order. Each starts with a tag byte, which lets a reader detect an omitted section. If the name, the details
/// or the configuration is missing, all later sections are omitted too.</para>
/// <para>Fields have no tags, so the order of the arguments and initializers in each Read method is the wire order. A failed read does not
/// throw: it marks the reader as invalid.</para>
/// </remarks>
internal static class DetailsCodec
{
    /// <summary>The maximum length of most lists. The lists of streams and groups use the limit of the report's main part instead.</summary>
    public const int MaxListLength = 64;

    private const byte NameTag = 0xb2, DetailsTag = 0xb3, ConfigurationTag = 0xb4;
    private const byte AbsentVotersTag = 0xb7, ConflictsTag = 0xb8, MissingVotersTextsTag = 0xb9, QuotasTag = 0xba, FindingsTag = 0xbb;
    private const byte FunctionsTag = 0xbc, DatabasesTag = 0xbd;
    private const byte HostTag = 0xc0;
    private const int MaxEventTextLength = 120, MaxLongTextLength = 600;
    private const int HasPeerFlag = 1, HasOtherPeerFlag = 2, HasSubjectFlag = 4; // an event's subject is the affected group or stream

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
        foreach (var (id, name) in BeginList(ref writer, details.Tags, MaxListLength)) // the node's labels, unrelated to section tags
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
        foreach (var (group, voter) in BeginSection(ref writer, AbsentVotersTag, details.AbsentVoters, MaxListLength))
            Write(ref writer, group, voter);
        foreach (var conflict in BeginSection(ref writer, ConflictsTag, details.Conflicts, MaxListLength))
            writer.WriteBytes(new ClusterReply.Member(conflict).Encode());
        WriteMissingVotersTexts(ref writer, report.Groups);
        if (details.Quotas is { } quotas)
        {
            writer.WriteByte(QuotasTag);
            writer.WriteBytes(quotas.Encode());
        }

        foreach (var finding in BeginSection(ref writer, FindingsTag, details.Findings, FindingSources.MaxFindings))
            Write(ref writer, finding);
        foreach (var function in BeginSection(ref writer, FunctionsTag, details.Functions, FunctionDetails.MaxCount))
            function.Write(ref writer);
        foreach (var (id, objects) in BeginSection(ref writer, DatabasesTag, details.Databases, MaxListLength))
        {
            writer.WriteRaw(id.AsSpan());
            foreach (var item in BeginList(ref writer, objects, SchemaObject.MaxCount))
                item.Write(ref writer);
        }

        if (details.Host is { } host)
        {
            writer.WriteByte(HostTag);
            WriteText(ref writer, host.Name);
            writer.WriteBool(host.IsConfigured);
        }

        ActivityCodec.Write(ref writer, details);
        SharingCodec.Write(ref writer, details.SharedSubscriptions);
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
        Streams = reader.ReadList(StatusCodec.MaxListLength, ReadStream),
        Groups = reader.ReadList(StatusCodec.MaxListLength, ReadGroup),
        Probes = reader.ReadList(MaxListLength, ReadProbe),
        Events = reader.ReadList(NodeEventLog.Capacity, ReadEvent),
        Configuration = reader.TryReadSectionTag(ConfigurationTag) ? ConfigurationCodec.Read(ref reader) : null,
        Queues = reader.TryReadSectionTag(QueuesCodec.SectionTag) ? reader.ReadList(MaxListLength, QueuesCodec.ReadQueue) : [],
        AbsentVoters = reader.TryReadSectionTag(AbsentVotersTag)
            ? reader.ReadList(MaxListLength, static (ref r) => ((GroupId)r.ReadId(), ReadVoter(ref r))) : [],
        Conflicts = ReadConflicts(ref reader),
        FullMissingVotersTexts = reader.TryReadSectionTag(MissingVotersTextsTag)
            ? reader.ReadList(MaxListLength, static (ref r) => ((GroupId)r.ReadId(), r.ReadText(MaxLongTextLength))) : [],
        Quotas = reader.TryReadSectionTag(QuotasTag) && reader.TryReadBytes(out var quotas) ? UsageReport.Decode(quotas) : null,
        Findings = reader.TryReadSectionTag(FindingsTag) ? reader.ReadList(FindingSources.MaxFindings, ReadFinding) : [],
        Functions = reader.TryReadSectionTag(FunctionsTag) ? reader.ReadList(FunctionDetails.MaxCount, FunctionDetails.Read) : [],
        Databases = reader.TryReadSectionTag(DatabasesTag)
            ? reader.ReadList(MaxListLength, static (ref r) => ((GroupId)r.ReadId(), r.ReadList(SchemaObject.MaxCount, SchemaObject.Read))) : [],
        Host = reader.TryReadSectionTag(HostTag) ? new NodeHost(reader.ReadText(), reader.ReadBool()) : null,
        Calls = reader.TryReadSectionTag(ActivityCodec.CallsTag) ? reader.ReadList(FunctionDetails.MaxCount, ActivityCodec.ReadCalls) : [],
        Tables = reader.TryReadSectionTag(ActivityCodec.TablesTag) ? reader.ReadList(MaxListLength, ActivityCodec.ReadTables) : [],
        SharedSubscriptions = SharingCodec.Read(ref reader),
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

    private static StreamDetails ReadStream(ref PostcardReader reader) => new(reader.ReadText(), reader.ReadList(MaxListLength, ReadConsumer));

    private static ConsumerDetails ReadConsumer(ref PostcardReader reader) =>
        new(reader.ReadPeerUnchecked(), reader.ReadNumber(), reader.ReadNumber(), reader.ReadDuration(), reader.ReadDuration());

    private static void Write(ref PostcardWriter writer, GroupDetails group)
    {
        WriteText(ref writer, group.Name);
        writer.WriteUInt32((uint)group.Quorum);
        writer.WriteUInt32((uint)group.PresentVoterCount);
        writer.WriteUInt32((uint)group.LostStateVoterCount);
        WriteDuration(ref writer, group.TimeSinceLeaderChange);
        writer.WriteUInt64((ulong)group.TimedWriteCount);
        WriteDuration(ref writer, group.TotalWriteLatency);
        writer.WriteUInt64((ulong)group.LogBytes);
    }

    private static GroupDetails ReadGroup(ref PostcardReader reader) => new(
        Name: reader.ReadText(),
        Quorum: reader.ReadClampedUInt16(), PresentVoterCount: reader.ReadClampedUInt16(), LostStateVoterCount: reader.ReadClampedUInt16(),
        TimeSinceLeaderChange: reader.ReadDuration(),
        TimedWriteCount: reader.ReadNumber(), TotalWriteLatency: reader.ReadDuration(), LogBytes: reader.ReadNumber());

    private static void Write(ref PostcardWriter writer, PeerProbeResult probe)
    {
        writer.WriteRaw(probe.Peer.AsSpan());
        writer.WriteUInt32((uint)probe.State);
        WriteDuration(ref writer, probe.Age);
        WriteDuration(ref writer, probe.Rtt);
        writer.WriteUInt32((uint)probe.Reason);
        WriteText(ref writer, probe.Name);
    }

    private static PeerProbeResult ReadProbe(ref PostcardReader reader) => new(
        reader.ReadPeerUnchecked(), (PeerProbeState)reader.ReadNumber(max: (long)PeerProbeState.Pending), Age: reader.ReadDuration())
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
        writer.WriteUInt32((uint)((nodeEvent.Peer is null ? 0 : HasPeerFlag)
            | (nodeEvent.OtherPeer is null ? 0 : HasOtherPeerFlag)
            | (nodeEvent.Subject is null ? 0 : HasSubjectFlag)));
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
        var kind = reader.ReadNumber(max: byte.MaxValue);
        var sequence = reader.ReadNumber();
        var time = reader.ReadDuration();
        var flags = reader.ReadNumber();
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

    private static void Write(ref PostcardWriter writer, GroupId group, VoterRecord voter)
    {
        writer.WriteRaw(group.AsSpan());
        writer.WriteRaw(voter.Member.PeerId.AsSpan());
        WriteText(ref writer, voter.Name ?? "");
        writer.WriteUInt32(voter.HasDisk switch { false => 0u, true => 1u, null => 2u });
    }

    private static VoterRecord ReadVoter(ref PostcardReader reader) => new(
        new GroupMember(reader.ReadPeerUnchecked(), Incarnation.None),
        Name: reader.ReadText() is { Length: > 0 } name ? name : null,
        HasDisk: reader.ReadNumber() switch { 0 => false, 1 => true, _ => null });

    // A conflict is a member's report of a split brain. It reuses the encoding of ClusterReply.Member; any other reply type is invalid.
    private static MemberReport[] ReadConflicts(ref PostcardReader reader)
    {
        var replies = reader.TryReadSectionTag(ConflictsTag) ? reader.ReadList(MaxListLength, static (ref r) => ClusterReply.Decode(r.ReadBytes())) : [];
        var reports = replies.OfType<ClusterReply.Member>().Select(static reply => reply.Report).ToArray();
        return reader.Require(reports.Length == replies.Length) ? reports : [];
    }

    /// <summary>
    /// <see cref="GroupFigures.MissingVoters"/> explains a group's absent voters in words. <see cref="PersistenceCodec"/> must truncate that
    /// text, so this section repeats long texts in full.
    /// </summary>
    private static void WriteMissingVotersTexts(ref PostcardWriter writer, IEnumerable<GroupFigures> groups)
    {
        var truncatedGroups = groups.Where(static group => group.MissingVoters?.Length > PersistenceCodec.MaxReasonLength).ToList();
        foreach (var group in BeginSection(ref writer, MissingVotersTextsTag, truncatedGroups, MaxListLength))
        {
            writer.WriteRaw(group.Id.AsSpan());
            WriteText(ref writer, group.MissingVoters ?? "", MaxLongTextLength);
        }
    }

    // A finding is a health problem that the node has diagnosed itself.
    public static void Write(ref PostcardWriter writer, Finding finding)
    {
        WriteText(ref writer, finding.Code);
        writer.WriteUInt32((uint)finding.Level);
        foreach (var text in (ReadOnlySpan<string>)[finding.Summary, finding.Cause, finding.Impact, finding.Fix])
            WriteText(ref writer, text, MaxLongTextLength);
        WriteOptionalId(ref writer, finding.Group is { } group ? group.AsSpan() : []);
    }

    public static Finding ReadFinding(ref PostcardReader reader) => new(
        Code: reader.ReadText(), (FindingLevel)reader.ReadNumber(max: (long)FindingLevel.Unhealthy),
        Summary: reader.ReadText(MaxLongTextLength), Cause: reader.ReadText(MaxLongTextLength),
        Impact: reader.ReadText(MaxLongTextLength), Fix: reader.ReadText(MaxLongTextLength))
    {
        Group = reader.ReadByte() == 0 ? default(GroupId?) : (GroupId)reader.ReadId(),
    };
}
