using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Mosaik.Groups;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol;

/// <summary>
/// Encodes a node's status report, <see cref="NodeFigures"/> (docs/protocol/figures.md#the-response). Bytes after the known fields are
/// ignored, so that later versions can add fields.
/// </summary>
/// <remarks>Names are displayed on terminals and web pages, so unsafe characters are replaced with question marks.</remarks>
internal static class StatusCodec
{
    /// <summary>The maximum length of the stream list and of the group list in one report.</summary>
    public const int MaxListLength = 512;

    public const int MaxNameLength = 64;

    private const string Ellipsis = "...";
    private const int IsProducerFlag = 1;
    private const int IsVoterFlag = 1, IsOnlineFlag = 2, HasLeaderFlag = 4, IsCollectionFlag = 8;
    private const int MinStreamBytes = UniqueId.Length + 6, MinGroupBytes = UniqueId.Length + 5; // the id and one byte per field
    private const ulong MaxUptimeMs = 100UL * 365 * 24 * 3600 * 1000;

    public static byte[] Encode(NodeFigures report)
    {
        var writer = new PostcardWriter([]);
        writer.WriteUInt64((ulong)report.Uptime.TotalMilliseconds);
        writer.WriteString(Truncate(report.Version));
        // BeginList writes the list's length, and returns the items within the limit.
        foreach (var stream in DetailFields.BeginList(ref writer, report.Streams, MaxListLength))
            Write(ref writer, stream);
        foreach (var group in DetailFields.BeginList(ref writer, report.Groups, MaxListLength))
            Write(ref writer, group);
        var excessCount = Math.Max(0, report.Streams.Count - MaxListLength) + Math.Max(0, report.Groups.Count - MaxListLength);
        writer.WriteUInt32((uint)(report.Omitted + excessCount));
        BondsCodec.Write(ref writer, report); // bonds are the connections between group members
        PersistenceCodec.Write(ref writer, report);
        DetailsCodec.Write(ref writer, report);
        return writer.ToArrayAndDispose();
    }

    public static bool TryDecode(ReadOnlySpan<byte> payload, PeerId peer, [NotNullWhen(true)] out NodeFigures? report)
    {
        var reader = new PostcardReader(payload);
        GroupFigures[] groups; // the later sections refer to these groups
        var decodedReport = new NodeFigures
        {
            Peer = peer,
            Uptime = TimeSpan.FromMilliseconds(reader.ReadUInt64(MaxUptimeMs)),
            Version = ReadSanitizedText(ref reader),
            Streams = reader.ReadList(MaxListLength, ReadStream, MinStreamBytes),
            Groups = groups = reader.ReadList(MaxListLength, ReadGroup, MinGroupBytes),
            Omitted = (int)Math.Min(reader.ReadUInt32(), int.MaxValue),
            Bonds = BondsCodec.Read(ref reader, groups),
        };
        PersistenceCodec.ReadInto(ref reader, groups);
        decodedReport = DetailsCodec.Read(ref reader, decodedReport);
        report = reader.IsValid() ? decodedReport : null;
        return report is not null;
    }

    private static void Write(ref PostcardWriter writer, StreamFigures stream)
    {
        writer.WriteRaw(stream.Id.AsSpan());
        writer.WriteString(Truncate(stream.Datum)); // the name of the message type
        writer.WriteByte(stream.IsProducer ? (byte)IsProducerFlag : (byte)0);
        writer.WriteUInt32((uint)stream.Connected);
        writer.WriteUInt64((ulong)stream.Datums); // the number of messages
        writer.WriteUInt64((ulong)stream.Bytes);
        writer.WriteUInt64((ulong)stream.Missed);
    }

    private static StreamFigures ReadStream(ref PostcardReader reader) => new()
    {
        Id = (StreamId)reader.ReadId(),
        Datum = ReadSanitizedText(ref reader),
        IsProducer = (reader.ReadByte() & IsProducerFlag) != 0,
        Connected = (int)reader.ReadNumber(int.MaxValue),
        Datums = reader.ReadNumber(),
        Bytes = reader.ReadNumber(),
        Missed = reader.ReadNumber(),
    };

    private static void Write(ref PostcardWriter writer, GroupFigures group)
    {
        writer.WriteRaw(group.Id.AsSpan());
        writer.WriteString(Truncate(group.Machine)); // the name of the state machine's type
        writer.WriteByte((byte)((group.Role == GroupRole.Voter ? IsVoterFlag : 0) | (group.IsOnline ? IsOnlineFlag : 0)
            | (group.Leader is null ? 0 : HasLeaderFlag) | (group.Store is null ? 0 : IsCollectionFlag)));
        if (group.Leader is { } leader)
            writer.WriteRaw(leader.AsSpan());
        writer.WriteUInt64(group.Committed.Value);
        writer.WriteUInt64(group.LogEnd.Value);
        writer.WriteUInt32((uint)group.Bonds);
        if (group.Store is not { } store) // only a collection has a store id and an item count
            return;
        writer.WriteRaw(store.AsSpan());
        writer.WriteUInt64((ulong)(group.Items ?? 0));
    }

    private static GroupFigures ReadGroup(ref PostcardReader reader)
    {
        var id = reader.ReadId();
        var machine = ReadSanitizedText(ref reader);
        var flags = reader.ReadByte();
        return new GroupFigures
        {
            Id = (GroupId)id,
            Machine = machine,
            Role = (flags & IsVoterFlag) != 0 ? GroupRole.Voter : GroupRole.Learner,
            IsOnline = (flags & IsOnlineFlag) != 0,
            Leader = (flags & HasLeaderFlag) != 0 ? reader.ReadPeerUnchecked() : null,
            Committed = new LogIndex(reader.ReadUInt64()),
            LogEnd = new LogIndex(reader.ReadUInt64()),
            Bonds = (int)reader.ReadNumber(int.MaxValue),
            Store = (flags & IsCollectionFlag) != 0 ? (StoreId)reader.ReadId() : default(StoreId?),
            Items = (flags & IsCollectionFlag) != 0 ? reader.ReadNumber() : null,
        };
    }

    /// <summary>Reads a string, and replaces the characters that a terminal could interpret.</summary>
    public static string ReadSanitizedText(ref PostcardReader reader, int maxLength = MaxNameLength) =>
        string.Concat(reader.ReadString(maxLength).Select(static c => IsSafeToDisplay(c) ? c : '?'));

    /// <summary>Truncates a string with an ellipsis, without splitting a surrogate pair.</summary>
    public static string Truncate(string text, int maxLength = MaxNameLength)
    {
        if (text.Length <= maxLength)
            return text;
        var keptLength = maxLength - Ellipsis.Length;
        if (char.IsHighSurrogate(text[keptLength - 1]))
            keptLength--;
        return string.Concat(text.AsSpan(0, keptLength), Ellipsis);
    }

    private static bool IsSafeToDisplay(char c) => c is >= ' ' and < '\x7f'
        || char.GetUnicodeCategory(c) is UnicodeCategory.UppercaseLetter or UnicodeCategory.LowercaseLetter;
}
