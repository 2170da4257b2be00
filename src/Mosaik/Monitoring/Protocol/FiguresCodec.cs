using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Mosaik.Groups;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol;

/// <summary>
/// The answer of a node (docs/protocol/figures.md#the-response). Bytes after the known fields are ignored, so that later versions can add
/// to them.
/// </summary>
/// <remarks>
/// Names are shown to people, on terminals and in pages: whatever could be more than a name there becomes a question mark.
/// </remarks>
internal static class FiguresCodec
{
    /// <summary>Most streams, and most groups, in one answer.</summary>
    public const int MaxListed = 512;

    /// <summary>Most characters of a name.</summary>
    public const int MaxName = 64;

    private const int IsProducer = 1;
    private const int IsVoter = 1, IsOnline = 2, HasLeader = 4, IsCollection = 8;
    private const int SmallestStream = UniqueId.Length + 6, SmallestGroup = UniqueId.Length + 5;
    private const ulong LongestUptimeMs = 100UL * 365 * 24 * 3600 * 1000;

    /// <summary>Writes figures.</summary>
    public static byte[] Encode(NodeFigures figures)
    {
        var writer = new PostcardWriter([]);
        try
        {
            writer.WriteUInt64((ulong)figures.Uptime.TotalMilliseconds);
            writer.WriteString(Shorten(figures.Version));
            writer.WriteCount(Math.Min(figures.Streams.Count, MaxListed));
            foreach (var stream in figures.Streams.Take(MaxListed))
                Write(ref writer, stream);
            writer.WriteCount(Math.Min(figures.Groups.Count, MaxListed));
            foreach (var group in figures.Groups.Take(MaxListed))
                Write(ref writer, group);
            writer.WriteUInt32((uint)(figures.Omitted
                + Math.Max(0, figures.Streams.Count - MaxListed) + Math.Max(0, figures.Groups.Count - MaxListed)));
            BondsCodec.Write(ref writer, figures);
            KeepingCodec.Write(ref writer, figures);
            DetailsCodec.Write(ref writer, figures);
            return writer.Written.ToArray();
        }
        finally
        {
            writer.Dispose();
        }
    }

    /// <summary>Reads the figures of a peer.</summary>
    public static bool TryDecode(ReadOnlySpan<byte> payload, PeerId peer, [NotNullWhen(true)] out NodeFigures? figures)
    {
        var reader = new PostcardReader(payload);
        figures = null;
        if (!reader.TryReadUInt64(out var uptimeMs) || uptimeMs > LongestUptimeMs || !TryReadName(ref reader, out var version)
            || !reader.TryReadCount(SmallestStream, out var count) || count > MaxListed)
            return false;
        var streams = new StreamFigures[count];
        for (var i = 0; i < count; i++)
        {
            if (!TryRead(ref reader, out streams[i]))
                return false;
        }

        if (!reader.TryReadCount(SmallestGroup, out count) || count > MaxListed)
            return false;
        var groups = new GroupFigures[count];
        for (var i = 0; i < count; i++)
        {
            if (!TryRead(ref reader, out groups[i]))
                return false;
        }

        if (!reader.TryReadUInt32(out var omitted) || !BondsCodec.TryRead(ref reader, groups, out var bonds)
            || !KeepingCodec.TryRead(ref reader, groups) || !DetailsCodec.TryRead(reader.Unread, out var name, out var details))
            return false;
        figures = new NodeFigures
        {
            Peer = peer,
            Name = name,
            Details = details,
            Uptime = TimeSpan.FromMilliseconds(uptimeMs),
            Version = version,
            Streams = streams,
            Groups = groups,
            Bonds = bonds,
            Omitted = (int)Math.Min(omitted, int.MaxValue),
        };
        return true;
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

    private static bool TryRead(ref PostcardReader reader, out StreamFigures stream)
    {
        stream = null!; // the caller gives up on false
        if (!reader.TryReadRaw(UniqueId.Length, out var id) || !TryReadName(ref reader, out var datum)
            || !reader.TryReadByte(out var flags) || !TryReadNumber(ref reader, out var connected)
            || !TryReadNumber(ref reader, out var datums) || !TryReadNumber(ref reader, out var bytes)
            || !TryReadNumber(ref reader, out var missed))
            return false;
        stream = new StreamFigures
        {
            Id = StreamId.FromRaw(id),
            Datum = datum,
            IsProducer = (flags & IsProducer) != 0,
            Connected = (int)Math.Min(connected, int.MaxValue),
            Datums = datums,
            Bytes = bytes,
            Missed = missed,
        };
        return true;
    }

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

    private static bool TryRead(ref PostcardReader reader, out GroupFigures group)
    {
        group = null!; // the caller gives up on false
        if (!reader.TryReadRaw(UniqueId.Length, out var id) || !TryReadName(ref reader, out var machine)
            || !reader.TryReadByte(out var flags))
            return false;
        PeerId? leader = null;
        if ((flags & HasLeader) != 0)
        {
            if (!reader.TryReadRaw(PeerId.Length, out var bytes))
                return false;
            leader = PeerId.FromRawUnchecked(bytes);
        }

        if (!reader.TryReadUInt64(out var committed) || !reader.TryReadUInt64(out var logEnd)
            || !TryReadNumber(ref reader, out var bonds))
            return false;
        (StoreId? store, long? items) = (null, null);
        if ((flags & IsCollection) != 0)
        {
            if (!reader.TryReadRaw(UniqueId.Length, out var name) || !TryReadNumber(ref reader, out var count))
                return false;
            (store, items) = (StoreId.FromRaw(name), count);
        }

        group = new GroupFigures
        {
            Id = GroupId.FromRaw(id),
            Machine = machine,
            Role = (flags & IsVoter) != 0 ? GroupRole.Voter : GroupRole.Learner,
            IsOnline = (flags & IsOnline) != 0,
            Leader = leader,
            Committed = new LogIndex(committed),
            LogEnd = new LogIndex(logEnd),
            Bonds = (int)Math.Min(bonds, int.MaxValue),
            Store = store,
            Items = items,
        };
        return true;
    }

    /// <summary>A number that a <see cref="long"/> can hold.</summary>
    private static bool TryReadNumber(ref PostcardReader reader, out long value)
    {
        var isRead = reader.TryReadUInt64(out var number);
        value = (long)Math.Min(number, long.MaxValue);
        return isRead;
    }

    private static bool TryReadName(ref PostcardReader reader, out string name) => TryReadText(ref reader, MaxName, out name);

    /// <summary>A text that can be shown as it is.</summary>
    public static bool TryReadText(ref PostcardReader reader, int longest, out string name)
    {
        name = "";
        if (!reader.TryReadString(out var text) || text.Length > longest)
            return false;
        name = string.Create(text.Length, text, static (span, text) =>
        {
            for (var i = 0; i < span.Length; i++)
                span[i] = IsHarmless(text[i]) ? text[i] : '?';
        });
        return true;
    }

    /// <summary>A text that is not longer than allowed, and ends with a whole character.</summary>
    public static string Shorten(string text, int longest = MaxName) => text.Length <= longest
        ? text
        : string.Concat(text.AsSpan(0, longest - (char.IsHighSurrogate(text[longest - 4]) ? 4 : 3)), "...");

    private static bool IsHarmless(char c) => c is >= ' ' and < '\x7f'
        || char.GetUnicodeCategory(c) is UnicodeCategory.UppercaseLetter or UnicodeCategory.LowercaseLetter;
}
