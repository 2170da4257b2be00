using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft.Verifying;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Services.Protocol;
using Mosaik.Tables.Protocol.Databases;
using static Mosaik.Monitoring.Protocol.Details.DetailFields;

namespace Mosaik.Monitoring.Protocol.Operations;

/// <summary>
/// One message in a node's response to a <see cref="ClusterRequest"/>, with which the CLI inspects, repairs, exports or restores a Raft
/// group (docs/protocol/cluster.md#replies). Each message is a tag byte followed by the fields of one of the nested records.
/// </summary>
internal abstract record ClusterReply
{
    public const int MaxItemsPerBatch = 4096;

    private const byte EndTag = 0, MemberTag = 1, ExportHeaderTag = 2, BatchTag = 3, RestorePlanTag = 4, ProgressTag = 5, ComparisonTag = 6, DecodedTag = 7;
    private const int MaxTextLength = 4096, MaxNameLength = 256, MaxVoters = 64, MaxPartsPerItem = 3, MaxProblemLength = 512;
    private const int MaxLayoutLength = 2 * Catalog.MaxLayoutBytes; // leaves room for Base64; the layout of a group is smaller
    private const long MaxUnixMilliseconds = 253_402_300_799_999; // the end of the year 9999

    /// <summary>Reads a reply, or returns null if it is malformed. Trailing bytes are reserved for later releases.</summary>
    public static ClusterReply? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes);
        ClusterReply? reply = reader.ReadByte() switch
        {
            EndTag => new End(ReadOptionalText(ref reader)),
            MemberTag => new Member(ReadReport(ref reader)),
            ExportHeaderTag => new ExportHeader(
                reader.ReadText(MaxTextLength), Layout: reader.ReadString(MaxLayoutLength), Count: (int)reader.ReadUInt32(int.MaxValue)),
            BatchTag => new Batch(reader.ReadList(MaxItemsPerBatch, static (ref r) =>
                new ExportedItem(r.ReadList(MaxPartsPerItem, static (ref part) => part.ReadBytes().ToArray()), r.ReadNumber(MaxUnixMilliseconds)))),
            RestorePlanTag => ReadRestorePlan(ref reader),
            ProgressTag => new Progress(),
            ComparisonTag => new Comparison(StateVerdict.Read(ref reader)),
            DecodedTag => new Decoded(reader.ReadList(MaxItemsPerBatch, static (ref r) => r.ReadText(MaxProblemLength) is { Length: > 0 } text ? text : null)),
            _ => null,
        };
        return reader.IsValid() ? reply : null;
    }

    public byte[] Encode()
    {
        var writer = new PostcardWriter([]);
        Write(ref writer);
        return writer.ToArrayAndDispose();
    }

    protected abstract void Write(ref PostcardWriter writer);

    private static string? ReadOptionalText(ref PostcardReader reader) => reader.ReadText(MaxTextLength) is { Length: > 0 } text ? text : null;

    private static RestorePlan ReadRestorePlan(ref PostcardReader reader) => new(reader.ReadNumber(MaxUnixMilliseconds), ReadOptionalText(ref reader))
    {
        Note = ReadOptionalText(ref reader),
        LastIndex = new LogIndex((ulong)reader.ReadNumber()),
        Size = new RestoreSize(reader.ReadNumber(), reader.ReadNumber(), reader.ReadNumber(), reader.ReadNumber()),
        DiscardsOutboxJobs = !reader.IsAtEnd && reader.ReadBool(),
    };

    // Require(false) marks the reader as invalid instead of throwing. Decode then discards the whole reply.
    private static GroupMember ReadMember(ref PostcardReader reader) =>
        reader.Require(GroupMember.TryRead(ref reader, out var member)) ? member : default;

    private static MemberReport ReadReport(ref PostcardReader reader)
    {
        var member = ReadMember(ref reader);
        return new(member.PeerId, (GroupId)reader.ReadId(), (MemberReportFlags)reader.ReadUInt32(int.MaxValue))
        {
            Incarnation = member.Incarnation,
            Name = reader.ReadText(MaxNameLength),
            Store = (StoreId)reader.ReadId(),
            KeyFingerprint = reader.ReadBool() ? reader.ReadId() : default(UniqueId?),
            ConflictingHistoryId = reader.ReadBool() ? reader.ReadId() : default(UniqueId?),
            History = ReadHistory(ref reader),
            LastLogPosition = new LogCursor(new Term((ulong)reader.ReadNumber()), new LogIndex((ulong)reader.ReadNumber())),
            CommitIndex = new LogIndex((ulong)reader.ReadNumber()),
            QuorumShortfall = reader.ReadClampedUInt16(),
            DisconnectedVoters = reader.ReadList(MaxVoters, ReadMember, GroupMember.Length),
        };
    }

    private static GroupHistory? ReadHistory(ref PostcardReader reader)
    {
        var bytes = reader.ReadBytes();
        var history = GroupHistory.Decode(bytes);
        return reader.Require(bytes.IsEmpty || history is not null) ? history : null;
    }

    /// <summary>The last message of every response. It contains the reason why the node rejected the request, or null on success.</summary>
    internal sealed record End(string? RejectionReason) : ClusterReply
    {
        protected override void Write(ref PostcardWriter writer)
        {
            writer.WriteByte(EndTag);
            WriteText(ref writer, RejectionReason ?? "", MaxTextLength);
        }
    }

    /// <summary>The report for one group, sent in response to <see cref="ClusterOperation.ListGroups"/>.</summary>
    internal sealed record Member(MemberReport Report) : ClusterReply
    {
        protected override void Write(ref PostcardWriter writer)
        {
            writer.WriteByte(MemberTag);
            new GroupMember(Report.Node, Report.Incarnation).Write(ref writer);
            writer.WriteRaw(Report.Group.ToByteArray());
            writer.WriteUInt32((uint)Report.Flags);
            WriteText(ref writer, Report.Name, MaxNameLength);
            writer.WriteRaw(Report.Store.ToByteArray());
            WriteOptionalId(ref writer, Report.KeyFingerprint?.ToByteArray());
            WriteOptionalId(ref writer, Report.ConflictingHistoryId?.ToByteArray());
            writer.WriteBytes(Report.History?.Encode());
            writer.WriteUInt64(Report.LastLogPosition.Term.Value);
            writer.WriteUInt64(Report.LastLogPosition.Index.Value);
            writer.WriteUInt64(Report.CommitIndex.Value);
            writer.WriteUInt64((ulong)Report.QuorumShortfall);
            foreach (var voter in BeginList(ref writer, Report.DisconnectedVoters, MaxVoters))
                voter.Write(ref writer);
        }
    }

    /// <summary>
    /// The first message of an export. <c>Description</c> gives the collection's kind and types, <c>Layout</c> is the Base64-encoded schema
    /// (empty if there is none), and <c>Count</c> is an upper bound for the number of items.
    /// </summary>
    internal sealed record ExportHeader(string Description, string Layout, int Count) : ClusterReply
    {
        protected override void Write(ref PostcardWriter writer)
        {
            writer.WriteByte(ExportHeaderTag);
            WriteText(ref writer, Description, MaxTextLength);
            writer.WriteString(Layout);
            writer.WriteUInt32((uint)Count);
        }
    }

    /// <summary>
    /// The result of planning a restore. <c>Time</c> is the restore point in Unix milliseconds, or 0 if the group would become empty. An
    /// exclusion reason means that the restore skips the group.
    /// </summary>
    internal sealed record RestorePlan(long Time, string? ExclusionReason) : ClusterReply
    {
        /// <summary>What the operator must know about the point, or null.</summary>
        public string? Note { get; init; }

        /// <summary>For a recovery, the last entry in the backup, or zero if the group has no backup.</summary>
        public LogIndex LastIndex { get; init; }

        public RestoreSize Size { get; init; } = RestoreSize.Unknown;

        /// <summary>Whether the check that <see cref="ClusterRequest.ChecksOutbox"/> requests has found outbox jobs after the point.</summary>
        public bool DiscardsOutboxJobs { get; init; }

        protected override void Write(ref PostcardWriter writer)
        {
            writer.WriteByte(RestorePlanTag);
            writer.WriteUInt64((ulong)Time);
            WriteText(ref writer, ExclusionReason ?? "", MaxTextLength);
            WriteText(ref writer, Note ?? "", MaxTextLength);
            writer.WriteUInt64(LastIndex.Value);
            foreach (var bytes in (ReadOnlySpan<long>)[Size.SnapshotBytes, Size.TotalBytes, Size.CurrentBytes, Size.MaxBytes])
                writer.WriteUInt64((ulong)bytes);
            if (DiscardsOutboxJobs)
                writer.WriteBool(true);
        }
    }

    /// <summary>Reports that the node is still working on the request.</summary>
    internal sealed record Progress : ClusterReply
    {
        protected override void Write(ref PostcardWriter writer) => writer.WriteByte(ProgressTag);
    }

    /// <summary>The result of <see cref="ClusterOperation.Verify"/>.</summary>
    internal sealed record Comparison(StateVerdict Verdict) : ClusterReply
    {
        protected override void Write(ref PostcardWriter writer)
        {
            writer.WriteByte(ComparisonTag);
            Verdict.Write(ref writer);
        }
    }

    /// <summary>The result of <see cref="ClusterOperation.Decode"/>: for each item, why the application cannot read it, or null.</summary>
    internal sealed record Decoded(IReadOnlyList<string?> Problems) : ClusterReply
    {
        protected override void Write(ref PostcardWriter writer)
        {
            writer.WriteByte(DecodedTag);
            foreach (var problem in BeginList(ref writer, Problems, MaxItemsPerBatch))
                WriteText(ref writer, problem ?? "", MaxProblemLength);
        }
    }

    /// <summary>The next items of an export, or the items that a client sends to be decoded. An item's parts are its encoded fields, such as a key and a value.</summary>
    internal sealed record Batch(IReadOnlyList<ExportedItem> Items) : ClusterReply
    {
        protected override void Write(ref PostcardWriter writer)
        {
            writer.WriteByte(BatchTag);
            foreach (var item in BeginList(ref writer, Items, MaxItemsPerBatch))
            {
                foreach (var part in BeginList(ref writer, item.Parts, MaxPartsPerItem))
                    writer.WriteBytes(part);
                writer.WriteUInt64((ulong)item.ExpiresAt);
            }
        }
    }
}
