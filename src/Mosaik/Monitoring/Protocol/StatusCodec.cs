using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Mosaik.Groups;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol;

/// <summary>
/// Encodes a status report (docs/protocol/figures.md#the-response). Bytes after the known fields are ignored, so that later versions can
/// add fields.
/// </summary>
/// <remarks>Names are displayed on terminals and web pages, so unsafe characters are replaced with question marks.</remarks>
internal static class StatusCodec
{
    /// <summary>The maximum length of the stream list and of the group list in one report.</summary>
    public const int MaxListed = 512;

    public const int MaxNameLength = 64;

    private const int IsProducer = 1;
    private const int IsVoter = 1, IsOnline = 2, HasLeader = 4, IsCollection = 8;
    private const int MinStreamBytes = UniqueId.Length + 6, MinGroupBytes = UniqueId.Length + 5;
    private const ulong MaxUptimeMs = 100UL * 365 * 24 * 3600 * 1000;

    public static byte[] Encode(NodeFigures report)
    {
        var writer = new PostcardWriter([]);
        writer.WriteUInt64((ulong)report.Uptime.TotalMilliseconds);
        writer.WriteString(Shorten(report.Version));
        writer.WriteCount(Math.Min(report.Streams.Count, MaxListed));
        foreach (var stream in report.Streams.Take(MaxListed))
            Write(ref writer, stream);
        writer.WriteCount(Math.Min(report.Groups.Count, MaxListed));
        foreach (var group in report.Groups.Take(MaxListed))
            Write(ref writer, group);
        writer.WriteUInt32((uint)(report.Omitted
            + Math.Max(0, report.Streams.Count - MaxListed) + Math.Max(0, report.Groups.Count - MaxListed)));
        BondsCodec.Write(ref writer, report);
        PersistenceCodec.Write(ref writer, report);
        DetailsCodec.Write(ref writer, report);
        return writer.Finish();
    }

    public static bool TryDecode(ReadOnlySpan<byte> payload, PeerId peer, [NotNullWhen(true)] out NodeFigures? report)
    {
        var reader = new PostcardReader(payload);
        GroupFigures[] groups;
        var read = new NodeFigures
        {
            Peer = peer,
            Uptime = TimeSpan.FromMilliseconds(reader.ReadUInt64(MaxUptimeMs)),
            Version = ReadName(ref reader),
            Streams = reader.ReadList(MaxListed, ReadStream, MinStreamBytes),
            Groups = groups = reader.ReadList(MaxListed, ReadGroup, MinGroupBytes),
            Omitted = (int)Math.Min(reader.ReadUInt32(), int.MaxValue),
            Bonds = BondsCodec.Read(ref reader, groups),
        };
        PersistenceCodec.ReadInto(ref reader, groups);
        read = DetailsCodec.Read(ref reader, read);
        report = reader.IsValid() ? read : null;
        return report is not null;
    }

    private static void Write(ref PostcardWriter writer, StreamFigures stream)
    {
        writer.WriteRaw(stream.Id.AsSpan());
        writer.WriteString(Shorten(stream.Datum));
        writer.WriteByte(stream.IsProducer ? (byte)IsProducer : (byte)0);
        writer.WriteUInt32((uint)stream.Connected);
        writer.WriteUInt64((ulong)stream.Datums);
        writer.WriteUInt64((ulong)stream.Bytes);
        writer.WriteUInt64((ulong)stream.Missed);
    }

    private static StreamFigures ReadStream(ref PostcardReader reader) => new()
    {
        Id = (StreamId)reader.ReadId(),
        Datum = ReadName(ref reader),
        IsProducer = (reader.ReadByte() & IsProducer) != 0,
        Connected = (int)reader.ReadNumber(int.MaxValue),
        Datums = reader.ReadNumber(),
        Bytes = reader.ReadNumber(),
        Missed = reader.ReadNumber(),
    };

    private static void Write(ref PostcardWriter writer, GroupFigures group)
    {
        writer.WriteRaw(group.Id.AsSpan());
        writer.WriteString(Shorten(group.Machine));
        writer.WriteByte((byte)((group.Role == GroupRole.Voter ? IsVoter : 0) | (group.IsOnline ? IsOnline : 0)
            | (group.Leader is null ? 0 : HasLeader) | (group.Store is null ? 0 : IsCollection)));
        if (group.Leader is { } leader)
            writer.WriteRaw(leader.AsSpan());
        writer.WriteUInt64(group.Committed.Value);
        writer.WriteUInt64(group.LogEnd.Value);
        writer.WriteUInt32((uint)group.Bonds);
        if (group.Store is not { } store)
            return;
        writer.WriteRaw(store.AsSpan());
        writer.WriteUInt64((ulong)(group.Items ?? 0));
    }

    private static GroupFigures ReadGroup(ref PostcardReader reader)
    {
        var (id, machine, flags) = (reader.ReadId(), ReadName(ref reader), reader.ReadByte());
        return new GroupFigures
        {
            Id = (GroupId)id,
            Machine = machine,
            Role = (flags & IsVoter) != 0 ? GroupRole.Voter : GroupRole.Learner,
            IsOnline = (flags & IsOnline) != 0,
            Leader = (flags & HasLeader) != 0 ? reader.ReadPeerUnchecked() : null,
            Committed = new LogIndex(reader.ReadUInt64()),
            LogEnd = new LogIndex(reader.ReadUInt64()),
            Bonds = (int)reader.ReadNumber(int.MaxValue),
            Store = (flags & IsCollection) != 0 ? (StoreId)reader.ReadId() : default(StoreId?),
            Items = (flags & IsCollection) != 0 ? reader.ReadNumber() : null,
        };
    }

    /// <summary>Reads a string, and replaces the characters that a terminal could interpret.</summary>
    public static string ReadName(ref PostcardReader reader, int maxLength = MaxNameLength) =>
        string.Concat(reader.ReadString(maxLength).Select(static c => IsHarmless(c) ? c : '?'));

    /// <summary>Truncates a string with an ellipsis, without splitting a surrogate pair.</summary>
    public static string Shorten(string text, int maxLength = MaxNameLength) => text.Length <= maxLength
        ? text
        : string.Concat(text.AsSpan(0, maxLength - (char.IsHighSurrogate(text[maxLength - 4]) ? 4 : 3)), "...");

    private static bool IsHarmless(char c) => c is >= ' ' and < '\x7f'
        || char.GetUnicodeCategory(c) is UnicodeCategory.UppercaseLetter or UnicodeCategory.LowercaseLetter;
}
